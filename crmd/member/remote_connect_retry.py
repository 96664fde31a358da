"""Makes connection attempts to a remote node, one at a time, with exponential backoff."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Never

from cib.configuration import MachineAddress
from crmd.events import CloseLink, Link, OpenLink, OverLink
from crmd.outbox import Outbox
from crmd.remote_messages import MemberToMachine
from ipc.time_units import Milliseconds

FIRST_PAUSE_MS = 100
LONGEST_PAUSE_MS = 1000


class Dialer:
    """Opens and retries the link to one remote node. It has at most one link at a time."""

    def __init__(self, outbox: Outbox[Never], numbers: Iterator[int], node: str, address: MachineAddress) -> None:
        """Create the object that connects to one remote node, with retries.

        `numbers` yields a unique ID for each attempt.
        """
        self._outbox = outbox
        self._numbers = numbers
        self._node = node
        self._address = address
        self._pause_ms = FIRST_PAUSE_MS
        self.link: Link | None = None
        self.due = Milliseconds(0)
        """When the next attempt is due. An attempt that is still unanswered by then is abandoned."""
        self.trouble = ""
        """The reason why the last attempt failed."""

    def attempt(self, first: MemberToMachine, until: int) -> None:
        """Start a new attempt to connect to the remote node, with `first` as the first message.

        The attempt times out at `until`.
        """
        if self.link is not None:
            self.trouble = ""
        self.close()
        self.link, self.due = Link(self._node, next(self._numbers)), Milliseconds(until)
        self._outbox.put(OpenLink(self.link, self._address))
        self.send(first)

    def wait_until(self, until: int) -> None:
        """Extend the deadline of the current attempt."""
        if self.link is not None:
            self.due = Milliseconds(until)

    def send(self, message: MemberToMachine) -> None:
        """Send a message, or drop it if there is no link."""
        if self.link is not None:
            self._outbox.put(OverLink(self.link, message))

    def failed(self, trouble: str, now: Milliseconds) -> None:
        """Close a failed attempt and schedule the next one after the backoff."""
        self.close()
        self.trouble, self.due = trouble, Milliseconds(now + self._pause_ms)
        self._pause_ms = min(2 * self._pause_ms, LONGEST_PAUSE_MS)

    def reset(self, now: Milliseconds) -> None:
        """Close a broken connection to the remote node, and reset the retry delay so that reconnection starts
        immediately.
        """
        self.close()
        self.trouble, self.due, self._pause_ms = "", now, FIRST_PAUSE_MS

    def close(self) -> None:
        """Close the link after sending any queued messages."""
        if self.link is not None:
            self._outbox.put(CloseLink(self.link))
            self.link = None

    def failure_reason(self) -> str:
        """Return an error message with the node's address and the last failure."""
        return f"{self._address.host} port {self._address.port}: {self.trouble or 'no answer'}"
