"""Serialises changes to private node attributes on the DC, and sends each to all members before replying.

An agent finishes only after the reply, and dependent actions are requested later over the same ordered streams. A
member therefore has the value before it runs such an action, although the DC never waits for a member that may be dead.
A joining member receives all values with its join acknowledgement.

While any member lacks support for private attributes, they are stored in the CIB with a marker. They move in either
direction when node states are recorded, and are always copied to the new location before being removed from the old
one.
"""

from __future__ import annotations

from collections import deque

from cib.editing.merge import incremented
from cib.requests import Request
from cib.typed_views.change_events import AttributeChanged, Change
from cib.typed_views.transient_node_attributes import may_affect_scheduling
from crmd.dc.join import Join, JoinPhase
from crmd.dc.outbox import DcOutbox, PrivateWritten
from crmd.member.private_attributes import PrivateAttributes, limit_error
from crmd.messages import Done, Failed, UpdateAttribute
from crmd.outbox import SendToMembers
from crmd.peer_messages import PRIVATE_ATTRIBUTES, ForwardAnswer, PrivateChanged, PrivateSet, Term
from crmd.recorded.cib_view import CibView
from crmd.recorded.remote_node_states import state_of
from ipc import exit_codes


class PrivateChanges:
    """Applies private attribute changes in order. No change is applied while an earlier CIB write is pending."""

    def __init__(self, outbox: DcOutbox, term: Term, cib: CibView, join: Join, kept: PrivateAttributes) -> None:
        self._outbox = outbox
        self._term = term
        self._cib = cib
        self._join = join
        self._kept = kept
        self._in_cib: bool | None = None
        """Whether private attributes are stored in the CIB, or None until the members have been recorded."""
        self._waiting: deque[tuple[str, int, UpdateAttribute]] = deque()
        self._writes = 0
        self._generations: dict[str, int] = {}
        """The generation to which each remote node's attributes belong, as far as is known in this term."""

    # members

    def gather(self) -> tuple[PrivateSet, ...]:
        """Merge the private node attributes that joining members reported, keeping the newest for each node.

        Return the private attributes of all nodes, to be sent in the join acknowledgement.
        """
        joining = (entry.request for entry in self._join.members if entry.phase is JoinPhase.REQUESTED)
        self._broadcast(
            self._kept.merge(each for request in joining if request is not None for each in request.private)
        )
        return self._kept.sets

    def recorded(self) -> None:
        """Move the private node attributes into or out of the CIB, as the current members require. This is called after
        nodes have joined.

        Private attributes are normally replicated outside the CIB. Older releases cannot do that, so the attributes are
        stored in the CIB while any member runs such a release. A member whose controller does not respond is ignored,
        because its tools cannot read attributes anyway.
        """
        requests = [entry.request for entry in self._join.members if entry.request is not None]
        self._in_cib = any(PRIVATE_ATTRIBUTES not in request.knows for request in requests)
        if self._in_cib:
            self._move_into_cib()
        else:
            self._move_out_of_cib()
        self._process_queue()

    def clear_stale_remote_nodes(self) -> None:
        """Clear the private attributes of remote nodes that the CIB shows as down or restarted."""
        for node in (node for node in self._kept.nodes if self._cib.is_remote(node)):
            state = state_of(self._cib, node)
            is_over = not state.in_ccm or self._generations.get(node, state.life) != state.life
            self._generations[node] = state.life
            if is_over and not state.in_maintenance:
                self._broadcast((self._kept.put(node, {}, self._term),))

    def _move_into_cib(self) -> None:
        requests: list[Request] = []
        for node in self._cib.node_rows():
            if self._join.find(node) is None:
                requests += self._cib.delete_transient(node, self._cib.private(node))
            else:
                requests += self._cib.set_private(node, self._kept.values_for(node))
        if requests or self._kept.nodes:
            self._write(PrivateWritten(), requests)

    def _move_out_of_cib(self) -> None:
        requests: list[Request] = []
        for node in self._cib.node_rows():
            values = self._cib.private(node)
            if values and self._join.find(node) is not None:
                self._broadcast((self._kept.put(node, self._kept.values_for(node) | values, self._term),))
            requests += self._cib.delete_transient(node, values)
        if requests:
            self._write(PrivateWritten(), requests)

    def _broadcast(self, sets: tuple[PrivateSet, ...]) -> None:
        able = tuple(
            entry.member.name
            for entry in self._join.members
            if entry.member.name != self._term.dc and entry.request and PRIVATE_ATTRIBUTES in entry.request.knows
        )
        if sets and able:
            self._outbox.put(SendToMembers(able, PrivateChanged(self._term, sets)))

    # changes

    def submit(self, origin: str, number: int, request: UpdateAttribute) -> None:
        """Queue a private attribute change that a member forwarded to the DC.

        A newly elected DC holds the queue until the members have joined it. Nodes that join later do not delay the
        queue.
        """
        self._waiting.append((origin, number, request))
        self._process_queue()

    def _process_queue(self) -> None:
        while self._waiting and self._in_cib is not None and not self._writes:
            origin, number, request = self._waiting.popleft()
            if reply := self._change(origin, number, request):
                self._outbox.send(origin, ForwardAnswer(number, reply))

    def _change(self, origin: str, number: int, request: UpdateAttribute) -> Done | Failed | None:
        """Apply an attribute change and return the reply, or None if the reply must wait for a CIB write."""
        node, name, value = request.node, request.name, request.value
        if self._cib.is_remote(node):
            self.clear_stale_remote_nodes()
            self._generations[node] = state_of(self._cib, node).life
        values = self._cib.private(node) if self._in_cib else self._kept.values_for(node)
        if value is not None:
            value = incremented("value", values.get(name, "0"), value)
        if value == values.get(name) or self._kept.has_counted(node, (origin, number)):
            return Done(0, changed=False)
        if why := limit_error(node, values, name, value):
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
        self._broadcast((self._kept.put(node, values, self._term, *counted),))
        return Done(0)

    # in the CIB

    def _write(self, purpose: PrivateWritten, requests: list[Request]) -> None:
        self._writes += 1
        self._outbox.write(purpose, requests)

    def written(self, purpose: PrivateWritten, reason: str) -> None:
        """Handle the result of a CIB write of private attributes, then process the next queued change.

        If the write failed, `reason` is the error message.
        """
        self._writes -= 1
        if not reason and self._in_cib:
            moved = [self._kept.put(node, {}, self._term) for node in self._kept.nodes]
            if purpose.counted_on:
                moved.append(self._kept.put(purpose.counted_on, {}, self._term, (purpose.origin, purpose.number)))
            self._broadcast(tuple(moved))
        if purpose.origin:
            reply = Failed(0, exit_codes.ERROR, reason) if reason else Done(0)
            self._outbox.send(purpose.origin, ForwardAnswer(purpose.number, reply))
        self._process_queue()

    def others_changed(self, changes: list[Change]) -> list[Change]:
        """Return `changes` without the changes to private node attributes, which must not abort a transition. `changes`
        lists CIB changes that the DC did not make itself.

        Older releases do not mark attributes as private. While any member runs such a release, every attribute that
        cannot affect scheduling is treated as private.
        """
        public = [change for change in changes if not self._is_private(change)]
        if self._in_cib is False and len(public) < len(changes):
            # The write was originally sent to an earlier DC.
            self._move_out_of_cib()
        return public

    def _is_private(self, change: Change) -> bool:
        if not isinstance(change, AttributeChanged):
            return False
        if change.value is not None and change.name in self._cib.private(change.node):
            return True
        return bool(self._in_cib) and not may_affect_scheduling(self._cib.document, change.name)
