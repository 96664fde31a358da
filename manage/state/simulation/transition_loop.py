"""Runs the scheduler and simulates its actions until the cluster is idle. Every prediction uses this loop."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from cib.values.attribute_names import DIGESTS_ALL, DIGESTS_SECURE, UNFENCED
from cib.values.scalars import is_true
from manage.state.simulation.cleared_failures import ClearedFailure, failures_to_clear, without_failures
from pengine.document.cluster_state import EMPTY_BLOCK, ClusterState, NodeStatus, ResourceHistory
from pengine.graph import Graph
from pengine.scheduler import Outcome
from pengine.simulation.events import AttributeWritten, Change, HistoryWritten, NodeDown
from pengine.simulation.graph_execution import DOWN, simulate, with_attribute
from pengine.working_set.cluster_model import Cluster

ROUNDS_MAX = 10
"""The maximum number of scheduler runs."""


class Transition(Struct, frozen=True):
    """The results of one scheduler run's actions."""

    changes: list[Change]
    cleared: list[ClearedFailure]
    state: ClusterState
    """The state after the transition."""


def all_succeed(cluster: Cluster, graph: Graph) -> list[Change]:
    """Return the status changes of a transition in which every action succeeds."""
    if not graph.synapses:
        return []
    return [*simulate(cluster, graph).changes, *_unfencing_records(graph, cluster.now)]


def _unfencing_records(graph: Graph, now: int) -> Iterator[Change]:
    """Yield the attributes that the DC writes after unfencing. Without them, each transition would unfence again."""
    for action in (each for synapse in graph.synapses for each in synapse.actions if each.task == "stonith"):
        meta = action.attributes or {}
        if meta.get("CRM_meta_stonith_action") == "on":
            values = {
                UNFENCED: str(now),
                DIGESTS_ALL: meta.get("CRM_meta_digests_all"),
                DIGESTS_SECURE: meta.get("CRM_meta_digests_secure"),
            }
            node = action.node_uuid or "", action.node_name or ""
            yield from (AttributeWritten(*node, name, value) for name, value in values.items() if value)


def transitions(
    state: ClusterState, decide: Callable[[ClusterState], Outcome], execute: Callable[[Outcome], list[Change]]
) -> Iterator[Transition]:
    """Yield the transitions that follow `state`, up to the first that changes nothing. `state` is not modified.

    `decide` runs the scheduler, and `execute` returns the results of the planned actions.
    """
    for _ in range(ROUNDS_MAX):
        yield (transition := _next_transition(state, decide(state), execute))
        if transition.state is state:
            return
        state = transition.state


def _next_transition(state: ClusterState, outcome: Outcome, execute: Callable[[Outcome], list[Change]]) -> Transition:
    changes = [each for each in execute(outcome) if not _is_cancellation(each)]
    failures = failures_to_clear(outcome.graph)
    changed = with_changes(state, changes)
    after = without_failures(changed, failures)
    return Transition(changes, [] if after is changed else failures, after)


def _is_cancellation(change: Change) -> bool:
    """The simulator keeps a cancelled monitor in the history, so each later transition would cancel it again."""
    return isinstance(change, HistoryWritten) and change.entries[0].task == "cancel"


def with_changes(state: ClusterState, changes: Sequence[Change]) -> ClusterState:
    """Return a cluster state with simulated results and fencing applied.

    Unchanged objects are shared with `state`, because the incremental scheduler detects changes by object identity.
    """
    if not changes:
        return state
    down = {change.node_name for change in changes if isinstance(change, NodeDown)}
    written: dict[str, dict[str, ResourceHistory]] = {}
    attributes_written = [change for change in changes if isinstance(change, AttributeWritten)]
    statuses = {each.name for each in state.node_status}
    added = []
    for change in changes:
        if change.node_id and change.node_name not in statuses:
            statuses.add(change.node_name)
            attributes = {"id": change.node_id, "uname": change.node_name}
            added.append(NodeStatus(change.node_id, change.node_name, attributes, EMPTY_BLOCK, EMPTY_BLOCK, ()))
        if isinstance(change, NodeDown):
            written.pop(change.node_name, None)
        elif isinstance(change, HistoryWritten):
            written.setdefault(change.node_name, {})[change.history.id] = change.history
            for entry in change.entries:  # The simulator keeps the old digest, which would cause another restart.
                entry.restart_digest = None

    def changed(status: NodeStatus) -> NodeStatus:
        if status.name in down:
            status = _fenced(status)
        for each in (one for one in attributes_written if one.node_name == status.name):
            transient = with_attribute(status.transient, f"status-{status.id}", each.name, each.value)
            status = replace(status, transient=transient)
        new = written.get(status.name or "")
        if not new:
            return status
        kept = [new.pop(history.id, history) for history in status.resources]
        return replace(status, resources=(*kept, *new.values()))

    return replace(state, source=None, node_status=tuple(map(changed, (*state.node_status, *added))))


def _fenced(status: NodeStatus) -> NodeStatus:
    """Return the status of a node after its fencing.

    The probes that found nothing remain, and so do the attributes of a member, which cannot return in a simulation.
    Removing them would make the incremental scheduler process every resource again.
    """
    harmless = tuple(each for each in status.resources if each.not_running)
    transient = EMPTY_BLOCK if is_true(status.attributes.get("remote_node")) else status.transient
    return replace(status, attributes=status.attributes | DOWN, transient=transient, resources=harmless)
