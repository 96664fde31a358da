"""The membership core, which decides when to propose a view and which proposals to accept.

docs/design/membership.md explains why these rules are safe:

- A view is a set of incarnations that all receive each other's heartbeats (`heartbeat.views.member_selection`).
- A node seeks a new view only if a larger clique contains the current view, or if a member is lost, leaves, joins
  another view, fails to install the view within deadtime, or loses contact with another member.
- The first node of the clique proposes a number above all that it has seen. Every member must vote
  (`membership_agreement`).
- A node votes if the number exceeds all its earlier votes, it receives heartbeats from every member, the proposal
  states its previous view correctly, and no other round is open.
- If a member is missing and no new view is agreed within deadtime, the node leaves its view.
"""

import msgspec

from heartbeat.events import Persist, SendDatagram
from heartbeat.messages import Member, View
from heartbeat.packets import (
    Accept,
    AgreementPacket,
    Heartbeat,
    Install,
    Propose,
    RefusalReason,
    Refuse,
    ViewId,
    Withdraw,
    view_id,
)
from heartbeat.protocol_timeouts import Timing
from heartbeat.views.durable_state import DurableStateTracker
from heartbeat.views.failure_detector import Detector
from heartbeat.views.member_selection import Candidate, choose, is_clique
from heartbeat.views.membership_agreement import ROUND_TIMER, Agreed, Agreement, AgreementEffect, RoundFailed
from heartbeat.views.membership_change import Installed, compare_views, note_installed
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer

TRY_TIMER = "membership.try"
BOUND_TIMER = "membership.bound"
INITDEAD_TIMER = "membership.initdead"
SETTLE_TIMER = "membership.settle"
CONFIRM_TIMER = "membership.confirm"
EVALUATE_TIMER = "membership.look"


class Dropped(msgspec.Struct, frozen=True):
    """Reports that this node has dropped out of its cluster membership without joining a new one."""

    reason: str


MembershipEffect = SendDatagram | Persist | SetTimer | CancelTimer | Note | Installed | Dropped

_Signature = tuple[tuple[Member, ...], tuple[int, ...]]
"""The sorted members of a desired view, and the number of each member's current view."""


class Membership:
    """Runs the membership protocol for one run of this node.

    `view` is the current membership. It always includes this node, and each new one has a higher sequence number.
    """

    def __init__(
        self, me: Member, timing: Timing, promises: DurableStateTracker, detector: Detector, voted: int
    ) -> None:
        self._me = me
        self._timing = timing
        self._detector = detector
        self._agreement = Agreement(me, promises, voted, timing.resend_ms, timing.round_ms)
        self._view: View | None = None
        self._installed = 0
        self._expected: tuple[str, ...] = ()
        self._ready = False
        self._leaving = False
        self._closed = False
        self._initdead_passed = False
        self._bound_at: Milliseconds | None = None
        self._settled_at = Milliseconds(0)
        self._confirmed_by = Milliseconds(0)
        self._wanted: _Signature | None = None
        self._tears = False
        """Whether the desired view would split another view."""
        self._rank = 0
        self._missed: tuple[str, ...] = ()
        """The nodes that did not reply in the last round that timed out."""
        self._try_at = Milliseconds(0)
        self._grows_at = Milliseconds(0)
        """The earliest time at which an intact view may be replaced by a larger one."""
        self._looked_at = Milliseconds(0)
        self._news_at: Milliseconds | None = None
        """The arrival time of the oldest update that has not been evaluated yet."""

    @property
    def view(self) -> View | None:
        """The cluster membership currently in effect, or None if this node is not a member."""
        return self._view

    @property
    def installed(self) -> int:
        """The sequence number of the latest membership that has taken effect during this run of the node."""
        return self._installed

    @property
    def voted(self) -> int:
        """The highest sequence number of any membership proposal that this node has voted for."""
        return self._agreement.voted

    @property
    def others(self) -> int:
        """The number of peers that this node waits for at startup before it forms its first membership view."""
        return len(self._expected) - 1

    @property
    def is_agreeing(self) -> bool:
        """Whether a membership change is in progress or needed: either this node is collecting votes, or its current
        membership is outdated.
        """
        return self._agreement.own_ballot is not None or self._bound_at is not None

    @property
    def is_adrift(self) -> bool:
        """Whether the current membership is outdated, but no vote on a new one is in progress."""
        return self._bound_at is not None and self._agreement.ballot is None

    def is_overdue(self, now: Milliseconds) -> bool:
        """Return whether this node should already have given up its membership, which is no longer fully connected.

        This detects a missed deadline even before the timer for it fires.
        """
        return self._bound_at is not None and now > self._bound_at and not self._is_intact(now)

    def vouches_for(self, member: Member, now: Milliseconds) -> bool:
        """Return whether this node still counts `member` as part of the cluster and has not recently voted for a
        membership without it.

        A vote is recent until its voting round is certain to be over, even if the proposing node stalled.
        """
        bound = self._timing.round_ms + self._timing.deadtime_ms
        in_view = self._view is not None and member in self._view.members
        return in_view and not self._agreement.voted_without(member, Milliseconds(now - bound))

    @property
    def awaited(self) -> tuple[str, ...]:
        """The silent nodes for which the first membership waits until `initdead` expires."""
        if self._initdead_passed or self._installed:
            return ()
        return tuple(name for name in self._expected if name != self._me.name and name not in self._detector.heard)

    # events

    def begin(
        self, expected: tuple[str, ...], ready: bool, now: Milliseconds, *, was_member: bool = False
    ) -> list[MembershipEffect]:
        """Start the membership protocol.

        The first membership forms when all expected nodes are present, or when `initdead` expires. A node that
        `was_member` until a pause waits only for the peers that are running.
        """
        self._expected = expected
        self._ready = ready
        wait_ms = self._timing.resume_ms if was_member else self._timing.initdead_ms
        return [SetTimer(INITDEAD_TIMER, Milliseconds(now + wait_ms)), *self._evaluate(now)]

    def retime(self, timing: Timing) -> None:
        """Use new timeouts for future membership votes and timers."""
        self._timing = timing
        self._agreement.resend_ms, self._agreement.round_ms = timing.resend_ms, timing.round_ms

    def set_ready(self, ready: bool, now: Milliseconds) -> list[MembershipEffect]:
        """Set whether this node may join a cluster membership. A node that is already a member stays one."""
        self._ready = ready
        return self._evaluate(now)

    def close(self, now: Milliseconds) -> list[MembershipEffect]:
        """Stop admitting new members, because this node is about to exit and leave resources running.

        A new member would not know about those resources.
        """
        self._closed = True
        return self._evaluate(now)

    def on_heartbeat(self, heartbeat: Heartbeat, changed: bool, now: Milliseconds) -> list[MembershipEffect]:
        """Process a heartbeat that the failure detector accepted. `changed` is whether the peer's state changed."""
        self._agreement.see_number(heartbeat.voted)
        effects: list[MembershipEffect] = []
        if heartbeat.view is not None:
            effects += self._perform(self._agreement.installed_elsewhere(heartbeat.view), now)
        return [*effects, *self._evaluate_soon(now)] if changed else effects

    def on_peer_lost(self, now: Milliseconds) -> list[MembershipEffect]:
        """Check whether the membership must change after the failure detector has declared a peer lost."""
        return self._evaluate(now)

    def packet(self, packet: AgreementPacket, now: Milliseconds) -> list[MembershipEffect]:
        """Process a packet of the membership voting protocol, such as a proposal or a vote.

        Ignore it unless the sender is a live peer.
        """
        known = self._detector.heard.get(packet.sender.name)
        if known is None or known.sender != packet.sender or self._leaving:
            return []
        match packet:
            case Propose():
                return self._proposed(packet, now)
            case Accept():
                return self._perform(self._agreement.accepted(packet), now)
            case Refuse():
                return self._perform(self._agreement.refused(packet), now)
            case Withdraw(view=view):
                self._agreement.withdrawn(view)
                return self._evaluate(now)
            case Install(view=view):
                return self._perform(self._agreement.installed_elsewhere(view), now)

    def on_persisted(self, now: Milliseconds) -> list[MembershipEffect]:
        """Cast a membership vote that had to wait until the state file was written."""
        return self._perform(self._agreement.on_persisted(now), now)

    def timer(self, name: str, now: Milliseconds) -> list[MembershipEffect]:
        """Handle a `membership.*` timer by re-evaluating the current state."""
        if name == ROUND_TIMER:
            return self._perform(self._agreement.round_timer(now), now)
        if name == INITDEAD_TIMER:
            self._initdead_passed = True
        if name == BOUND_TIMER and self._bound_at is not None and now >= self._bound_at and not self._is_intact(now):
            reason = f"no new membership was agreed within {self._timing.deadtime_ms} ms after a member was lost"
            return [*self._drop(reason, now), *self._evaluate(now)]
        return self._evaluate(now)

    def leave(self, now: Milliseconds) -> list[MembershipEffect]:
        """Leave the cluster membership and stop voting on new ones, for a clean shutdown."""
        self._leaving = True
        self._view = None
        return self._perform(self._agreement.forget_ballot(), now)

    # the wanted view

    def _evaluate_soon(self, now: Milliseconds) -> list[MembershipEffect]:
        """Check whether the membership must change.

        The check may be delayed briefly, so that it covers updates from many peers.
        """
        if self._news_at is not None:
            return []
        is_stable = self._view is not None and not self.is_agreeing
        interval_ms = self._timing.search_interval_ms(len(self._detector.heard), is_stable=is_stable)
        at = Milliseconds(self._looked_at + interval_ms)
        if now >= at:
            return self._evaluate(now)
        self._news_at = now
        return [SetTimer(EVALUATE_TIMER, at)]

    def _evaluate(self, now: Milliseconds) -> list[MembershipEffect]:
        """Check which nodes can reach each other, and start a membership change if that no longer matches the current
        membership.
        """
        if self._leaving:
            return []
        known_at = now if self._news_at is None else self._news_at
        self._looked_at, self._news_at = now, None
        intact = self._is_intact(now)
        effects = self._watch_bound(intact, known_at)
        if intact and self._view is not None and now < self._grows_at and self._may_find_more():
            return [*effects, *self._stop_wanting(now), SetTimer(TRY_TIMER, self._grows_at)]
        wish = self._desired_view(intact, now)
        if wish is None:
            return [*effects, *self._stop_wanting(now)]
        return [*effects, *self._propose_when_due(wish, now)]

    def _is_intact(self, now: Milliseconds) -> bool:
        """Return whether all current members are alive and can reach each other.

        Also return True if this node has no membership.
        """
        if self._view is None:
            return True
        if len(self._remaining_members(now)) < len(self._view.members):
            return False
        if now < self._settled_at:
            return True
        return is_clique([self._myself(), *self._candidates(now, self._view.members)])

    def _remaining_members(self, now: Milliseconds) -> frozenset[Member]:
        """Return the members whose heartbeats show that they are still in the same membership as this node."""
        if self._view is None:
            return frozenset((self._me,))
        view = view_id(self._view)
        return frozenset(
            each for each in self._view.members if each == self._me or self._is_still_member(each, view, now)
        )

    def _is_still_member(self, member: Member, view: ViewId, now: Milliseconds) -> bool:
        heartbeat = self._detector.heard.get(member.name)
        if heartbeat is None or heartbeat.sender != member or heartbeat.is_goodbye:
            return False
        if now >= self._settled_at and self._me not in self._detector.reachable_set(member.name):
            return False
        if heartbeat.view == view:
            return True
        # The member has either not installed the view yet or already left it. `installed` shows which.
        return heartbeat.installed < view.number and now < self._confirmed_by

    def _watch_bound(self, intact: bool, known_at: Milliseconds) -> list[MembershipEffect]:
        """Start the countdown after which this node must give up a membership whose nodes can no longer all reach each
        other.

        Cancel the countdown if `intact` is true. Peers rely on this deadline, so it is counted from `known_at`, when
        the news of the failure arrived, rather than from when the news was processed.
        """
        if intact and self._bound_at is not None:
            self._bound_at = None
            return [CancelTimer(BOUND_TIMER)]
        if not intact and self._bound_at is None:
            self._bound_at = Milliseconds(known_at + self._timing.deadtime_ms)
            return [SetTimer(BOUND_TIMER, self._bound_at)]
        return []

    def _desired_view(self, intact: bool, now: Milliseconds) -> tuple[Candidate, ...] | None:
        """Return the nodes that should form the next membership, or None if no change is due.

        They are sorted in the order in which they take turns to propose it. Taking only some of another partition's
        nodes is a last resort, used after a delay. When a network heals, nodes become reachable one at a time, so the
        rest usually follow soon.
        """
        if self._view is None and (self._closed or not self._ready):
            return None
        if intact and not self._may_find_more():
            return None
        keep = self._remaining_members(now)
        candidates = self._candidates(now, self._view.members if self._view is not None and self._closed else None)
        for tear in (False, True):
            clique = choose(self._myself(), candidates, keep, tear)
            self._tears = tear
            if self._view is None:
                if self._may_form(clique):
                    return clique
            elif not intact or (len(clique) > len(self._view.members) and keep <= {one.member for one in clique}):
                return clique
        return None

    def _may_find_more(self) -> bool:
        """Return whether enough peers are reachable to form this node's first membership, or to enlarge the current
        one.
        """
        heard = self._detector.heard
        if self._view is not None:
            return len(heard) >= len(self._view.members)
        if len(heard) + 1 >= len(self._expected) or self._initdead_passed or self._installed:
            return True
        return any(heartbeat.view is not None for heartbeat in heard.values())

    def _may_form(self, clique: tuple[Candidate, ...]) -> bool:
        """Return whether this newly started node may form its first membership with the nodes in `clique`.

        It may if all expected nodes are present, if one of the nodes is already a cluster member, or if `initdead` has
        expired.
        """
        if self._initdead_passed or self._installed or any(one.view is not None for one in clique):
            return True
        names = {one.member.name for one in clique}
        return bool(self._expected) and all(name in names for name in self._expected)

    def _myself(self) -> Candidate:
        view = self._view
        return Candidate(
            member=self._me,
            view=None if view is None else view_id(view),
            view_size=0 if view is None else len(view.members),
            hears=frozenset(self._detector.hears),
            late=False,
        )

    def _candidates(self, now: Milliseconds, among: tuple[Member, ...] | None = None) -> list[Candidate]:
        allowed = None if among is None else frozenset(among)
        return [
            Candidate(
                member=heartbeat.sender,
                view=heartbeat.view,
                view_size=heartbeat.view_size,
                hears=self._detector.reachable_set(name),
                late=self._detector.is_late(name, now),
            )
            for name, heartbeat in sorted(self._detector.heard.items())
            if not heartbeat.is_goodbye
            and (heartbeat.ready or heartbeat.view is not None)
            and (allowed is None or heartbeat.sender in allowed)
        ]

    def _propose_when_due(self, wish: tuple[Candidate, ...], now: Milliseconds) -> list[MembershipEffect]:
        """Propose the nodes in `wish` as the new membership once it is this node's turn.

        Do nothing if the same proposal is already being voted on.
        """
        by_name = sorted(wish, key=lambda one: one.member)
        members = tuple(one.member for one in by_name)
        signature = members, tuple(0 if one.view is None else one.view.number for one in by_name)
        own = self._agreement.own_ballot
        withdrawal: list[MembershipEffect] = []
        if own is not None:
            if (own.view.members, own.origins) == signature:
                return []
            withdrawal = self._perform(self._agreement.forget_ballot(), now)
        if signature != self._wanted:
            self._wanted = signature
            self._rank = next(place for place, one in enumerate(wish) if one.member == self._me)
            patience_ms = self._timing.deadtime_ms if self._tears else 0
            self._try_at = Milliseconds(now + patience_ms + self._rank * self._timing.takeover_ms)
        at = max(self._try_at, self._held_until(now))
        if now < at:
            return [*withdrawal, SetTimer(TRY_TIMER, Milliseconds(at))]
        return [*withdrawal, *self._perform(self._agreement.propose(*signature, now), now)]

    def _held_until(self, now: Milliseconds) -> int:
        """Return the time until which this node must wait for the outcome of another node's proposal."""
        ballot = self._agreement.ballot
        if ballot is None or ballot.view.coordinator == self._me.name or not self._hears_coordinator(ballot.view):
            return now
        return ballot.until

    def _hears_coordinator(self, view: View) -> bool:
        heartbeat = self._detector.heard.get(view.coordinator)
        return heartbeat is not None and heartbeat.sender in view.members

    def _stop_wanting(self, now: Milliseconds) -> list[MembershipEffect]:
        self._wanted = None
        return self._perform(self._agreement.forget_ballot(), now) if self._agreement.own_ballot is not None else []

    # others' proposals

    def _proposed(self, propose: Propose, now: Milliseconds) -> list[MembershipEffect]:
        if (propose.asks and self._me.name not in propose.asks) or not self._is_well_formed(propose):
            return []
        if self._agreement.has_voted_for(propose):
            return self._perform(self._agreement.vote_again(), now)
        reason = self._rejection_reason(propose, now)
        if reason is not None:
            self._agreement.see_number(propose.view.number)
            return [self._agreement.refusal(propose, reason)]
        return self._perform(self._agreement.vote(propose, now), now)

    def _is_well_formed(self, propose: Propose) -> bool:
        view = propose.view
        return (
            view.coordinator == propose.sender.name
            and propose.sender in view.members
            and self._me in view.members
            and len(propose.origins) == len(view.members)
            and list(view.members) == sorted(view.members)
            and len(set(view.names)) == len(view.members)
        )

    def _rejection_reason(self, propose: Propose, now: Milliseconds) -> RefusalReason | None:
        """Return the reason to reject a proposed membership, or None to vote for it.

        A proposal from a current member is acceptable even if it drops a node that still seems alive here, so that
        failover need not wait until every node has noticed the failure. A proposal from a non-member may replace a
        healthy membership only with a larger one.
        """
        view = propose.view
        if not self._agreement.may_vote(view.number) or view.number <= self._installed:
            return "number"
        if self._closed and not set(view.members) <= set(self._view.members if self._view is not None else ()):
            return "unwilling"
        if self._view is None and not self._ready:
            return "unwilling"
        if self._is_busy(view, now):
            return "busy"
        if not all(member == self._me or self._is_here(member) for member in view.members):
            return "unheard"
        if propose.origins[view.members.index(self._me)] != (0 if self._view is None else self._view.number):
            return "origin"
        return "worse" if self._is_worse(propose, now) else None

    def _is_busy(self, view: View, now: Milliseconds) -> bool:
        """Return whether a new membership proposal, `view`, must give way to the one that is already being voted on.

        The proposal with more members wins. In a tie, the proposer whose name sorts first wins. All nodes use this
        order, so one proposer succeeds. However, a new proposal never displaces another node's proposal if it omits any
        of that proposal's members.
        """
        ballot = self._agreement.ballot
        if ballot is None or now >= ballot.until or ballot.view.coordinator == view.coordinator:
            return False
        open_view = ballot.view
        if open_view.coordinator != self._me.name and not self._hears_coordinator(open_view):
            return False
        if open_view.coordinator != self._me.name and not frozenset(open_view.members) <= frozenset(view.members):
            return True
        return (-len(open_view.members), open_view.coordinator) < (-len(view.members), view.coordinator)

    def _is_here(self, member: Member) -> bool:
        heartbeat = self._detector.heard.get(member.name)
        return heartbeat is not None and heartbeat.sender == member and not heartbeat.is_goodbye

    def _is_worse(self, propose: Propose, now: Milliseconds) -> bool:
        if self._view is None:
            return False
        members = frozenset(propose.view.members)
        fit = self._remaining_members(now)
        if fit <= members:
            return False
        if propose.sender not in self._view.members:
            return len(members) <= len(fit)
        # The coordinator's heartbeat that reports the loss may not have arrived yet, so infer the loss from the
        # proposal.
        candidates = [
            msgspec.structs.replace(one, hears=one.hears & members) if one.member == propose.sender else one
            for one in self._candidates(now)
        ]
        return len(choose(self._myself(), candidates, fit)) > len(members)

    # outcomes

    def _perform(self, effects: list[AgreementEffect], now: Milliseconds) -> list[MembershipEffect]:
        performed: list[MembershipEffect] = []
        for effect in effects:
            match effect:
                case Agreed(view, origins):
                    performed += self._install(view, origins, now)
                case RoundFailed():
                    performed += self._round_failed(effect, now)
                case _:
                    performed.append(effect)
        return performed

    def _install(self, view: View, origins: tuple[int, ...], now: Milliseconds) -> list[MembershipEffect]:
        assert self._me in view.members, "a node must be a member of every membership view that it adopts"
        assert view.number > self._installed, "view numbers only grow"
        before, self._view = self._view, view
        self._installed = view.number
        withdrawal = self._perform(self._agreement.forget_ballot(), now)
        self._wanted = None
        self._missed = ()
        self._settled_at = Milliseconds(now + self._timing.settle_ms)
        self._confirmed_by = Milliseconds(now + self._timing.deadtime_ms)
        self._grows_at = Milliseconds(now + self._timing.growth_ms(len(view.members) - 1))
        installed = compare_views(self._me, before, view, origins, self._detector, now)
        effects: list[MembershipEffect] = [*withdrawal, installed, note_installed(installed)]
        if len(view.members) > 1:
            effects += [SetTimer(SETTLE_TIMER, self._settled_at), SetTimer(CONFIRM_TIMER, self._confirmed_by)]
        if self._bound_at is not None:
            self._bound_at = None
            effects.append(CancelTimer(BOUND_TIMER))
        return [*effects, *self._evaluate(now)]

    def _round_failed(self, failed: RoundFailed, now: Milliseconds) -> list[MembershipEffect]:
        resend = self._timing.resend_ms
        delay_ms = 2 * (1 + self._rank) * resend
        if failed.reason == "number":
            delay_ms = self._rank * resend
        elif failed.reason == "busy":
            delay_ms = (1 + self._rank) * resend
        elif failed.reason == "worse" and (self._view is None or failed.by not in self._view.names):
            delay_ms = self._timing.deadtime_ms  # a node in another stable view will keep rejecting this
        self._try_at = Milliseconds(now + delay_ms)
        effects: list[MembershipEffect] = [_note_failed(failed)]
        return [*effects, *self._suspect_silent(failed.missing, now), *self._evaluate(now)]

    def _suspect_silent(self, missing: tuple[str, ...], now: Milliseconds) -> list[MembershipEffect]:
        """Treat a node as lost if it has failed to answer two membership proposals, even though it still sends
        heartbeats.

        Such a node would block every membership change. One missed answer is tolerated, because it may be due to a slow
        disk. Current members are exempt while they can all reach each other, because the proposal then only adds a node
        and is not urgent.
        """
        if not missing:
            return []
        again = [name for name in missing if name in self._missed]
        self._missed = missing
        safe = self._view.names if self._view is not None and self._is_intact(now) else ()
        effects: list[MembershipEffect] = []
        for name in again:
            heartbeat = self._detector.heard.get(name)
            if heartbeat is not None and name not in safe:
                effects += self._detector.suspect(
                    heartbeat.sender, "the node does not respond to membership proposals", now
                )
        return effects

    def _drop(self, reason: str, now: Milliseconds) -> list[MembershipEffect]:
        self._view = None
        self._bound_at = None
        self._wanted = None
        return [
            *self._perform(self._agreement.forget_ballot(), now),
            Dropped(reason),
            Note("warning", "view.lost", f"This node has lost its cluster membership: {reason}", {"reason": reason}),
        ]


def _note_failed(failed: RoundFailed) -> Note:
    if failed.reason is not None:
        why = f"{failed.by} rejected it (reason code: {failed.reason})"
    elif failed.missing:
        why = f"no reply from {', '.join(failed.missing)}"
    else:
        why = "this node has not yet saved its own vote for the proposed membership to disk"
    text = f"The proposed membership {failed.view.number} ({', '.join(failed.view.names)}) was not agreed: {why}"
    return Note("info", "view.round_failed", text, {"view": failed.view.number})
