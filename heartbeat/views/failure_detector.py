"""The failure detector, which declares a peer lost exactly deadtime after its last heartbeat."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from heartbeat.messages import Member
from heartbeat.packets import Heartbeat
from heartbeat.protocol_timeouts import FEW_PEERS
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer

TIMER_PREFIX = "detector."

DetectorEffect = SetTimer | CancelTimer | Note


@dataclass(slots=True)
class _Peer:
    """The failure detector's record of a peer's most recent run.

    The record is kept after the peer is lost, so that delayed packets cannot make it appear alive again.
    """

    heartbeat: Heartbeat
    heard_at: Milliseconds
    alive: bool = True
    deaf_until: Milliseconds | None = None
    """The time until which the peer's heartbeats are ignored because it failed in another way."""
    is_down: bool = False
    """Whether the fence devices have shown, since the last heartbeat, that the peer is down."""
    circle: frozenset[Member] | None = None
    """The cached result of `Detector.reachable_set`."""


class Detector:
    """The failure detector, which tracks which peers are alive.

    A peer is alive if its last heartbeat arrived within deadtime and it has not been explicitly declared lost with
    `suspect`.
    """

    def __init__(self, deadtime_ms: int, warntime_ms: int) -> None:
        self._deadtime_ms = deadtime_ms
        self._warntime_ms = warntime_ms
        self._peers: dict[str, _Peer] = {}
        self._heard: dict[str, Heartbeat] = {}
        self._lost: dict[str, tuple[Member, Milliseconds]] = {}
        """The most recently lost incarnation of each peer, and the time of the loss."""
        self._goodbyes: dict[str, Member] = {}
        """The incarnation of each peer that most recently left cleanly."""
        self._hears: tuple[Member, ...] = ()
        self._circles: dict[frozenset[Member], frozenset[Member]] = {}

    @property
    def heard(self) -> Mapping[str, Heartbeat]:
        """The latest heartbeat of each live peer, by name."""
        return self._heard

    @property
    def hears(self) -> tuple[Member, ...]:
        """The live peers, each with the generation number of its current run, sorted by name."""
        return self._hears

    @property
    def has_seen_peer(self) -> bool:
        """Whether any peer has sent a heartbeat, even if that peer has been lost since."""
        return bool(self._peers)

    def reachable_set(self, name: str) -> frozenset[Member]:
        """Return the nodes whose heartbeats the peer `name` receives, plus that peer itself.

        Equal sets are returned as the same object, so that they can be compared quickly.
        """
        peer = self._peers[name]
        if peer.circle is None:
            if len(self._circles) > len(self._peers):
                self._circles.clear()
            circle = frozenset((peer.heartbeat.sender, *peer.heartbeat.hears))
            peer.circle = self._circles.setdefault(circle, circle)
        return peer.circle

    def retime(self, deadtime_ms: int, warntime_ms: int) -> list[DetectorEffect]:
        """Apply new timeouts, including to peers that are already silent."""
        self._deadtime_ms, self._warntime_ms = deadtime_ms, warntime_ms
        return [self._timer(name, self._peers[name].heard_at) for name in self._heard]

    def is_superseded(self, member: Member) -> bool:
        """Return whether the node is known to have restarted since the run that `member` identifies."""
        peer = self._peers.get(member.name)
        return peer is not None and peer.heartbeat.sender.generation > member.generation

    def is_late(self, name: str, now: Milliseconds) -> bool:
        """Return whether a peer has been silent for longer than warntime, or is known to be down."""
        peer = self._peers.get(name)
        return peer is None or peer.is_down or now - peer.heard_at > self._warntime_ms

    def announced_leave(self, member: Member) -> bool:
        """Return whether a node announced a clean shutdown during the run that `member` identifies, even if it has
        since restarted.
        """
        return self._goodbyes.get(member.name) == member

    def lost_at(self, member: Member) -> Milliseconds | None:
        """Return when a node was declared lost during the run that `member` identifies, or None if it was not."""
        incarnation, at = self._lost.get(member.name, (None, None))
        return at if incarnation == member else None

    def last_heard_of(self, names: tuple[str, ...]) -> Milliseconds | None:
        """Return the time of the latest heartbeat from any of the named peers, or None if there was none."""
        return max((self._peers[name].heard_at for name in names if name in self._peers), default=None)

    def receive(self, heartbeat: Heartbeat, now: Milliseconds) -> tuple[bool, list[DetectorEffect]]:
        """Process a peer's heartbeat, ignoring it if it is outdated.

        Return whether the peer's state changed, and the requests (effects) that the caller must carry out.
        """
        name = heartbeat.sender.name
        peer = self._peers.get(name)
        if peer is None:
            return True, self._appear(heartbeat, now)
        known = peer.heartbeat
        if heartbeat.sender.generation < known.sender.generation:
            return False, []
        if heartbeat.sender.generation > known.sender.generation:
            return True, self._replace(peer, heartbeat, now)
        if heartbeat.sequence <= known.sequence:
            return False, []
        if peer.deaf_until is not None:
            if now < peer.deaf_until:
                return False, []
            peer.deaf_until = None
        return self._renew(peer, heartbeat, now)

    def _appear(self, heartbeat: Heartbeat, now: Milliseconds) -> list[DetectorEffect]:
        self._peers[heartbeat.sender.name] = _Peer(heartbeat, now)
        self._mark_alive(heartbeat)
        return [self._timer(heartbeat.sender.name, now), _note_heard(heartbeat, "Receiving heartbeats from")]

    def _replace(self, peer: _Peer, heartbeat: Heartbeat, now: Milliseconds) -> list[DetectorEffect]:
        effects: list[DetectorEffect] = []
        old = peer.heartbeat.sender
        if peer.alive:
            self._lost[old.name] = (old, now)
            if not peer.heartbeat.is_goodbye:
                text = f"{old.name} restarted or resumed before deadtime expired; treating it as lost until it rejoins"
                effects.append(Note("warning", "peer.restarted", text, {"peer": old.name, "old": old.generation}))
        return [*effects, *self._appear(heartbeat, now)]

    def _renew(self, peer: _Peer, heartbeat: Heartbeat, now: Milliseconds) -> tuple[bool, list[DetectorEffect]]:
        effects: list[DetectorEffect] = []
        silent_ms = now - peer.heard_at
        changed = not _same_state(peer.heartbeat, heartbeat)
        if changed and peer.heartbeat.hears != heartbeat.hears:
            peer.circle = None
        peer.heartbeat = heartbeat
        peer.heard_at = now
        peer.is_down = False
        if not peer.alive:
            peer.alive = True
            self._mark_alive(heartbeat)
            return True, [
                self._timer(heartbeat.sender.name, now),
                _note_heard(heartbeat, "Receiving heartbeats again from"),
            ]
        self._hold(heartbeat)
        if silent_ms > self._warntime_ms:
            effects.append(
                Note(
                    "warning",
                    "peer.late",
                    f"Late heartbeat from {heartbeat.sender.name}: {silent_ms} ms since the previous one",
                    {"peer": heartbeat.sender.name, "silent_ms": silent_ms},
                )
            )
        return changed, effects

    def expire(self, name: str, now: Milliseconds) -> tuple[bool, list[DetectorEffect]]:
        """Handle the expiry of a peer's failure detection timer.

        Return whether the peer is now lost, and the requests (effects) that the caller must carry out. The timer also
        fires for healthy peers and is then set again, because resetting it on every heartbeat would use too much CPU in
        a large cluster. With many peers, all their timers are set again together to save wake-ups.
        """
        peer = self._peers.get(name)
        if peer is None or not peer.alive:
            return False, []
        if now < peer.heard_at + self._deadtime_ms:
            again = self._heard if len(self._heard) > 2 * FEW_PEERS else (name,)
            return False, [self._timer(each, self._peers[each].heard_at) for each in again]
        self._mark_lost(peer, now)
        silent_ms = now - peer.heard_at
        if peer.heartbeat.is_goodbye:
            return True, [
                Note(
                    "info", "peer.gone", f"{name} has stopped sending heartbeats after leaving cleanly", {"peer": name}
                )
            ]
        text = f"{name} is lost: no heartbeat received for {silent_ms} ms"
        return True, [
            Note("warning", "peer.lost", text, {"peer": name, "last_heard_at": peer.heard_at, "silent_ms": silent_ms})
        ]

    def suspect(self, member: Member, reason: str, now: Milliseconds) -> list[DetectorEffect]:
        """Treat a peer as lost for one deadtime period, even if its heartbeats keep arriving.

        This is used, for example, when messages from it were lost.
        """
        peer = self._peers.get(member.name)
        if peer is None or not peer.alive or peer.heartbeat.sender != member:
            return []
        self._mark_lost(peer, now)
        peer.deaf_until = Milliseconds(now + self._deadtime_ms)
        text = f"{member.name} is treated as lost for {self._deadtime_ms} ms: {reason}"
        return [
            CancelTimer(TIMER_PREFIX + member.name),
            Note("warning", "peer.suspected", text, {"peer": member.name}),
        ]

    def mark_down(self, name: str) -> None:
        """Record that a silent peer is switched off or fenced. Its next heartbeat would refute that."""
        self._peers[name].is_down = True

    def lose_down(self, name: str, now: Milliseconds) -> list[DetectorEffect]:
        """Declare a peer lost before deadtime if it is marked as down."""
        peer = self._peers[name]
        if not (peer.alive and peer.is_down):
            return []
        self._mark_lost(peer, now)
        silent_ms = now - peer.heard_at
        text = f"{name} is lost: it is switched off or fenced, and no heartbeat was received for {silent_ms} ms"
        fields: dict[str, str | int | bool] = {"peer": name, "last_heard_at": peer.heard_at, "silent_ms": silent_ms}
        return [CancelTimer(TIMER_PREFIX + name), Note("warning", "peer.lost", text, fields)]

    def silent_among(self, members: Iterable[Member], before: int) -> tuple[Member, ...]:
        """Return those of `members` whose last heartbeat arrived at or before the given time."""
        peers = ((member, self._peers.get(member.name)) for member in members)
        return tuple(member for member, peer in peers if peer is not None and peer.heard_at <= before)

    def _mark_alive(self, heartbeat: Heartbeat) -> None:
        self._hold(heartbeat)
        if self._lost.get(heartbeat.sender.name, (None, 0))[0] == heartbeat.sender:
            del self._lost[heartbeat.sender.name]
        self._update_reachable()

    def _hold(self, heartbeat: Heartbeat) -> None:
        self._heard[heartbeat.sender.name] = heartbeat
        if heartbeat.is_goodbye:
            self._goodbyes[heartbeat.sender.name] = heartbeat.sender

    def _mark_lost(self, peer: _Peer, now: Milliseconds) -> None:
        peer.alive = False
        self._lost[peer.heartbeat.sender.name] = (peer.heartbeat.sender, now)
        del self._heard[peer.heartbeat.sender.name]
        self._update_reachable()

    def _update_reachable(self) -> None:
        self._hears = tuple(self._heard[name].sender for name in sorted(self._heard))

    def _timer(self, name: str, heard_at: Milliseconds) -> SetTimer:
        return SetTimer(TIMER_PREFIX + name, Milliseconds(heard_at + self._deadtime_ms))


def _same_state(old: Heartbeat, new: Heartbeat) -> bool:
    return (
        old.view == new.view
        and (old.hears is new.hears or old.hears == new.hears)
        and old.status == new.status
        and old.ready == new.ready
        and old.controller == new.controller
        and old.installed == new.installed
    )


def _note_heard(heartbeat: Heartbeat, verb: str) -> Note:
    sender = heartbeat.sender
    return Note("info", "peer.heard", f"{verb} {sender.name}", {"peer": sender.name, "generation": sender.generation})
