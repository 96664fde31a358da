"""What this node's heartbeats say, and when one is sent ahead of its time."""

import msgspec

from heartbeat import versions
from heartbeat.events import SendDatagram
from heartbeat.messages import Member, PeerState
from heartbeat.packets import UNDERSTANDS_LAST_WORDS, Heartbeat, NodeStatus, ViewId
from ipc.timers import SetTimer
from ipc.units import Milliseconds

EARLY_TIMER = "heartbeat.early"

_GAP_MS_MIN = 10
_GAP_MS_MAX = 50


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

    def __init__(self, me: Member, keepalive_ms: int) -> None:
        self._me = me
        self._gap_ms = min(_GAP_MS_MAX, max(_GAP_MS_MIN, keepalive_ms // 10))
        self._sequence = 0
        self._said: Words | None = None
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
        at = Milliseconds(self._said_at + self._gap_ms)
        if self._said is None or now >= at:
            return True
        if at == self._early_at:
            return False
        self._early_at = at
        return SetTimer(EARLY_TIMER, at)

    def say(self, words: Words, aside: HeartbeatExtras, now: Milliseconds) -> SendDatagram:
        """A heartbeat to all, now."""
        self._said = words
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
            understands=UNDERSTANDS_LAST_WORDS,
            resets_after_ms=words.resets_after_ms,
            answers=aside.answers,
            arbiter=aside.arbiter,
            reaches=aside.reaches,
            quorate=aside.quorate,
            oldest=versions.OLDEST,
            newest=versions.NEWEST,
        )
        return SendDatagram((), heartbeat)
