"""Serialises changes to private node attributes on the DC, and sends each to all members before replying.

An agent finishes only after the reply, and dependent actions are requested later over the same ordered streams. A
member therefore has the value before it runs such an action, although the DC never waits for a member that may be dead.
A joining member receives all values with its join acknowledgement.
"""

from __future__ import annotations

from collections import deque

from cib.editing.merge import incremented
from crmd.dc.join import Join, JoinPhase
from crmd.dc.outbox import DcOutbox
from crmd.member.attribute_changes import AttributeChanges
from crmd.member.private_attributes import PrivateAttributes, limit_error
from crmd.messages import Done, Failed, UpdateAttribute
from crmd.outbox import SendToMembers
from crmd.peer_messages import AttributeChange, ForwardAnswer, PrivateChanged, PrivateSet, Term
from crmd.recorded.cib_view import CibView
from crmd.recorded.remote_node_states import state_of
from ipc import exit_codes


class PrivateChanges:
    """Applies private attribute changes in order."""

    def __init__(
        self, outbox: DcOutbox, term: Term, cib: CibView, join: Join, kept: PrivateAttributes, changes: AttributeChanges
    ) -> None:
        self._outbox = outbox
        self._term = term
        self._cib = cib
        self._join = join
        self._kept = kept
        self._changes = changes
        self._is_recorded = False
        self._waiting: deque[tuple[str, int, UpdateAttribute]] = deque()
        self._generations: dict[str, int] = {}
        """The generation to which each remote node's attributes belong, as far as is known in this term."""

    # members

    def gather(self) -> tuple[PrivateSet, ...]:
        """Merge the private node attributes that joining members reported, keeping the newest for each node.

        Then apply the changes that those values lack. Return the private attributes of all nodes, to be sent in the
        join acknowledgement.
        """
        joining = (entry.request for entry in self._join.members if entry.phase is JoinPhase.REQUESTED)
        self._broadcast(
            self._kept.merge(each for request in joining if request is not None for each in request.private)
        )
        for node in self._changes.nodes:
            values = self._kept.values_for(node)
            merged = self._changes.applied_to(node, values, is_private=True)
            if merged != values and (node in self._join.reported_members() or self._cib.is_remote(node)):
                self._broadcast((self._kept.put(node, merged, self._term),))
        return self._kept.sets

    def recorded(self) -> None:
        """Begin to apply changes, now that the members' states are in the CIB."""
        self._is_recorded = True
        self._process_queue()

    def clear_stale_remote_nodes(self) -> None:
        """Clear the private attributes of remote nodes that the CIB shows as down or restarted."""
        for node in (node for node in self._kept.nodes if self._cib.is_remote(node)):
            state = state_of(self._cib, node)
            is_over = not state.in_ccm or self._generations.get(node, state.life) != state.life
            self._generations[node] = state.life
            if is_over and not state.in_maintenance:
                self._broadcast((self._kept.put(node, {}, self._term),))

    def _broadcast(self, sets: tuple[PrivateSet, ...], change: AttributeChange | None = None) -> None:
        others = tuple(name for name in self._join.reported_members() if name != self._term.dc)
        if sets and others:
            self._outbox.put(SendToMembers(others, PrivateChanged(self._term, sets, (change,) if change else ())))

    # changes

    def submit(self, origin: str, number: int, request: UpdateAttribute) -> None:
        """Queue a private attribute change that a member forwarded to the DC.

        A newly elected DC holds the queue until the members have joined it. Nodes that join later do not delay the
        queue.
        """
        self._waiting.append((origin, number, request))
        self._process_queue()

    def _process_queue(self) -> None:
        while self._waiting and self._is_recorded:
            origin, number, request = self._waiting.popleft()
            self._outbox.send(origin, ForwardAnswer(number, self._change(origin, number, request)))

    def _change(self, origin: str, number: int, request: UpdateAttribute) -> Done | Failed:
        """Apply an attribute change and return the reply."""
        node, name, value = request.node, request.name, request.value
        if self._cib.is_remote(node):
            self.clear_stale_remote_nodes()
            self._generations[node] = state_of(self._cib, node).life
        values = self._kept.values_for(node)
        if value is not None:
            value = incremented("value", values.get(name, "0"), value)
        # An absent node may return with an attribute that this partition no longer shows.
        is_unchanged = value == values.get(name) and not self._changes.is_absent(node)
        if is_unchanged or self._kept.has_counted(node, (origin, number)):
            return Done(0, changed=False)
        if why := limit_error(node, values, name, value):
            return Failed(0, exit_codes.DATA_ERROR, why)
        counted = ((origin, number),) if value != request.value else ()
        if value is None:
            values.pop(name, None)
        else:
            values[name] = value
        change = self._changes.record(node, name, value, self._term, is_private=True)
        self._broadcast((self._kept.put(node, values, self._term, *counted),), change)
        return Done(0)
