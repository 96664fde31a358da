"""What this node's heartbeats say, and when one is sent ahead of its time."""

import msgspec

from heartbeat.events import SendDatagram
from heartbeat.messages import Member, PeerState
from heartbeat.packets import UNDERSTANDS_ECHO, Heartbeat, NodeStatus, ViewId
from heartbeat.timing import Timing
from heartbeat.views import versions
from ipc.timers import SetTimer
from ipc.units import Milliseconds

EARLY_TIMER = "heartbeat.early"


class Words(msgspec.Struct, frozen=True):
    """What a heartbeat says apart from counters: a change of it is sent at once."""

    status: NodeStatus
    view: ViewId | None
    view_size: int
    installed: int
    hears: tuple[Member, ...]
    ready: bool
    controller: PeerState
    resets_after_ms: int = 0


class HeartbeatExtras(msgspec.Struct, frozen=True):
    """What a heartbeat says besides, whenever one is sent."""

    voted: int = 0
    answers: tuple[int, ...] = ()
    arbiter: int = 0
    reaches: bool = False
    quorate: bool = False


class Announcer:
    """The heartbeats of one life. Invariant: their sequence grows, and no two that are sent early are close."""

    def __init__(self, me: Member, timing: Timing) -> None:
        self._me = me
        self.timing = timing
        self._sequence = 0
        self._said: Words | None = None
        self._news: Words | None = None
        self._is_urgent = False
        """Of `_news`, which wait for their time."""
        self._said_at = Milliseconds(0)
        self._early_at = Milliseconds(0)

    @property
    def sequence(self) -> int:
        """The number of the newest one."""
        return self._sequence

    def is_due(self, words: Words, now: Milliseconds) -> SetTimer | bool:
        """Whether to say something new at once, but not in floods: then a timer for the next possible time.

        While many nodes start, each hears of another one every moment, and all would tell all of it.
        """
        if words == self._said:
            return False
        if self._said is None:
            return True
        if words != self._news:
            self._news, self._is_urgent = words, self._cannot_wait(words, self._said)
        at = Milliseconds(self._said_at + self.timing.gap_ms(0 if self._is_urgent else len(words.hears)))
        if now >= at:
            return True
        if at == self._early_at:
            return False
        self._early_at = at
        return SetTimer(EARLY_TIMER, at)

    def _cannot_wait(self, words: Words, said: Words) -> bool:
        """Losses, and a view that is new by the word of its coordinator, which stands for an Install that is lost."""
        if words.view != said.view and (words.view is None or words.view.coordinator == self._me.name):
            return True
        return words.controller not in (said.controller, "up") or not set(said.hears) <= set(words.hears)

    def say(self, words: Words, aside: HeartbeatExtras, now: Milliseconds) -> SendDatagram:
        """A heartbeat to all, now."""
        self._said, self._news = words, None
        self._said_at = now
        self._sequence += 1
        heartbeat = Heartbeat(
            sender=self._me,
            sequence=self._sequence,
            status=words.status,
            view=words.view,
            view_size=words.view_size,
            installed=words.installed,
            voted=aside.voted,
            hears=words.hears,
            ready=words.ready,
            controller=words.controller,
            understands=UNDERSTANDS_ECHO,
            resets_after_ms=words.resets_after_ms,
            answers=aside.answers,
            arbiter=aside.arbiter,
            reaches=aside.reaches,
            quorate=aside.quorate,
            oldest=versions.OLDEST,
            newest=versions.NEWEST,
        )
        return SendDatagram((), heartbeat)
