"""Two-phase agreement on a view. `heartbeat.views.membership` chooses the view to propose.

A node votes at most once for each view number, even across restarts, because it stores the number on disk first. A view
is installed only if all its members voted for it. Two views with the same number therefore have no member in common.
"""

from dataclasses import dataclass, field

import msgspec

from heartbeat.events import Persist, SendDatagram
from heartbeat.messages import Member, View
from heartbeat.packets import Accept, Install, Propose, RefusalReason, Refuse, ViewId, Withdraw, view_id
from heartbeat.views.durable_state import DurableStateTracker
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer

ROUND_TIMER = "membership.round"
VOTES_PER_RESEND = 16
"""The resend delay grows by one interval for each group of this many missing votes."""


class Agreed(msgspec.Struct, frozen=True):
    """Reports that a proposed membership is agreed: all its members, including this node, have voted for it."""

    view: View
    origins: tuple[int, ...]


class RoundFailed(msgspec.Struct, frozen=True):
    """Reports that this node's membership proposal failed.

    `missing` lists the nodes that did not reply, and `by` names the node that rejected it, if one did.
    """

    view: View
    missing: tuple[str, ...] = ()
    by: str = ""
    reason: RefusalReason | None = None


AgreementEffect = SendDatagram | Persist | SetTimer | Agreed | RoundFailed


@dataclass(slots=True)
class Ballot:
    """This node's latest vote on a proposed membership. The proposal may be its own or another node's."""

    view: View
    origins: tuple[int, ...]
    until: Milliseconds
    """The end of the round. Competing proposals wait until then."""
    cast: bool = False
    """Whether the vote is on disk. Until then it is not sent and can be safely discarded."""
    accepted: set[str] = field(default_factory=set)
    """The members whose votes this node has received as coordinator."""


class Agreement:
    """Runs the votes on proposed memberships.

    Proposals are numbered, and this node votes only for a higher number than it has voted for before.
    """

    def __init__(self, me: Member, promises: DurableStateTracker, voted: int, resend_ms: int, round_ms: int) -> None:
        self._me = me
        self._promises = promises
        self.resend_ms = resend_ms
        self.round_ms = round_ms
        self._voted = voted
        self._highest_seen = voted
        self._ballot: Ballot | None = None
        self._open: dict[ViewId, tuple[View, Milliseconds]] = {}
        """The views that this node voted for but has not installed, with the vote's time.

        Peers may have installed them.
        """

    def voted_without(self, member: Member, since: Milliseconds) -> bool:
        """Return whether this node has voted, since the time `since`, for a membership that excludes `member` and could
        take effect.
        """
        return any(member not in view.members and at >= since for view, at in self._open.values())

    @property
    def voted(self) -> int:
        """The highest sequence number of any membership proposal for which this node's vote is saved on disk."""
        return self._voted

    @property
    def ballot(self) -> Ballot | None:
        """This node's vote on a membership proposal that is still undecided, or None."""
        return self._ballot

    @property
    def own_ballot(self) -> Ballot | None:
        """This node's vote on its own undecided membership proposal, or None if it has no such proposal."""
        return self._ballot if self._ballot is not None and self._ballot.view.coordinator == self._me.name else None

    def see_number(self, number: int) -> None:
        """Record a membership sequence number that another node has used, so that this node's next proposal gets a
        higher one.
        """
        self._highest_seen = max(self._highest_seen, number)

    def forget_ballot(self) -> list[AgreementEffect]:
        """Abandon this node's vote on an undecided membership proposal.

        If this node made the proposal, also withdraw it.
        """
        ballot, self._ballot = self._ballot, None
        if ballot is None or ballot.view.coordinator != self._me.name or not ballot.cast:
            return []
        self._open.pop(view_id(ballot.view), None)
        voters = tuple(name for name in ballot.view.names if name != self._me.name)
        return [SendDatagram(voters, Withdraw(self._me, view_id(ballot.view)))] if voters else []

    def withdrawn(self, view: ViewId) -> None:
        """Stop waiting for the outcome of a membership proposal that its proposer has withdrawn.

        The proposal's sequence number cannot be used again.
        """
        self._open.pop(view, None)
        if self._ballot is not None and view_id(self._ballot.view) == view:
            self._ballot = None

    # proposing

    def propose(
        self, members: tuple[Member, ...], origins: tuple[int, ...], now: Milliseconds
    ) -> list[AgreementEffect]:
        """Propose a new membership consisting of `members`, which must be sorted.

        The proposal is sent to them once this node's own vote is saved to disk.
        """
        assert self._me in members, "a node must be a member of every membership view that it proposes"
        number = max(self._voted, self._highest_seen) + 1
        return self._cast(Ballot(View(number, self._me.name, members), origins, self._end_of_round(now)), now)

    def accepted(self, accept: Accept) -> list[AgreementEffect]:
        """Count a vote for this node's membership proposal.

        Once all proposed members have voted, the membership takes effect.
        """
        ballot = self.own_ballot
        if ballot is None or view_id(ballot.view) != accept.view or accept.sender not in ballot.view.members:
            return []
        ballot.accepted.add(accept.sender.name)
        return self._conclude(ballot)

    def refused(self, refuse: Refuse) -> list[AgreementEffect]:
        """End the vote on this node's membership proposal, because a member has rejected it."""
        self.see_number(refuse.voted)
        ballot = self.own_ballot
        if ballot is None or view_id(ballot.view) != refuse.view or refuse.sender not in ballot.view.members:
            return []
        return [*self.forget_ballot(), RoundFailed(ballot.view, by=refuse.sender.name, reason=refuse.reason)]

    def round_timer(self, now: Milliseconds) -> list[AgreementEffect]:
        """Resend the proposal to members that have not replied, or fail the round if it has timed out."""
        ballot = self.own_ballot
        if ballot is None:
            return []
        if now >= ballot.until:
            missing = self._missing(ballot) if ballot.cast else ()
            return [*self.forget_ballot(), RoundFailed(ballot.view, missing=missing)]
        return self._request_votes(ballot, now) if ballot.cast else [self._round_at(now)]

    # voting

    def vote(self, propose: Propose, now: Milliseconds) -> list[AgreementEffect]:
        """Vote for another node's membership proposal. The vote is saved to disk before it is sent."""
        return self._cast(Ballot(propose.view, propose.origins, self._end_of_round(now)), now)

    def has_voted_for(self, propose: Propose) -> bool:
        """Return whether a received membership proposal is a repeat of the undecided one that this node has already
        voted for.
        """
        ballot = self._ballot
        return ballot is not None and ballot.view == propose.view and ballot.origins == propose.origins

    def vote_again(self) -> list[AgreementEffect]:
        """Resend this node's membership vote to the node that made the proposal."""
        ballot = self._ballot
        return [self._accept(ballot)] if ballot is not None and ballot.cast else []

    def may_vote(self, number: int) -> bool:
        """Return whether this node may vote for the membership proposal numbered `number`.

        The number must be higher than any that it has voted for.
        """
        return number > self._voted

    def refusal(self, propose: Propose, reason: RefusalReason) -> SendDatagram:
        """Return the reply that rejects a membership proposal.

        It tells the proposer which sequence number its next proposal must exceed.
        """
        return SendDatagram((propose.sender.name,), Refuse(self._me, view_id(propose.view), self._voted, reason))

    def installed_elsewhere(self, view: ViewId) -> list[AgreementEffect]:
        """Put the membership that this node voted for into effect, because a peer reports that it is already using it.

        That proves that all members voted for it.
        """
        ballot = self._ballot
        if ballot is None or not ballot.cast or view_id(ballot.view) != view:
            return []
        self._ballot = None
        self._open.clear()
        return [Agreed(ballot.view, ballot.origins)]

    # both

    def on_persisted(self, now: Milliseconds) -> list[AgreementEffect]:
        """Cast a membership vote that was waiting for a write of the state file.

        The vote is cast only if the file now marks the proposal's sequence number as used.
        """
        ballot = self._ballot
        if ballot is None or ballot.cast or not self._promises.covers(ballot.view.number):
            return []
        ballot.until = self._end_of_round(now)
        return self._count_own_vote(ballot, now)

    def _cast(self, ballot: Ballot, now: Milliseconds) -> list[AgreementEffect]:
        self._ballot = ballot
        reserve: list[AgreementEffect] = [*self._promises.reserve(ballot.view.number)]
        if self._promises.covers(ballot.view.number):
            return [*self._count_own_vote(ballot, now), *reserve]
        return [*reserve, self._round_at(now)]

    def _count_own_vote(self, ballot: Ballot, now: Milliseconds) -> list[AgreementEffect]:
        assert self._promises.covers(ballot.view.number), (
            "a node must save its vote for a proposed membership to disk before the vote is counted"
        )
        assert ballot.view.number > self._voted, "a node must vote at most once for each membership view number"
        ballot.cast = True
        self._voted = ballot.view.number
        self._open[view_id(ballot.view)] = (ballot.view, now)
        if ballot.view.coordinator != self._me.name:
            return [self._accept(ballot)]
        ballot.accepted.add(self._me.name)
        return self._conclude(ballot) or self._request_votes(ballot, now)

    def _conclude(self, ballot: Ballot) -> list[AgreementEffect]:
        others = self._missing(ballot)
        if others:
            return []
        self._ballot = None
        self._open.clear()
        peers = tuple(name for name in ballot.view.names if name != self._me.name)
        install = [SendDatagram(peers, Install(self._me, view_id(ballot.view)))] if peers else []
        return [*install, Agreed(ballot.view, ballot.origins)]

    def _missing(self, ballot: Ballot) -> tuple[str, ...]:
        return tuple(name for name in ballot.view.names if name not in ballot.accepted)

    def _request_votes(self, ballot: Ballot, now: Milliseconds) -> list[AgreementEffect]:
        missing = self._missing(ballot)
        propose = Propose(self._me, ballot.view, ballot.origins, missing if len(ballot.accepted) > 1 else ())
        pause_ms = min(self.resend_ms * (len(missing) // VOTES_PER_RESEND), self.round_ms // 3)
        return [
            SendDatagram(missing, propose),
            SetTimer(ROUND_TIMER, Milliseconds(now + max(self.resend_ms, pause_ms))),
        ]

    def _accept(self, ballot: Ballot) -> SendDatagram:
        return SendDatagram((ballot.view.coordinator,), Accept(self._me, view_id(ballot.view)))

    def _end_of_round(self, now: Milliseconds) -> Milliseconds:
        return Milliseconds(now + self.round_ms)

    def _round_at(self, now: Milliseconds) -> SetTimer:
        return SetTimer(ROUND_TIMER, Milliseconds(now + self.resend_ms))
