"""Checks graph-order: a DC follows its transition graph, and uses a node only after all members know it has joined."""

from __future__ import annotations

from collections.abc import Iterator

from cib.values.scalars import INFINITY
from crmd.dc.remote.transition_filter import connection_of
from crmd.recorded.transition_actions import is_cancel, is_delete, meta, waits_for_result
from ipc.log.record import Note
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.checks.suite import Invariants
from lab.simulator.inspection import ControllerView
from pengine.graph import PSEUDO_EVENT, RSC_OP, Action, Graph, Synapse


class TransitionWatch(Watch):
    """Compares one controller's action requests with the transition graphs that it received."""

    def __init__(self, dc: ControllerView, uuid: str, invariants: Invariants) -> None:
        """`uuid` identifies the controller in its transition keys."""
        super().__init__(invariants.world, invariants.scenario)
        self._dc = dc
        self._known: set[tuple[object, int, str]] = set()
        """The nodes that have already been checked, by term and transition."""
        self._uuid = uuid
        self._invariants = invariants
        self._machine = invariants.members[dc.node]
        self._newest: tuple[Synapse, ...] = ()
        self._synapses: dict[int, dict[int, Synapse]] = {}
        """The synapses by transition number and action id."""
        self._aborted_at: dict[int, int] = {}
        self._requested: set[tuple[int, int]] = set()
        self._skipped: set[tuple[int, int]] = set()
        """The actions that a connection did not wait for, by transition and id. They must never be requested."""

    def decided(self, graph: Graph) -> None:
        """Record the graph that the scheduler has returned."""
        self._newest = graph.synapses

    def noted(self, note: Note) -> None:
        """Check the transition or fencing event in one of the controller's log records."""
        match note.event:
            case "transition.begins":
                self._synapses[int(note.fields["transition"])] = {each.actions[0].id: each for each in self._newest}
                self._note_lost_starts(int(note.fields["transition"]))
            case "result.unexpected":
                self._invariants.resources.reported_late(str(note.fields["resource"]), self._uuid)
            case "transition.aborted":
                self._aborted_at[int(note.fields["transition"])] = self.world.now
            case "order":
                self._ordered(int(note.fields["transition"]), int(note.fields["action"]))
            case "fence.ordered":
                self._invariants.fencing.ordered(self._machine, str(note.fields["target"]))
                self._invariants.remotes.fencing_ordered(self._machine, str(note.fields["target"]))
            case "remote.joined":
                self._invariants.remotes.joined(self._dc.node, str(note.fields["node"]))
            case "action.lost":
                self._invariants.remotes.lost(str(note.fields["node"]), str(note.fields["operation"]))

    def _note_lost_starts(self, transition: int) -> None:
        pending = "lrm/*/lrm_resource[@class='stonith']/lrm_rsc_op[@operation='start'][@op-status='-1']/.."
        for row in self._dc.core.document.root.iterfind("status/node_state"):
            if row.get("uname") not in self._dc.generations() or row.get("join") != "member":
                for device in row.iterfind(pending):
                    self._invariants.resources.start_was_lost(device.get("id", ""), transition, self._uuid)

    def _ordered(self, transition: int, identity: int) -> None:
        synapse, invariants = self._synapses[transition][identity], self._invariants
        action = synapse.actions[0]
        what = f"{self._dc.node} requests {action.task_key} on {action.node_name}"
        # Actions that became ready in the same instant as the abort may still be sent.
        if self._aborted_at.get(transition, self.world.now) < self.world.now and synapse.priority < INFINITY:
            self.fail(Invariant.GRAPH_ORDER, f"{what} in transition {transition}, which was aborted")
        if (transition, identity) in self._skipped:
            self.fail(Invariant.GRAPH_ORDER, f"{what} after a connection that depends on it")
        if any(each not in self._synapses[transition] for each in synapse.inputs):
            self.fail(Invariant.GRAPH_ORDER, f"{what}, which depends on an unrunnable action")
        self._requested.add((transition, identity))
        for needed in _operations_before(synapse, self._synapses[transition]):
            if (transition, needed.id) not in self._requested and _may_skip(action, needed):
                self._skipped.add((transition, needed.id))
            elif not invariants.executor.has_result(self._uuid, transition, needed.id):
                self.fail(Invariant.GRAPH_ORDER, f"{what}, but {needed.task_key} on {needed.node_name} has no result")
        node = self._invariants.members.get(action.node_name or "")
        if node is not None and action.task == "start":
            invariants.fencing.start_ordered(self._machine, node)
        if node is not None and (unaware := self._unaware_of(node.name, transition)):
            self.fail(
                Invariant.GRAPH_ORDER, f"{what}, which has not joined according to the CIB of {', '.join(unaware)}"
            )

    def _unaware_of(self, node: str, transition: int) -> list[str]:
        """Return the members that would assume `node` runs nothing if it were lost now together with the DC.

        A member that is applying a large patch in the background is exempt, because it applies all later patches before
        it joins another DC.
        """
        taking_part, term = _taking_part(self._dc), self._dc.term()
        if node not in taking_part or (term, transition, node) in self._known:
            return []
        self._known.add((term, transition, node))
        running = (machine.controller for name, machine in self._invariants.members.items() if name in taking_part)
        serving = (each for each in running if each and each is not self._dc and each.core.dc and each.term() == term)
        return [each.node for each in serving if not each.works_apart and not _taking_part(each, node)]


def _may_skip(action: Action, needed: Action) -> bool:
    """Return whether `action` belongs to a remote node's connection, and `needed` may have to wait for that node."""
    if not connection_of(action) or meta(action, "container"):
        return False
    return needed.task in ("start", "promote") or (needed.task == "monitor" and bool(needed.migration_sources))


def _operations_before(synapse: Synapse, graph: dict[int, Synapse]) -> Iterator[Action]:
    """Yield the operations whose results an action waits for, directly or through pseudo-actions."""
    waiting, seen = list(synapse.inputs), set(synapse.inputs)
    while waiting:
        before = graph[waiting.pop()]
        action = before.actions[0]
        if action.kind == PSEUDO_EVENT:
            waiting += (each for each in before.inputs if each not in seen)
            seen.update(before.inputs)
        elif action.kind == RSC_OP and waits_for_result(action) and not is_cancel(action) and not is_delete(action):
            yield action


def _taking_part(controller: ControllerView, only: str = "") -> set[str]:
    """Return the nodes that have joined and are not shutting down, according to a controller's CIB."""
    rows = controller.core.document.root.iterfind("status/node_state" + (f"[@uname='{only}']" if only else ""))
    return {row.get("uname", "") for row in rows if row.get("join") == row.get("expected") == "member"}
