"""Whether this member reaches a remote machine that another one does not, or that is absent."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Never

from crmd.events import FromLink, LinkEnded
from crmd.member.dialer import Dialer
from crmd.outbox import Outbox
from crmd.peer_messages import Reached, TryToReach
from crmd.remote_messages import SILENCE_MIN_MS, Here, Knock
from crmd.timers import Timer, Whose
from ipc.units import Milliseconds

KNOCK_TIMER = Timer(Whose.REMOTE, "knock")


@dataclass(slots=True)
class _Knocking:
    dialer: Dialer
    until: int
    askers: dict[str, None]


class Knocks:
    """Tries until the machine answers or the time is over; only an answer is told."""

    def __init__(self, outbox: Outbox[Never], numbers: Iterator[int]) -> None:
        self._outbox = outbox
        self._numbers = numbers
        self._open: dict[str, _Knocking] = {}

    def asked(self, question: TryToReach, now: Milliseconds) -> None:
        """The DC passes a question on, or has one itself."""
        knocking = self._open.get(question.node)
        if knocking is None:
            dialer = Dialer(self._outbox, self._numbers, question.node, question.address)
            knocking = self._open[question.node] = _Knocking(dialer, now, {})
            dialer.attempt(Knock(), now + SILENCE_MIN_MS)
        knocking.until = max(knocking.until, now + question.for_ms)
        knocking.askers[question.asker] = None
        self.go_on(now)

    def heard(self, event: FromLink | LinkEnded, now: Milliseconds) -> bool:
        """Something came of a link; False if it is none of these."""
        node = event.link.node
        knocking = self._open.get(node)
        if knocking is None or knocking.dialer.link != event.link:
            return False
        if isinstance(event, FromLink) and isinstance(event.message, Here):
            self._open.pop(node).dialer.close()
            for asker in knocking.askers:
                self._outbox.say(asker, Reached(node))
        else:
            knocking.dialer.failed("", now)
        self.go_on(now)
        return True

    def go_on(self, now: Milliseconds) -> None:
        """Do what is due; KNOCK_TIMER says when."""
        for node, knocking in list(self._open.items()):
            if knocking.dialer.due > now:
                continue
            if knocking.until <= now:
                self._open.pop(node).dialer.close()
            else:
                knocking.dialer.attempt(Knock(), now + SILENCE_MIN_MS)
        if self._open:
            self._outbox.timer(KNOCK_TIMER, min(each.dialer.due for each in self._open.values()))
