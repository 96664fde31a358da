"""The member's side of the join protocol: accepts a DC, reports the node's state and admits its action requests."""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from msgspec.structs import replace

from cib.replication.version_history import HistoryPoint
from crmd.member.attribute_changes import AttributeChanges
from crmd.member.dc_acceptance import AcceptedDc, OfferVerdict
from crmd.member.local_executor import LocalExecutor
from crmd.member.private_attributes import PrivateAttributes
from crmd.member.remote_connections import Connections
from crmd.outbox import Outbox
from crmd.peer_messages import (
    ABILITIES,
    NO_FENCING,
    NO_TERM,
    CancelOrder,
    DcStatus,
    FencingHere,
    ForgetOrder,
    JoinAck,
    JoinConfirm,
    JoinRequest,
    LeaveOrder,
    Offer,
    Order,
    OrderDone,
    PrivateChanged,
    Refuse,
    Results,
    Term,
)
from crmd.recorded.cib_view import CibView
from crmd.states import RECORDED
from crmd.timers import Timer, TimerOwner
from heartbeat.messages import Deaf, Member
from ipc.node_options import StartState
from ipc.time_units import Milliseconds
from lrmd.messages import OrderStamp, ResourceTable

OFFER_TIMER = Timer(TimerOwner.MEMBER, "offer")
SILENCE_TIMER = Timer(TimerOwner.MEMBER, "silence")
_RECORDED = tuple(state.value for state in RECORDED)

CLOCKS_APART_S = 5
"""The clock difference between a node and the DC above which a warning is logged."""
CLOCK_SAMPLES = 3
"""The number of consecutive DC status messages that must agree before the clock warning changes."""


class LetGo(msgspec.Struct, frozen=True, tag=True):
    """Signals that the DC has allowed this node to shut down.

    `key` identifies the DC's shutdown action, which the node confirms when it leaves.
    """

    dc: str
    key: str
    leave_running: bool
    """Whether all members have joined, and so receive the left-running mark."""


class Follower:
    """Joins the elected DC and carries out the DC's action requests on this node.

    Requests are accepted only after the join is complete. They must come from the DC that this node joined, and belong
    to the same election.
    """

    def __init__(
        self,
        outbox: Outbox[LetGo],
        me: str,
        incarnation: int,
        node: LocalExecutor,
        connections: Connections,
        cib: CibView,
        attribute_changes: AttributeChanges,
        beat_ms: int,
        silence_ms: Callable[[], int],
    ) -> None:
        self._me = me
        self._incarnation = incarnation
        self._node = node
        self._connections = connections
        self._cib = cib
        self._outbox = outbox
        self._beat_ms = beat_ms
        self._silence_ms = silence_ms
        self._accepted_dc = AcceptedDc()
        self._dc_incarnation = 0
        self._reported_fencing = NO_FENCING
        """The fencer status that was last sent to the DC."""
        self._pending: Offer | None = None
        """The join offer that will be answered when lrmd's resource table arrives."""
        self._acknowledged = False
        self.served = NO_TERM
        """The last term in which this node accepted action requests."""
        self.fencing = NO_FENCING
        """The current status of the local fencer."""
        self.joined_once = False
        """Whether this controller has completed a join since it started."""
        self.recorded: tuple[Member, ...] = ()
        """The members whose state was most recently recorded by a DC that this node followed."""
        self.deaf: tuple[Deaf, ...] = ()
        """The one-way connectivity failures that explain why nodes were lost."""
        self.private = PrivateAttributes()
        self.attribute_changes = attribute_changes
        self.start_state: StartState = ""
        """The start state to report, until it is settled."""
        self.action_limit: int | None = None
        self.met_quorum = False
        """Whether this controller has been part of a quorate partition since it started."""
        self.status: DcStatus | None = None
        """The last status received from the DC."""
        self._dc_heard_at = Milliseconds(0)
        self._clocks_apart = False
        self._seen_otherwise = 0
        self._clock_compared_at = Milliseconds(0)

    @property
    def term(self) -> Term:
        """The term (membership, election round and node) of the DC that this node has accepted, or `NO_TERM` if there
        is none.
        """
        return self._accepted_dc.term

    @property
    def serving(self) -> bool:
        """Whether the join is complete, so that action requests are accepted."""
        return self._accepted_dc.serving

    @property
    def is_recorded(self) -> bool:
        """Whether the DC has reported that all members' states are in the CIB."""
        return self.serving and self.status is not None and self.status.fsa_state in _RECORDED

    def is_new_controller(self, node: str, incarnation: int) -> bool:
        """Return whether `node` is the DC and its controller has restarted since it sent the join offer."""
        return node == self.term.dc and incarnation != self._dc_incarnation

    def judge_offer(self, sender: str, offer: Offer) -> OfferVerdict:
        """Accept or refuse a join offer. An outdated offer is answered with `Refuse`."""
        if offer.term.dc != sender:
            return OfferVerdict.REFUSE
        verdict = self._accepted_dc.offered(offer.term)
        if verdict is OfferVerdict.REFUSE:
            self.refuse(sender, offer.term, "a join offer")
        else:
            self._pending, self._acknowledged = offer, False
            self._dc_incarnation = offer.incarnation
        return verdict

    def refuse(self, sender: str, term: Term, what: str) -> None:
        """Reject a message from an outdated DC.

        The reply identifies the more recently elected DC that this node has accepted.
        """
        newest = self._accepted_dc.newest
        self._outbox.note(
            "warning",
            "order.stale",
            f"rejected {what} from outdated DC {sender} (membership {term.view}, election round "
            f"{term.round}); the latest DC is {newest.dc or 'unknown'} (membership {newest.view}, "
            f"election round {newest.round})",
            dc=sender,
        )
        self._outbox.send(sender, Refuse(term, newest))

    def accept_oneself(self, term: Term) -> bool:
        """Accept this node as DC. Return False if a DC from this or a later election round was already accepted."""
        if self._accepted_dc.offered(term) is not OfferVerdict.ACCEPT:
            return False
        self._dc_incarnation = self._incarnation
        return True

    def forget_dc(self) -> None:
        """Stop following the current DC and cancel any join in progress."""
        self._accepted_dc.forget()
        self._pending, self._acknowledged, self.status = None, False, None
        self._outbox.cancel(OFFER_TIMER, SILENCE_TIMER)

    # joining

    def answer_offer(self, stopping: bool, now: Milliseconds) -> None:
        """Answer a join offer. If the DC does not already have this node's state, first request it from lrmd."""
        offer = self._pending
        assert offer is not None
        self._outbox.cancel(OFFER_TIMER)
        self.restart_silence_timer(now)
        if offer.previous != NO_TERM and offer.previous == self.served:
            self._pending = None
            self._outbox.send(offer.term.dc, self.request(offer.term, None, stopping))
        else:
            self._node.greet()

    def on_resource_table(self, table: ResourceTable, stopping: bool) -> None:
        """Send the join request to the DC, now that lrmd has reported the state of the local resources."""
        offer, self._pending = self._pending, None
        if offer is not None:
            self._node.replaced = False
            self._outbox.send(offer.term.dc, self.request(offer.term, table, stopping))

    def wait_for_table(self, term: Term) -> None:
        """Ask lrmd for the state of the local resources, which this node needs to complete its own join as DC."""
        self._pending = Offer(term, self._incarnation, NO_TERM)
        self._node.greet()

    def join_again(self) -> None:
        """Prepare a full rejoin after lrmd restarted. Action requests are rejected until it completes."""
        self._pending = Offer(self.term, self._dc_incarnation, NO_TERM)
        self._acknowledged = False
        self._accepted_dc.serving = False

    def request(self, term: Term, table: ResourceTable | None, stopping: bool) -> JoinRequest:
        """Build the join request that reports this node's state to the DC."""
        # Until this node has been recorded, the CIB holds the attributes of its previous incarnation.
        attributes = tuple(self._cib.transient(self._me).items()) if self.recorded else None
        self._reported_fencing = self.fencing
        if table is not None:
            table = replace(table, resources=(*table.resources, *self._connections.histories.states()))
        return JoinRequest(
            term,
            self._incarnation,
            self._point(),
            table,
            self._node.recorder.unrecorded(),
            (*self._node.open_orders.in_flight(), *self._connections.in_flight()),
            attributes,
            stopping,
            not self.joined_once,
            self.met_quorum and not self._is_held(),
            ABILITIES,
            self.fencing,
            self.served,
            self.private.sets,
            self.recorded,
            self.deaf,
            self._connections.names(),
            self.start_state,
            self.action_limit,
            self._cib.commit_mark(),
            () if table is None else self.attribute_changes.latest,
            self.attribute_changes.first_generation(),
        )

    def _is_held(self) -> bool:
        """Return whether the last DC barred this node from running resources because the node was about to be fenced.

        If so, the node must not claim in its next join request that it comes from a quorate partition.
        """
        row = self._cib.node_row(self._me)
        return row is not None and row.held

    def _point(self) -> HistoryPoint:
        return self._cib.point()

    def acknowledged(self, ack: JoinAck) -> bool:
        """Handle the DC's join acknowledgement, and return whether to start replicating the CIB from that DC.

        The acknowledgement is ignored if the same DC has since sent a new join offer that this node has not answered
        yet. The DC will send another acknowledgement for the new join.
        """
        if ack.term != self.term or self._pending is not None:
            return False
        self._acknowledged = True
        self.private.merge(ack.private or ())
        self.attribute_changes.reset(ack.attribute_changes)
        return True

    def private_changed(self, message: PrivateChanged) -> None:
        """Apply an update of private node attributes that a DC has sent.

        The update is accepted if it comes from this node's DC, or if this node currently has no DC. In the second case,
        this node reports the new values when it joins the next DC.
        """
        if self.term in (message.term, NO_TERM):
            self.private.merge(message.sets)
            self.attribute_changes.merge(message.attribute_changes)

    def in_step(self, view: int, round_: int) -> bool:
        """Handle the notification that the local CIB is in sync with a DC's CIB, and return whether this node's join is
        now complete.

        `view` and `round_` are the membership number and election round of that DC. They must match those of the DC
        that acknowledged the join.
        """
        if not self._acknowledged or (view, round_) != (self.term.view, self.term.round):
            return False
        self._acknowledged = False
        return True

    def serve(self, *, quorate: bool) -> None:
        """Complete the join: start accepting action requests and confirm that to the DC."""
        self.serve_oneself(quorate=quorate)
        self._outbox.send(self.term.dc, JoinConfirm(self.term))

    def serve_oneself(self, *, quorate: bool) -> None:
        """Complete the join on the DC's own node: start accepting action requests, without sending a confirmation."""
        self._accepted_dc.serving = True
        self.served = self.term
        self.joined_once = True
        self.quorum_changed(quorate=quorate)

    def quorum_changed(self, *, quorate: bool) -> None:
        """Record that this node has been part of a quorate partition, if it now has quorum and has joined a DC."""
        self.met_quorum = self.met_quorum or (quorate and self.serving)

    def report_fencer_status(self, known: FencingHere) -> None:
        """Send the local fencer's status to the DC if it has changed."""
        self.fencing = known
        if self.serving and self.fencing != self._reported_fencing:
            self._reported_fencing = self.fencing
            self._outbox.send(self.term.dc, Results((), self.fencing))

    # DC liveness

    def restart_silence_timer(self, now: Milliseconds) -> None:
        """Restart the timer that detects when the DC has stopped sending messages."""
        if self.term.dc and self.term.dc != self._me:
            self._outbox.timer(SILENCE_TIMER, now + self._silence_ms())

    def record_activity(self, sender: str, now: Milliseconds) -> None:
        """Record that the DC is alive, if `sender` is the DC.

        Every message counts, because the DC's periodic status message can be delayed behind other messages.
        """
        if sender == self.term.dc:
            self._dc_heard_at = now

    def is_dc_silent(self, now: Milliseconds) -> bool:
        """Return True if the DC has sent no message for too long.

        Call this when `SILENCE_TIMER` expires. If a message did arrive, restart the timer and return False.
        """
        if now >= self._dc_heard_at + self._silence_ms() - self._beat_ms:
            return True
        self.restart_silence_timer(self._dc_heard_at)
        return False

    def dc_status(self, sender: str, status: DcStatus, now: Milliseconds) -> bool:
        """Store a DC's status message. Return False if it is not from the accepted DC."""
        if status.term != self.term or sender != self.term.dc:
            return False
        self.status = status
        self.restart_silence_timer(now)
        if status.wall:
            self._compare_clocks(self._cib.wall - status.wall, now)
        return True

    def _compare_clocks(self, ahead_s: int, now: Milliseconds) -> None:
        """Log a warning if this node's clock differs too much from the DC's.

        The DC would then miscalculate the age of resource failures that this node has timestamped.
        """
        apart = abs(ahead_s) > CLOCKS_APART_S
        is_queued, self._clock_compared_at = now - self._clock_compared_at < self._beat_ms // 2, now
        if is_queued:
            self._seen_otherwise = 0  # Messages that arrive together were delayed, and their times are outdated.
        self._seen_otherwise = self._seen_otherwise + 1 if apart != self._clocks_apart else 0
        if self._seen_otherwise < CLOCK_SAMPLES:
            return
        self._clocks_apart, self._seen_otherwise = apart, 0
        dc = self.term.dc
        if apart:
            text = (
                f"this node's clock is {abs(ahead_s)} s {'ahead of' if ahead_s > 0 else 'behind'} that "
                f"of the DC {dc}, so failure-timeout and date rules are off by that amount; synchronise "
                "the clocks with NTP"
            )
            self._outbox.note("warning", "clock.apart", text, ahead_s=ahead_s)
        else:
            self._outbox.note("notice", "clock.agrees", f"this node's clock is in sync with the DC {dc} again")

    # Action requests

    def handle_request(
        self, sender: str, order: Order | CancelOrder | ForgetOrder | LeaveOrder, now: Milliseconds
    ) -> None:
        """Execute an action request from the accepted DC, or reject it."""
        term = _term_of(order.stamp)
        if sender == term.dc and term == self.term and not self.serving:
            key = order.operation.transition_key if isinstance(order, Order) else order.key
            self._outbox.send(sender, OrderDone(key, "refused", "this node is joining"))
        elif sender != term.dc or not self._accepted_dc.obeys(term):
            self.refuse(sender, term, f"{type(order).__name__}")
        elif isinstance(order, LeaveOrder):
            self._outbox.put(LetGo(sender, order.key, order.leave_running))
        elif self._connections.handles(order):
            self._connections.handle_request(order, now)
        else:
            self._node.handle_request(order)


def _term_of(stamp: OrderStamp) -> Term:
    return Term(stamp.view, stamp.round, stamp.dc)
