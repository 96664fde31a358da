"""The DC puts all changes of private attributes into one order, and tells each to every member before it answers.

An agent's result follows the answer, and whatever waits for that result is ordered after it, over the same streams. So
a member has the value before it begins such an operation, and nobody waits for a member that may be dead. Who joins
gets all values with its acknowledgement, before any order.

While a member is there that can't keep them, they stand in the CIB, marked, where its tools find them. They are moved,
either way, when the members are recorded: first put into the new place, then taken out of the old one.
"""

from __future__ import annotations

from collections import deque

from cib.editing.merge import incremented
from cib.requests import Request
from cib.typed.changes import AttributeChanged, Change
from cib.typed.transient import may_decide
from crmd.dc.join import Join, JoinPhase
from crmd.dc.outbox import DcOutbox, PrivateWritten
from crmd.member.private_attributes import PrivateAttributes, excess
from crmd.messages import Done, Failed, UpdateAttribute
from crmd.outbox import Say
from crmd.peer_messages import PRIVATE_ATTRIBUTES, ForwardAnswer, PrivateChanged, PrivateSet, Term
from crmd.recorded.cib_view import CibView
from crmd.recorded.remote_states import state_of
from ipc import exit_codes


class PrivateChanges:
    """Owns the changes that wait in one term. Invariant: none is made while a write of an earlier one is open."""

    def __init__(self, outbox: DcOutbox, term: Term, cib: CibView, join: Join, kept: PrivateAttributes) -> None:
        self._outbox = outbox
        self._term = term
        self._cib = cib
        self._join = join
        self._kept = kept
        self._in_cib: bool | None = None
        """Where they are; None before the members are recorded."""
        self._waiting: deque[tuple[str, int, UpdateAttribute]] = deque()
        self._writes = 0
        self._lives: dict[str, int] = {}
        """Of remote nodes: that in which each got its attributes, as far as this term knows."""

    # members

    def gather(self) -> tuple[PrivateSet, ...]:
        """Take the newest of what those who join have; returns all that they are to get."""
        joining = (entry.request for entry in self._join.members if entry.phase is JoinPhase.REQUESTED)
        self._tell(self._kept.take(each for request in joining if request is not None for each in request.private))
        return self._kept.sets

    def recorded(self) -> None:
        """The CIB has what the members told: let the attributes be where all of them can read them.

        A member whose controller has not answered is no reason for the CIB: its tools read nothing.
        """
        requests = [entry.request for entry in self._join.members if entry.request is not None]
        self._in_cib = any(PRIVATE_ATTRIBUTES not in request.knows for request in requests)
        if self._in_cib:
            self._move_into_cib()
        else:
            self._move_out_of_cib()
        self._go_on()

    def end_with_machines(self) -> None:
        """No view tells when a remote node has gone or begun anew: the CIB does."""
        for node in (node for node in self._kept.nodes if self._cib.is_remote(node)):
            state = state_of(self._cib, node)
            is_over = not state.in_ccm or self._lives.get(node, state.life) != state.life
            self._lives[node] = state.life
            if is_over and not state.in_maintenance:
                self._tell((self._kept.put(node, {}, self._term),))

    def _move_into_cib(self) -> None:
        requests: list[Request] = []
        for node in self._cib.node_rows():
            if self._join.find(node) is None:
                requests += self._cib.delete_transient(node, self._cib.private(node))
            else:
                requests += self._cib.set_private(node, self._kept.of(node))
        if requests or self._kept.nodes:
            self._write(PrivateWritten(), requests)

    def _move_out_of_cib(self) -> None:
        requests: list[Request] = []
        for node in self._cib.node_rows():
            values = self._cib.private(node)
            if values and self._join.find(node) is not None:
                self._tell((self._kept.put(node, self._kept.of(node) | values, self._term),))
            requests += self._cib.delete_transient(node, values)
        if requests:
            self._write(PrivateWritten(), requests)

    def _tell(self, sets: tuple[PrivateSet, ...]) -> None:
        able = tuple(
            entry.member.name
            for entry in self._join.members
            if entry.member.name != self._term.dc and entry.request and PRIVATE_ATTRIBUTES in entry.request.knows
        )
        if sets and able:
            self._outbox.put(Say(able, PrivateChanged(self._term, sets)))

    # changes

    def asked(self, origin: str, number: int, request: UpdateAttribute) -> None:
        """A member passes a change on. It does not wait for members that join later in the term."""
        self._waiting.append((origin, number, request))
        self._go_on()

    def _go_on(self) -> None:
        while self._waiting and self._in_cib is not None and not self._writes:
            origin, number, request = self._waiting.popleft()
            if reply := self._change(origin, number, request):
                self._outbox.say(origin, ForwardAnswer(number, reply))

    def _change(self, origin: str, number: int, request: UpdateAttribute) -> Done | Failed | None:
        """None: it is answered when it is written."""
        node, name, value = request.node, request.name, request.value
        if self._cib.is_remote(node):
            self.end_with_machines()
            self._lives[node] = state_of(self._cib, node).life
        values = self._cib.private(node) if self._in_cib else self._kept.of(node)
        if value is not None:
            value = incremented("value", values.get(name, "0"), value)
        if value == values.get(name) or self._kept.has_counted(node, (origin, number)):
            return Done(0, changed=False)
        if why := excess(node, values, name, value):
            return Failed(0, exit_codes.DATA_ERROR, why)
        counted = ((origin, number),) if value != request.value else ()
        if self._in_cib:
            requests = self._cib.set_attribute(node, name, value, permanent=False, private=True)
            self._write(PrivateWritten(origin, number, node if counted else ""), requests)
            return None
        if value is None:
            del values[name]
        else:
            values[name] = value
        self._tell((self._kept.put(node, values, self._term, *counted),))
        return Done(0)

    # in the CIB

    def _write(self, purpose: PrivateWritten, requests: list[Request]) -> None:
        self._writes += 1
        self._outbox.write(purpose, requests)

    def written(self, purpose: PrivateWritten, reason: str) -> None:
        """A write ended; `reason`: why it was refused."""
        self._writes -= 1
        if not reason and self._in_cib:
            moved = [self._kept.put(node, {}, self._term) for node in self._kept.nodes]
            if purpose.counted_on:
                moved.append(self._kept.put(purpose.counted_on, {}, self._term, (purpose.origin, purpose.number)))
            self._tell(tuple(moved))
        if purpose.origin:
            reply = Failed(0, exit_codes.ERROR, reason) if reason else Done(0)
            self._outbox.say(purpose.origin, ForwardAnswer(purpose.number, reply))
        self._go_on()

    def others_changed(self, changes: list[Change]) -> list[Change]:
        """Somebody else changed the CIB; returns what of it is not private.

        A member that can't keep private attributes does not say which of its own are. But what no decision depends on
        need not end a transition, whatever it is.
        """
        public = [change for change in changes if not self._is_private(change)]
        if self._in_cib is False and len(public) < len(changes):
            # It was on its way to an earlier DC.
            self._move_out_of_cib()
        return public

    def _is_private(self, change: Change) -> bool:
        if not isinstance(change, AttributeChanged):
            return False
        if change.value is not None and change.name in self._cib.private(change.node):
            return True
        return bool(self._in_cib) and not may_decide(self._cib.document, change.name)
