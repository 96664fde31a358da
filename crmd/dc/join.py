"""The DC's side of the join protocol, which tracks the join phase of each member.

The scheduler does not run while a member is joining (OFFERED, REQUESTED, ACKED) or its controller is restarting
(ABSENT). After a timeout the member becomes GONE: it is still in the view but cannot run actions, and the scheduler
decides how to recover.

Without fencing, the scheduler would immediately restart a GONE member's resources elsewhere. The member's heartbeat
daemon is still alive and stops all resources before it reports `gone`, so the DC waits up to `UNFENCED_BOUND_MS` for
that report.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Never

from msgspec.structs import replace

from crmd.outbox import Outbox
from crmd.peer_messages import NO_TERM, JoinRequest, Offer, Term, result_key
from crmd.timers import Timer, TimerOwner
from heartbeat.messages import Member, PeerState
from ipc.time_units import Milliseconds
from lrmd.messages import Finished

JOIN_TIMER = Timer(TimerOwner.DC, "join")
UNFENCED_BOUND_MS = 90_000
"""Without fencing, how long to wait for a member to rejoin or to report that its controller is gone.

This exceeds the time that its supervisor needs to detect a hung controller and stop all resources.
"""


class JoinPhase(Enum):
    """The progress of a member's join."""

    OFFERED = "offered"
    REQUESTED = "requested"
    ACKED = "acknowledged"
    CONFIRMED = "confirmed"
    ABSENT = "absent"
    """The member's controller is starting or restarting."""
    GONE = "gone"
    """The member's controller did not join in time."""


_EVER, _NEVER = Milliseconds(0), Milliseconds(2**62)
_AWAITED = (JoinPhase.OFFERED, JoinPhase.ACKED, JoinPhase.ABSENT)
_AWAITED_FIRST = (JoinPhase.OFFERED, JoinPhase.ABSENT)


@dataclass(slots=True)
class JoinMember:
    """The DC's record of one cluster member and the progress of its join."""

    member: Member
    phase: JoinPhase
    deadline: Milliseconds
    """When the OFFERED, ACKED or ABSENT phase times out."""
    request: JoinRequest | None = None
    recorded: bool = False
    """Whether the member's reported state has been written to the CIB."""
    missed: bool = False
    """Whether the member's failure to respond has been logged."""
    since: Milliseconds = _EVER
    """When the member entered its current waiting phase."""


class Join:
    """Tracks each member's progress through the join, in which the member accepts this DC and reports its resource
    state.
    """

    def __init__(
        self,
        outbox: Outbox[Never],
        term: Term,
        me: Member,
        incarnation: int,
        *,
        join_bound_ms: int,
        restart_bound_ms: int,
    ) -> None:
        """Create the tracker of the members' joins to this DC.

        `incarnation` identifies the local controller process in join offers.
        """
        self._outbox = outbox
        self.term = term
        self._me = me.name
        self._incarnation = incarnation
        self._join_bound_ms = join_bound_ms
        self._restart_bound_ms = restart_bound_ms
        self.fencing = True
        """Whether a GONE member is fenced before its resources are recovered. The coordinator keeps this up to date."""
        self._members: dict[str, JoinMember] = {}
        self._known: dict[str, Member] = {}
        self._previous = NO_TERM
        self._answered_at = _EVER
        """When any member last replied during the join."""

    def begin(
        self,
        members: tuple[Member, ...],
        peers: dict[str, PeerState],
        own: JoinRequest | None,
        now: Milliseconds,
        known: dict[str, Member] | None = None,
        previous: Term = NO_TERM,
    ) -> None:
        """Send a join offer to each member whose controller is running, and wait for the controllers that are starting.

        Members in `known` need not report their full resource state, because this node recorded it in its `previous`
        term as DC.
        """
        self._known, self._previous = dict(known or {}), previous
        for member in members:
            if member.name == self._me:
                # The local join has no timeout, because a DC must not schedule without its own executor's state.
                phase = JoinPhase.REQUESTED if own is not None else JoinPhase.OFFERED
                self._members[member.name] = JoinMember(member, phase, _NEVER, own)
            else:
                self._members[member.name] = JoinMember(member, JoinPhase.GONE, now)
                self._appear(member.name, peers.get(member.name, "up"), now)
        self._set_timer()

    def require_full_state(self, name: str = "") -> None:
        """Require a full state report in the next join of the named member, or of all members by default."""
        if name:
            self._known.pop(name, None)
        else:
            self._known.clear()

    def peer(self, name: str, state: PeerState, now: Milliseconds) -> None:
        """Update a member's join phase after its controller has started, is restarting, or will no longer be
        restarted.
        """
        self.require_full_state(name)
        self._appear(name, state, now)

    def _appear(self, name: str, state: PeerState, now: Milliseconds) -> None:
        entry = self._members.get(name)
        if entry is None or name == self._me:
            return
        match state:
            case "up":
                if entry.phase in (JoinPhase.ABSENT, JoinPhase.GONE):
                    self.offer(name, now)
                    return
            case "restarting" | "emptying" if state == "restarting" or not self.fencing:
                if entry.phase not in (JoinPhase.ABSENT, JoinPhase.GONE) or entry.request is None:
                    entry.phase = JoinPhase.ABSENT
                    entry.since = now
                    entry.deadline = Milliseconds(now + self._restart_bound_ms)
            case _:
                entry.phase = JoinPhase.GONE
        self._set_timer()

    def offer(self, name: str, now: Milliseconds) -> None:
        """Send a join offer to a member and start its timeout."""
        entry = self._members.get(name)
        if entry is None or name == self._me:
            return
        entry.phase = JoinPhase.OFFERED
        entry.since = now
        entry.deadline = Milliseconds(now + self._join_bound_ms)
        self._send_offer(entry)
        self._set_timer()

    def _send_offer(self, entry: JoinMember) -> None:
        previous = self._previous if self._known.get(entry.member.name) == entry.member else NO_TERM
        self._outbox.send(entry.member.name, Offer(self.term, self._incarnation, previous, tells_first=True))

    def requested(self, name: str, request: JoinRequest, now: Milliseconds) -> bool:
        """Store a member's join request.

        Return False if the member is unknown or the request belongs to a different DC election.
        """
        entry = self._members.get(name)
        if entry is None or request.term != self.term:
            return False
        if entry.phase is JoinPhase.OFFERED:
            self._answered_at = now
        entry.phase = JoinPhase.REQUESTED
        entry.request = request
        entry.recorded = False
        self.require_full_state(name)
        return True

    def acked(self, now: Milliseconds) -> list[str]:
        """Acknowledge all received join requests and return the members' names. The local node is confirmed at once."""
        names = []
        for name, entry in self._members.items():
            if entry.phase is JoinPhase.REQUESTED:
                names.append(name)
                entry.phase = JoinPhase.CONFIRMED if name == self._me else JoinPhase.ACKED
                entry.since = now
                entry.deadline = Milliseconds(now + self._join_bound_ms)
        return names

    def confirmed(self, name: str, now: Milliseconds) -> bool:
        """Complete a member's join. Return False if no confirmation was expected from it."""
        entry = self._members.get(name)
        if entry is None or entry.phase is not JoinPhase.ACKED:
            return False
        entry.phase, self._answered_at = JoinPhase.CONFIRMED, now
        return True

    def add_late_results(self, name: str, results: tuple[Finished, ...]) -> bool:
        """Merge operation results that arrive during a member's join into its stored join request, and return whether
        they were merged.

        Writing the results directly to the CIB would lose them, because the older state in the join request is written
        later. If the join request has already been written, nothing is merged.
        """
        entry = self._members.get(name)
        if entry is None or entry.request is None or entry.recorded or entry.phase is not JoinPhase.CONFIRMED:
            return False
        known = {result_key(result) for result in entry.request.unrecorded}
        new = tuple(result for result in results if result_key(result) not in known)
        entry.request = replace(entry.request, unrecorded=(*entry.request.unrecorded, *new))
        return True

    def no_longer_in_flight(self, name: str, key: str) -> None:
        """Remove a finished operation from those that a member's join request lists as running.

        Do nothing if the request's contents have already been written to the CIB.
        """
        entry = self._members.get(name)
        if entry is not None and entry.request is not None and not entry.recorded:
            left = tuple(each for each in entry.request.in_flight if each.transition_key != key)
            entry.request = replace(entry.request, in_flight=left)

    def expired(self, now: Milliseconds) -> None:
        """Mark each member whose join has timed out as GONE, so that the DC continues without it.

        The timeout is extended while replies from other members are still arriving, or while no majority has accepted
        this DC. If fencing is disabled, it is also extended, up to UNFENCED_BOUND_MS.
        """
        accepted, quiet_at = self._accepted_by_most, Milliseconds(self._answered_at + self._join_bound_ms // 2)
        for name, entry in self._members.items():
            if entry.phase not in _AWAITED or entry.deadline > now:
                continue
            if entry.phase is not JoinPhase.ABSENT and now < quiet_at <= entry.since + UNFENCED_BOUND_MS:
                entry.deadline = quiet_at  # Replies are still arriving, and this member's may be queued.
                continue
            if entry.phase is JoinPhase.OFFERED and not accepted:
                entry.deadline = Milliseconds(now + self._join_bound_ms)
                self._log_unresponsive(name, entry)
                self._send_offer(entry)
                continue
            if not self.fencing and now < entry.since + UNFENCED_BOUND_MS:
                entry.deadline = Milliseconds(min(now + self._join_bound_ms, entry.since + UNFENCED_BOUND_MS))
                continue
            text = f"the controller on {name} did not join in time (phase: {entry.phase.value}); continuing without it"
            self._outbox.note("warning", "join.gone", text, node=name, phase=entry.phase.value)
            entry.phase = JoinPhase.GONE
        self._set_timer()

    @property
    def _accepted_by_most(self) -> bool:
        """Whether a majority of the running controllers, including the local one, has accepted this DC."""
        running = [entry for entry in self._members.values() if entry.phase not in (JoinPhase.ABSENT, JoinPhase.GONE)]
        return 2 * sum(entry.phase is not JoinPhase.OFFERED for entry in running) > len(running)

    def _log_unresponsive(self, name: str, entry: JoinMember) -> None:
        if entry.missed:
            return
        entry.missed = True
        text = (
            f"{name} sends heartbeats, but its controller does not answer, so no resources can be "
            f"managed. Check the load on {name}, and that the firewall allows TCP between the nodes."
        )
        self._outbox.note("error", "join.unheard", text, node=name)

    def exclude(self, name: str) -> None:
        """Stop waiting for a fenced member to join, by marking it as GONE."""
        entry = self._members.get(name)
        if entry is not None and name != self._me:
            entry.phase = JoinPhase.GONE

    @property
    def members(self) -> tuple[JoinMember, ...]:
        """The join states of all current cluster members, sorted by name."""
        return tuple(self._members.values())

    @property
    def all_reported(self) -> bool:
        """Whether every member has answered a join offer of this DC."""
        return all(entry.request is not None for entry in self._members.values())

    def find(self, name: str) -> JoinMember | None:
        """Return a node's join state, or None if the node is not a current cluster member."""
        return self._members.get(name)

    def joined(self, name: str) -> bool:
        """Return whether the member has completed its join and accepts action requests."""
        entry = self._members.get(name)
        return entry is not None and entry.phase is JoinPhase.CONFIRMED

    def reported_members(self) -> tuple[str, ...]:
        """Return the members that have answered a join offer of this DC."""
        return tuple(name for name, entry in self._members.items() if entry.request is not None)

    def joined_members(self) -> list[str]:
        """Return the members that have completed their join."""
        return [name for name in self._members if self.joined(name)]

    @property
    def requests_in(self) -> bool:
        """Whether all expected join requests have arrived."""
        return not any(entry.phase in _AWAITED_FIRST for entry in self._members.values())

    @property
    def complete(self) -> bool:
        """Whether every member is either joined or gone."""
        return all(entry.phase in (JoinPhase.CONFIRMED, JoinPhase.GONE) for entry in self._members.values())

    def waiting(self) -> tuple[str, ...]:
        """Return the members that the join is waiting for."""
        return tuple(name for name, entry in self._members.items() if entry.phase in _AWAITED)

    def _set_timer(self) -> None:
        deadlines = [
            entry.deadline for entry in self._members.values() if entry.phase in _AWAITED and entry.deadline != _NEVER
        ]
        if deadlines:
            self._outbox.timer(JOIN_TIMER, min(deadlines))
        else:
            self._outbox.cancel(JOIN_TIMER)
