"""Runs the scheduler and simulates its actions until the cluster is idle. Every prediction uses this loop."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from cib.values.scalars import is_true
from manage.simulation.cleared_failures import ClearedFailure, failures_to_clear, without_failures
from pengine.document.cluster_state import EMPTY_BLOCK, ClusterState, NodeStatus, ResourceHistory
from pengine.scheduler import Outcome
from pengine.simulation.events import Change, HistoryWritten, NodeDown
from pengine.simulation.graph_execution import DOWN, simulate

ROUNDS_MAX = 10
"""The maximum number of scheduler runs."""


class Transition(Struct, frozen=True):
    """The results of one scheduler run's actions."""

    changes: list[Change]
    cleared: list[ClearedFailure]
    state: ClusterState
    """The state after the transition."""


def all_succeed(outcome: Outcome) -> list[Change]:
    """Return the status changes of a transition in which every action succeeds."""
    return simulate(outcome.cluster, outcome.graph).changes if outcome.graph.synapses else []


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
    changes = execute(outcome)
    failures = failures_to_clear(outcome.graph)
    changed = with_changes(state, changes)
    after = without_failures(changed, failures)
    return Transition(changes, [] if after is changed else failures, after)


def with_changes(state: ClusterState, changes: Sequence[Change]) -> ClusterState:
    """Return a cluster state with simulated results and fencing applied.

    Unchanged objects are shared with `state`, because the incremental scheduler detects changes by object identity.
    """
    if not changes:
        return state
    down = {change.node_name for change in changes if isinstance(change, NodeDown)}
    written: dict[str, dict[str, ResourceHistory]] = {}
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
        new = written.get(status.name or "")
        if not new:
            return status
        kept = [new.pop(each.id, each) for each in status.resources]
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
