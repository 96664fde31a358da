"""How a DC takes members in: for each member of the view where its join stands.

The DC decides nothing while a member is on its way (OFFERED, REQUESTED, ACKED), or is away for a moment (ABSENT: its
controller is being restarted). A bound ends each of these waits; then the member counts as GONE: part of the view, but
with nobody to take orders, and the policy engine says what that means.

Without fencing that engine starts elsewhere at once what a member that is gone still runs. A member of the view has a
living messaging layer, which has everything stopped before it says `gone`: it is waited for, for UNFENCED_BOUND_MS.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Never

from msgspec.structs import replace

from crmd.outbox import Outbox
from crmd.peer_messages import NO_TERM, JoinRequest, Offer, Term, result_key
from crmd.timers import Timer, Whose
from heartbeat.messages import Member, PeerState
from ipc.units import Milliseconds
from lrmd.messages import Finished

JOIN_TIMER = Timer(Whose.DC, "join")
UNFENCED_BOUND_MS = 90_000
"""Without fencing: how long a member of the view may take to come back or to say that its controller is gone. Longer
than its messaging layer needs to find that a controller hangs, and to have everything stopped."""


class JoinPhase(Enum):
    """Where a member's join stands."""

    OFFERED = "offered"
    REQUESTED = "requested"
    ACKED = "acknowledged"
    CONFIRMED = "confirmed"
    ABSENT = "absent"
    """Its controller is being started or restarted."""
    GONE = "gone"
    """Its controller did not come (back) in time."""


_EVER, _NEVER = Milliseconds(0), Milliseconds(2**62)
_AWAITED_FIRST = (JoinPhase.OFFERED, JoinPhase.ABSENT)


@dataclass(slots=True)
class JoinMember:
    """One member of the view, as the DC sees it."""

    member: Member
    phase: JoinPhase
    deadline: Milliseconds
    """Until when OFFERED, ACKED or ABSENT is waited for."""
    request: JoinRequest | None = None
    recorded: bool = False
    """Whether the state that it told is in the CIB."""
    missed: bool = False
    """Whether people were told that it does not answer."""
    since: Milliseconds = _EVER
    """When it was last seen to be away, or was offered to."""


class Join:
    """The joins of one DC's term."""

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
        """`incarnation` is this node's controller's, which makes the offers."""
        self._outbox = outbox
        self.term = term
        self._me = me.name
        self._incarnation = incarnation
        self._join_bound_ms = join_bound_ms
        self._restart_bound_ms = restart_bound_ms
        self.fencing = True
        """Whether a member that counts as gone is fenced before anything of it is recovered; the DC keeps it true."""
        self._members: dict[str, JoinMember] = {}
        self._known: dict[str, Member] = {}
        self._previous = NO_TERM
        self._answered_at = _EVER
        """When a member last answered what it was asked."""

    def begin(
        self,
        members: tuple[Member, ...],
        peers: dict[str, PeerState],
        own: JoinRequest | None,
        now: Milliseconds,
        known: dict[str, Member] | None = None,
        previous: Term = NO_TERM,
    ) -> None:
        """Begin the term: offer to every member whose controller is there; wait for those that are being started.

        `known` are the members whose state was recorded in this node's earlier term `previous`: they need not tell it
        all again.
        """
        self._known, self._previous = dict(known or {}), previous
        for member in members:
            if member.name == self._me:
                # Our own state is waited for without a bound: a DC without its executor decides nothing.
                phase = JoinPhase.REQUESTED if own is not None else JoinPhase.OFFERED
                self._members[member.name] = JoinMember(member, phase, _NEVER, own)
            else:
                self._members[member.name] = JoinMember(member, JoinPhase.GONE, now)
                self._appear(member.name, peers.get(member.name, "up"), now)
        self._set_timer()

    def tell_all(self, name: str = "") -> None:
        """A member (without a name: every one) has to tell all of its state when it is offered to again."""
        if name:
            self._known.pop(name, None)
        else:
            self._known.clear()

    def peer(self, name: str, state: PeerState, now: Milliseconds) -> None:
        """A member's controller came, went away for a moment, or is gone for longer."""
        self.tell_all(name)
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
        """Offer (again) to a member whose controller showed itself."""
        entry = self._members.get(name)
        if entry is None or name == self._me:
            return
        entry.phase = JoinPhase.OFFERED
        entry.since = now
        entry.deadline = Milliseconds(now + self._join_bound_ms)
        self._say_offer(entry)
        self._set_timer()

    def _say_offer(self, entry: JoinMember) -> None:
        previous = self._previous if self._known.get(entry.member.name) == entry.member else NO_TERM
        self._outbox.say(entry.member.name, Offer(self.term, self._incarnation, previous, tells_first=True))

    def requested(self, name: str, request: JoinRequest, now: Milliseconds) -> bool:
        """A member told its state; False if it is not one that can join."""
        entry = self._members.get(name)
        if entry is None or request.term != self.term:
            return False
        if entry.phase is JoinPhase.OFFERED:
            self._answered_at = now
        entry.phase = JoinPhase.REQUESTED
        entry.request = request
        entry.recorded = False
        self.tell_all(name)
        return True

    def acked(self, now: Milliseconds) -> list[str]:
        """The members that are acknowledged now: all that requested, this node included (which needs no message)."""
        names = []
        for name, entry in self._members.items():
            if entry.phase is JoinPhase.REQUESTED:
                names.append(name)
                entry.phase = JoinPhase.CONFIRMED if name == self._me else JoinPhase.ACKED
                entry.since = now
                entry.deadline = Milliseconds(now + self._join_bound_ms)
        return names

    def confirmed(self, name: str, now: Milliseconds) -> bool:
        """A member confirmed; False if that was not expected."""
        entry = self._members.get(name)
        if entry is None or entry.phase is not JoinPhase.ACKED:
            return False
        entry.phase, self._answered_at = JoinPhase.CONFIRMED, now
        return True

    def told_later(self, name: str, results: tuple[Finished, ...]) -> bool:
        """A joined member's results came before the state that it told was written: they become a part of it.

        Written at once they would be lost, because that state, which is older, is written over them. False if the
        state is written already.
        """
        entry = self._members.get(name)
        if entry is None or entry.request is None or entry.recorded or entry.phase is not JoinPhase.CONFIRMED:
            return False
        known = {result_key(result) for result in entry.request.unrecorded}
        new = tuple(result for result in results if result_key(result) not in known)
        entry.request = replace(entry.request, unrecorded=(*entry.request.unrecorded, *new))
        return True

    def no_longer_in_flight(self, name: str, key: str) -> None:
        """A member said how an order ended; where its state is not written yet, it is to be waited for no more."""
        entry = self._members.get(name)
        if entry is not None and entry.request is not None and not entry.recorded:
            left = tuple(each for each in entry.request.in_flight if each.transition_key != key)
            entry.request = replace(entry.request, in_flight=left)

    def expired(self, now: Milliseconds) -> None:
        """JOIN_TIMER fired: whoever did not come in time is gone, as far as that is safe."""
        accepted, quiet_at = self._accepted_by_most, Milliseconds(self._answered_at + self._join_bound_ms // 2)
        for name, entry in self._members.items():
            if entry.phase not in (JoinPhase.OFFERED, JoinPhase.ACKED, JoinPhase.ABSENT) or entry.deadline > now:
                continue
            if entry.phase is not JoinPhase.ABSENT and now < quiet_at <= entry.since + UNFENCED_BOUND_MS:
                entry.deadline = quiet_at  # answers still come: its own may be behind them
                continue
            if entry.phase is JoinPhase.OFFERED and not accepted:
                entry.deadline = Milliseconds(now + self._join_bound_ms)
                self._miss(name, entry)
                self._say_offer(entry)
                continue
            if not self.fencing and now < entry.since + UNFENCED_BOUND_MS:
                entry.deadline = Milliseconds(min(now + self._join_bound_ms, entry.since + UNFENCED_BOUND_MS))
                continue
            text = f"the controller of {name} did not come in time ({entry.phase.value}): going on without it"
            self._outbox.note("warning", "join.gone", text, node=name, phase=entry.phase.value)
            entry.phase = JoinPhase.GONE
        self._set_timer()

    @property
    def _accepted_by_most(self) -> bool:
        """Whether more than half of the controllers that are said to run have accepted this DC, itself included."""
        running = [entry for entry in self._members.values() if entry.phase not in (JoinPhase.ABSENT, JoinPhase.GONE)]
        return 2 * sum(entry.phase is not JoinPhase.OFFERED for entry in running) > len(running)

    def _miss(self, name: str, entry: JoinMember) -> None:
        if entry.missed:
            return
        entry.missed = True
        text = (
            f"{name} is heard, but its controller does not answer: nothing is decided until it does. Does a firewall "
            "let TCP pass between the nodes, on the port of udpport?"
        )
        self._outbox.note("error", "join.unheard", text, node=name)

    def exclude(self, name: str) -> None:
        """Count a member as gone at once (it was fenced, or its CIB could not be fetched)."""
        entry = self._members.get(name)
        if entry is not None and name != self._me:
            entry.phase = JoinPhase.GONE

    @property
    def members(self) -> tuple[JoinMember, ...]:
        """All members of the view, sorted by name."""
        return tuple(self._members.values())

    def all_know(self, ability: str) -> bool:
        """Whether every member of the view has said that it can do this."""
        return all(entry.request is not None and ability in entry.request.knows for entry in self._members.values())

    def some_lack(self, ability: str) -> bool:
        """Whether a member has said what it can do, and this is not among it."""
        return any(self.lacks(name, ability) for name in self._members)

    def lacks(self, name: str, ability: str) -> bool:
        """Whether this one has."""
        entry = self._members.get(name)
        return entry is not None and entry.request is not None and ability not in entry.request.knows

    def find(self, name: str) -> JoinMember | None:
        """The entry of a member."""
        return self._members.get(name)

    def joined(self, name: str) -> bool:
        """Whether the member takes orders."""
        entry = self._members.get(name)
        return entry is not None and entry.phase is JoinPhase.CONFIRMED

    @property
    def requests_in(self) -> bool:
        """Whether nobody's state is waited for."""
        return not any(entry.phase in _AWAITED_FIRST for entry in self._members.values())

    @property
    def complete(self) -> bool:
        """Whether every member is either joined or gone."""
        return all(entry.phase in (JoinPhase.CONFIRMED, JoinPhase.GONE) for entry in self._members.values())

    def waiting(self) -> tuple[str, ...]:
        """The members that are waited for."""
        return tuple(
            name
            for name, entry in self._members.items()
            if entry.phase in (JoinPhase.OFFERED, JoinPhase.ACKED, JoinPhase.ABSENT)
        )

    def _set_timer(self) -> None:
        deadlines = [
            entry.deadline
            for entry in self._members.values()
            if entry.phase in (JoinPhase.OFFERED, JoinPhase.ACKED, JoinPhase.ABSENT) and entry.deadline != _NEVER
        ]
        if deadlines:
            self._outbox.timer(JOIN_TIMER, min(deadlines))
        else:
            self._outbox.cancel(JOIN_TIMER)
