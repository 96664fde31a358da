"""This node as a member: whose offer it accepts, what it tells that DC, and which orders it takes."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from cib.replication.history import HistoryPoint
from crmd.member.accepted_dc import AcceptedDc, OfferVerdict
from crmd.member.connections import Connections
from crmd.member.local_executor import LocalExecutor
from crmd.member.private_attributes import PrivateAttributes
from crmd.outbox import Outbox
from crmd.peer_messages import (
    ABILITIES,
    FILES,
    NO_FENCING,
    NO_TERM,
    CancelOrder,
    DcStatus,
    FencingHere,
    ForgetOrder,
    JoinConfirm,
    JoinRequest,
    LeaveOrder,
    Offer,
    Order,
    OrderDone,
    PrivateChanged,
    PrivateSet,
    Refuse,
    Results,
    Term,
)
from crmd.recorded.cib_view import CibView
from crmd.states import RECORDED
from crmd.timers import Timer, Whose
from heartbeat.messages import Deaf, Member
from ipc.units import Milliseconds
from lrmd.messages import OrderStamp, ResourceTable

OFFER_TIMER = Timer(Whose.MEMBER, "offer")
SILENCE_TIMER = Timer(Whose.MEMBER, "silence")
_SILENT_BEATS = 4
_RECORDED = tuple(state.value for state in RECORDED)

CLOCKS_APART_S = 5
"""A difference between a node's clock and the DC's that is worth a warning."""
STATUSES_BELIEVED = 3
"""So many of the DC's regular messages in a row have to show it."""


class LetGo(msgspec.Struct, frozen=True, tag=True):
    """Effect: this node may leave; the order with this key is answered when it does."""

    dc: str
    key: str
    leave_running: bool
    """All members know what it means that something is left running."""


class Follower:
    """Owns this node's obedience. Invariant: an order is carried out only while `serving` its DC's very term."""

    def __init__(
        self,
        outbox: Outbox[LetGo],
        me: str,
        incarnation: int,
        node: LocalExecutor,
        connections: Connections,
        cib: CibView,
        beat_ms: int,
    ) -> None:
        self._me = me
        self._incarnation = incarnation
        self._node = node
        self._connections = connections
        self._cib = cib
        self._outbox = outbox
        self._beat_ms = beat_ms
        self._accepted_dc = AcceptedDc()
        self._dc_incarnation = 0
        self._dc_tells_first = False
        self._fencing_told = NO_FENCING
        """What the DC was told last of this node's fencer."""
        self._pending: Offer | None = None
        """The offer whose answer waits for lrmd's table."""
        self._acknowledged = False
        self.served = NO_TERM
        """The last term in which this node took orders."""
        self._served_told_first = NO_TERM
        """The same, if it was a term of a DC that tells first."""
        self.takes_files = False
        """Whether this node's messaging layer can change its files."""
        self.fencing = NO_FENCING
        """What this node's fencer knows."""
        self.joined_once = False
        """Whether this controller was in a running cluster since it started."""
        self.recorded: tuple[Member, ...] = ()
        """The members whose state a DC recorded last, while this node served it."""
        self.deaf: tuple[Deaf, ...] = ()
        """Who did not hear whom, of the nodes that are lost."""
        self.private = PrivateAttributes()
        self.dc_keeps_private = False
        """Whether the DC that this node joined last can keep private attributes."""
        self.dc_knows_remotes = False
        """Whether it knows the messages about remote machines."""
        self.met_quorum = False
        """Whether this controller took part while there was quorum since it started."""
        self.status: DcStatus | None = None
        """What the DC said last."""
        self._dc_heard_at = Milliseconds(0)
        self._clocks_apart = False
        self._seen_otherwise = 0

    @property
    def term(self) -> Term:
        """The accepted DC's term; NO_TERM: nobody's."""
        return self._accepted_dc.term

    @property
    def serving(self) -> bool:
        """Whether orders are taken."""
        return self._accepted_dc.serving

    @property
    def is_recorded(self) -> bool:
        """Whether the DC has said that the CIB has what the members told."""
        return self.serving and self.status is not None and self.status.fsa_state in _RECORDED

    def is_new_controller(self, node: str, incarnation: int) -> bool:
        """Whether the accepted DC's controller is another one than that which made the offer."""
        return node == self.term.dc and incarnation != self._dc_incarnation

    def judge_offer(self, sender: str, offer: Offer) -> OfferVerdict:
        """Judge an offer; a refused one is answered."""
        if offer.term.dc != sender:
            return OfferVerdict.REFUSE
        verdict = self._accepted_dc.offered(offer.term)
        if verdict is OfferVerdict.REFUSE:
            self.refuse(sender, offer.term, "an offer")
        else:
            self._pending, self._acknowledged = offer, False
            self._dc_incarnation, self._dc_tells_first = offer.incarnation, offer.tells_first
        return verdict

    def refuse(self, sender: str, term: Term, what: str) -> None:
        """Tell a DC of the past that it is one."""
        newest = self._accepted_dc.newest
        self._outbox.note(
            "warning",
            "order.stale",
            f"{what} of {sender} (view {term.view}, round {term.round}) is refused: "
            f"{newest.dc or 'nobody'} is DC of view {newest.view}, round {newest.round}",
            dc=sender,
        )
        self._outbox.say(sender, Refuse(term, newest))

    def accept_oneself(self, term: Term) -> bool:
        """This node is DC itself; False if another DC of that round was accepted."""
        if self._accepted_dc.offered(term) is not OfferVerdict.ACCEPT:
            return False
        self._dc_incarnation, self._dc_tells_first = self._incarnation, True
        self.dc_keeps_private = self.dc_knows_remotes = True
        return True

    def forget_dc(self) -> None:
        """Obey nobody."""
        self._accepted_dc.forget()
        self._pending, self._acknowledged, self.status = None, False, None
        self._outbox.cancel(OFFER_TIMER, SILENCE_TIMER)

    # joining

    def answer_offer(self, stopping: bool, now: Milliseconds) -> None:
        """Tell the state, in full after lrmd's table came, or in short where the DC has it."""
        offer = self._pending
        assert offer is not None
        self._outbox.cancel(OFFER_TIMER)
        self.heard_dc(now)
        if offer.previous != NO_TERM and offer.previous == self.served:
            self._pending = None
            self._outbox.say(offer.term.dc, self.request(offer.term, None, stopping))
        else:
            self._node.greet()

    def table_here(self, table: ResourceTable, stopping: bool) -> None:
        """lrmd said what it has: give the answer that waited for it."""
        offer, self._pending = self._pending, None
        if offer is not None:
            self._outbox.say(offer.term.dc, self.request(offer.term, table, stopping))

    def wait_for_table(self, term: Term) -> None:
        """As DC of this term: one's own state is asked of lrmd as well."""
        self._pending = Offer(term, self._incarnation, NO_TERM)
        self._node.greet()

    def join_again(self) -> None:
        """Tell the DC all of this node's state once more, because lrmd was replaced; no orders are taken meanwhile."""
        self._pending = Offer(self.term, self._dc_incarnation, NO_TERM)
        self._acknowledged = False
        self._accepted_dc.serving = False

    def request(self, term: Term, table: ResourceTable | None, stopping: bool) -> JoinRequest:
        """What a DC must know of this node."""
        # Before that the replica has what the others knew of this node's last life.
        attributes = self._cib.transient(self._me) if self.recorded else None
        self._fencing_told = self.fencing
        if table is not None:
            table = replace(table, resources=(*table.resources, *self._connections.histories.states()))
        return JoinRequest(
            term,
            self._incarnation,
            self._point(),
            table,
            self._node.recorder.unrecorded(),
            (*self._node.open_orders.in_flight(), *self._connections.in_flight()),
            None if attributes is None else tuple(attributes.items()),
            stopping,
            not self.joined_once,
            self.met_quorum and not self._is_held(),
            tuple(ability for ability in ABILITIES if ability != FILES or self.takes_files),
            self.fencing,
            self._served_told_first,
            self.private.sets,
            self.recorded,
            self.deaf,
            self._connections.names(),
        )

    def _is_held(self) -> bool:
        """Whether the last DC gave this node nothing because it was to be reset: then it has no part in that quorum."""
        row = self._cib.node_row(self._me)
        return row is not None and row.held

    def _point(self) -> HistoryPoint:
        return self._cib.point()

    def acknowledged(self, term: Term, private: tuple[PrivateSet, ...] | None = None) -> bool:
        """The DC took this node in; the replica is to follow it now. False if it is not this node's DC.

        While another offer of the same DC waits for its answer, this is about an earlier one: the DC will ask for a
        confirmation again when it has that answer, and only the last confirmation counts there.
        """
        if term != self.term or self._pending is not None:
            return False
        self._acknowledged = True
        self.dc_keeps_private = private is not None
        self.private.take(private or ())
        return True

    def private_changed(self, message: PrivateChanged) -> None:
        """A DC changed private attributes. Between two DCs the last one is still believed: the next hears of it."""
        if self.term in (message.term, NO_TERM):
            self.private.take(message.sets)

    def in_step(self, view: int, round_: int) -> bool:
        """The replica has the agreed document; whether that completes the join."""
        if not self._acknowledged or (view, round_) != (self.term.view, self.term.round):
            return False
        self._acknowledged = False
        return True

    def serve(self, *, quorate: bool) -> None:
        """The join is complete; `quorate`: the view has quorum."""
        self.serve_oneself(quorate=quorate)
        self._outbox.say(self.term.dc, JoinConfirm(self.term))

    def serve_oneself(self, *, quorate: bool) -> None:
        """This node is DC and its state is in the CIB."""
        self._accepted_dc.serving = True
        self.served = self.term
        self._served_told_first = self.term if self._dc_tells_first else NO_TERM
        self.joined_once = True
        self.quorum_changed(quorate=quorate)

    def quorum_changed(self, *, quorate: bool) -> None:
        """The view has quorum, or has none; it counts while this node takes part."""
        self.met_quorum = self.met_quorum or (quorate and self.serving)

    def tell_of_fencing(self, known: FencingHere) -> None:
        """Tell the DC what this node's fencer knows, where that changed."""
        self.fencing = known
        if self.serving and self.fencing != self._fencing_told:
            self._fencing_told = self.fencing
            self._outbox.say(self.term.dc, Results((), self.fencing))

    # the DC's signs of life

    def heard_dc(self, now: Milliseconds) -> None:
        """The DC is there."""
        if self.term.dc and self.term.dc != self._me:
            self._outbox.timer(SILENCE_TIMER, now + _SILENT_BEATS * self._beat_ms)

    def heard(self, sender: str, now: Milliseconds) -> None:
        """A member said anything. The DC's regular word may wait behind much else that it has to say."""
        if sender == self.term.dc:
            self._dc_heard_at = now

    def is_dc_silent(self, now: Milliseconds) -> bool:
        """SILENCE_TIMER fired: whether the DC has said nothing else lately either. Otherwise it is set again."""
        if now >= self._dc_heard_at + _SILENT_BEATS * self._beat_ms // 2:
            return True
        self.heard_dc(self._dc_heard_at)
        return False

    def dc_status(self, sender: str, status: DcStatus, now: Milliseconds) -> bool:
        """The DC told its state; False if it is not this node's DC."""
        if status.term != self.term or sender != self.term.dc:
            return False
        self.status = status
        self.heard_dc(now)
        if status.wall:
            self._compare_clocks(self._cib.wall - status.wall)
        return True

    def _compare_clocks(self, ahead_s: int) -> None:
        """A failure's age is the DC's clock minus that of the node where it happened (`last-rc-change`)."""
        apart = abs(ahead_s) > CLOCKS_APART_S
        # One alone may have waited somewhere.
        self._seen_otherwise = self._seen_otherwise + 1 if apart != self._clocks_apart else 0
        if self._seen_otherwise < STATUSES_BELIEVED:
            return
        self._clocks_apart, self._seen_otherwise = apart, 0
        dc = self.term.dc
        if apart:
            text = (
                f"this node's clock is {abs(ahead_s)} s {'ahead of' if ahead_s > 0 else 'behind'} that of the DC {dc}: "
                "failure-timeout and rules with dates count wrongly by as much; let both follow one time server"
            )
            self._outbox.note("warning", "clock.apart", text, ahead_s=ahead_s)
        else:
            self._outbox.note("notice", "clock.agrees", f"this node's clock and that of the DC {dc} agree again")

    # orders

    def order(self, sender: str, order: Order | CancelOrder | ForgetOrder | LeaveOrder, now: Milliseconds) -> None:
        """Carry an order out, if it is one of this node's DC."""
        term = _term_of(order.stamp)
        if sender == term.dc and term == self.term and not self.serving:
            key = order.operation.transition_key if isinstance(order, Order) else order.key
            self._outbox.say(sender, OrderDone(key, "refused", "this node is joining"))
        elif sender != term.dc or not self._accepted_dc.obeys(term):
            self.refuse(sender, term, f"{type(order).__name__}")
        elif isinstance(order, LeaveOrder):
            self._outbox.put(LetGo(sender, order.key, order.leave_running))
        elif self._connections.takes(order):
            self._connections.order(order, now)
        else:
            self._node.order(order)


def _term_of(stamp: OrderStamp) -> Term:
    return Term(stamp.view, stamp.round, stamp.dc)
