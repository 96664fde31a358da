"""Checks whether this member can reach a remote node, without claiming it. The wire name of a ping is `Knock`."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Never

from cib.configuration import MachineAddress
from crmd.events import FromLink, LinkEnded
from crmd.member.remote_connect_retry import Dialer
from crmd.outbox import Outbox
from crmd.peer_messages import Reached, TryToReach
from crmd.remote_messages import SILENCE_MIN_MS, Here, Knock
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds

PING_TIMER = Timer(TimerOwner.REMOTE, "ping")


@dataclass(slots=True)
class _Ping:
    dialer: Dialer
    until: int
    askers: dict[str, None]


class Pings:
    """Tests whether this member can reach remote nodes, at the DC's request or while it is fencing them.

    Each ping is repeated until the remote node answers or the deadline passes. Only successful pings are reported to
    the DC.
    """

    def __init__(self, outbox: Outbox[Never], numbers: Iterator[int]) -> None:
        self._outbox = outbox
        self._numbers = numbers
        self._open: dict[str, _Ping] = {}

    def start(self, question: TryToReach, now: Milliseconds) -> None:
        """Start pinging a remote node at the DC's request, or extend the deadline of the ping in progress."""
        ping = self._open.get(question.node)
        if ping is None:
            dialer = Dialer(self._outbox, self._numbers, question.node, question.address)
            ping = self._open[question.node] = _Ping(dialer, now, {})
            dialer.attempt(Knock(), now + SILENCE_MIN_MS)
        ping.until = max(ping.until, now + question.for_ms)
        ping.askers[question.asker] = None
        self.advance(now)

    def keep_pinging(self, node: str, address: MachineAddress, asker: str, now: Milliseconds) -> None:
        """Start pinging a remote node, unless a ping for `asker` is in progress."""
        if node not in self._open or asker not in self._open[node].askers:
            self.start(TryToReach(node, address, asker, SILENCE_MIN_MS), now)

    def on_link_event(self, event: FromLink | LinkEnded, now: Milliseconds) -> bool:
        """Handle a remote node's message or disconnection.

        Return False if that connection was not opened for a ping.
        """
        node = event.link.node
        ping = self._open.get(node)
        if ping is None or ping.dialer.link != event.link:
            return False
        if isinstance(event, FromLink) and isinstance(event.message, Here):
            self._open.pop(node).dialer.close()
            for asker in ping.askers:
                self._outbox.send(asker, Reached(node))
        else:
            ping.dialer.failed("", now)
        self.advance(now)
        return True

    def advance(self, now: Milliseconds) -> None:
        """Retry or abandon the pings that are due, and set PING_TIMER."""
        for node, ping in list(self._open.items()):
            if ping.dialer.due > now:
                continue
            if ping.until <= now:
                self._open.pop(node).dialer.close()
            else:
                ping.dialer.attempt(Knock(), now + SILENCE_MIN_MS)
        if self._open:
            self._outbox.timer(PING_TIMER, min(each.dialer.due for each in self._open.values()))
