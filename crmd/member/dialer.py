"""Attempts to reach a remote machine, one at a time, with growing pauses."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Never

from cib.configuration import MachineAddress
from crmd.events import CloseLink, Link, OpenLink, OverLink
from crmd.outbox import Outbox
from crmd.remote_messages import MemberToMachine
from ipc.units import Milliseconds

FIRST_PAUSE_MS = 100
LONGEST_PAUSE_MS = 1000


class Dialer:
    """Owns at most one link to one machine."""

    def __init__(self, outbox: Outbox[Never], numbers: Iterator[int], node: str, address: MachineAddress) -> None:
        """`numbers` gives those of links, each once."""
        self._outbox = outbox
        self._numbers = numbers
        self._node = node
        self._address = address
        self._pause_ms = FIRST_PAUSE_MS
        self.link: Link | None = None
        self.due = Milliseconds(0)
        """When the next attempt begins; one that is not answered by then is given up."""
        self.trouble = ""
        """Why the last one failed."""

    def attempt(self, first: MemberToMachine, until: int) -> None:
        """Make a link, and say this first."""
        if self.link is not None:
            self.trouble = ""
        self.close()
        self.link, self.due = Link(self._node, next(self._numbers)), Milliseconds(until)
        self._outbox.put(OpenLink(self.link, self._address))
        self.send(first)

    def wait_until(self, until: int) -> None:
        """Give the attempt that is under way more time."""
        if self.link is not None:
            self.due = Milliseconds(until)

    def send(self, message: MemberToMachine) -> None:
        """Say something, where there is a link."""
        if self.link is not None:
            self._outbox.put(OverLink(self.link, message))

    def failed(self, trouble: str, now: Milliseconds) -> None:
        """The attempt has come to nothing."""
        self.close()
        self.trouble, self.due = trouble, Milliseconds(now + self._pause_ms)
        self._pause_ms = min(2 * self._pause_ms, LONGEST_PAUSE_MS)

    def begin_anew(self, now: Milliseconds) -> None:
        """A link that stood is lost: the next attempt is due at once."""
        self.close()
        self.trouble, self.due, self._pause_ms = "", now, FIRST_PAUSE_MS

    def close(self) -> None:
        """End the link; what was said still goes out."""
        if self.link is not None:
            self._outbox.put(CloseLink(self.link))
            self.link = None

    def why_not(self) -> str:
        """For people: what stands in the way."""
        return f"{self._address.host} port {self._address.port}: {self.trouble or 'no answer'}"
