"""Build this node's heartbeats, and decide when a state change justifies sending one early."""

import msgspec

from heartbeat.events import SendDatagram
from heartbeat.lease_terms import LeaseMessage, LeaseNews
from heartbeat.messages import Member, PeerState
from heartbeat.packets import FEATURE_LEVEL, Heartbeat, NodeStatus, Origin, ViewId
from heartbeat.protocol_timeouts import Timing
from heartbeat.views import protocol_versions
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer

EARLY_TIMER = "heartbeat.early"


class AdvertisedState(msgspec.Struct, frozen=True):
    """The heartbeat fields whose change is announced by an extra heartbeat, ahead of the keepalive interval."""

    status: NodeStatus
    view: ViewId | None
    view_size: int
    installed: int
    hears: tuple[Member, ...]
    ready: bool
    controller: PeerState
    resets_after_ms: int = 0
    lease: LeaseNews | None = None


class HeartbeatExtras(msgspec.Struct, frozen=True):
    """The heartbeat fields whose change can wait for the next regular heartbeat."""

    voted: int = 0
    answers: tuple[int, ...] = ()
    arbiter: int = 0
    reaches: bool = False
    quorate: bool = False
    origin: Origin | None = None
    lease: LeaseMessage | None = None
    starting_deadtime_ms: int = 0


class Announcer:
    """Creates this node's consecutively numbered heartbeats, and rate-limits the extra ones that are sent on state
    changes.

    A new instance is created whenever the messaging layer restarts.
    """

    def __init__(self, me: Member, timing: Timing) -> None:
        self._me = me
        self.timing = timing
        self._sequence = 0
        self._said: AdvertisedState | None = None
        self._news: AdvertisedState | None = None
        self._is_urgent = False
        """Whether the pending change in `_news` must be sent as soon as possible."""
        self._lost_at: Milliseconds | None = None
        """The time since which the pending change has included a lost peer."""
        self._said_at = Milliseconds(0)
        self._early_at = Milliseconds(0)

    @property
    def sequence(self) -> int:
        """The sequence number of the latest heartbeat."""
        return self._sequence

    def is_due(
        self, words: AdvertisedState, now: Milliseconds, *, is_adrift: bool = False, others: int = 0
    ) -> SetTimer | bool:
        """Decide whether a change in this node's state needs an extra heartbeat.

        Return True to send one now, False if none is needed, or a timer to set if the heartbeat must wait. Extra
        heartbeats are rate-limited, to prevent a flood while many nodes start. `is_adrift` means that the membership is
        outdated and no vote on a new one is in progress. `others` is the number of peers that this node waits for at
        startup.
        """
        if words == self._said:
            return False
        if self._said is None:
            return True
        if words != self._news:
            self._news, self._is_urgent = words, self._cannot_wait(words, self._said, others)
            is_loss = not set(self._said.hears) <= set(words.hears)
            self._lost_at = (now if self._lost_at is None else self._lost_at) if is_loss else None
        at = self._next_send_time(len(words.hears), is_adrift=is_adrift)
        if now >= at:
            return True
        if at == self._early_at:
            return False
        self._early_at = at
        return SetTimer(EARLY_TIMER, at)

    def _next_send_time(self, peers: int, *, is_adrift: bool) -> Milliseconds:
        soonest, latest = (self._said_at + self.timing.gap_ms(each) for each in (0, peers))
        wait_ms = self.timing.loss_ms(peers)
        if self._is_urgent or (self._lost_at is not None and not wait_ms):
            return Milliseconds(soonest)
        if self._lost_at is None:
            return Milliseconds(latest)
        return Milliseconds(max(soonest, self._lost_at + wait_ms, 0 if is_adrift else latest))

    def _cannot_wait(self, words: AdvertisedState, said: AdvertisedState, others: int) -> bool:
        """Return whether a change in this node's state needs an urgent heartbeat.

        It does if the node has lost its membership or its controller, or if the last peer awaited at startup has
        appeared. It also does when a membership that this node proposed takes effect, in case a member missed the
        `Install` message.
        """
        if not words.installed and _is_complete(words, others) and not _is_complete(said, others):
            return True
        if words.view != said.view and (words.view is None or words.view.coordinator == self._me.name):
            return True
        return words.controller not in (said.controller, "up")

    def next_heartbeat(self, words: AdvertisedState, aside: HeartbeatExtras, now: Milliseconds) -> SendDatagram:
        """Build the next heartbeat, and return a request to send it to all nodes."""
        self._said, self._news, self._lost_at = words, None, None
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
            understands=FEATURE_LEVEL,
            resets_after_ms=words.resets_after_ms,
            answers=aside.answers,
            arbiter=aside.arbiter,
            reaches=aside.reaches,
            quorate=aside.quorate,
            oldest=protocol_versions.OLDEST,
            newest=protocol_versions.NEWEST,
            origin=aside.origin,
            lease=aside.lease,
            starting_deadtime_ms=aside.starting_deadtime_ms,
        )
        return SendDatagram((), heartbeat)


def _is_complete(words: AdvertisedState, others: int) -> bool:
    return words.ready and len(words.hears) >= others
