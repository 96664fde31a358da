"""Run the scheduler's stages in order, from the parsed CIB to a transition graph.

The design rules are explained in docs/design/scheduler.md:

- The result depends only on the CIB and the time. A run never modifies its input.
- Scores and graphs match Pacemaker's, unless those would endanger data or needlessly interrupt a service.
- Every score change is recorded in the ledger, so that each placement can be explained.
- Each stage writes only its own fields of a resource, and reads those of earlier stages.
"""

from __future__ import annotations

import sys

import msgspec

from cib.values.scalars import format_score
from pengine.constants import BUNDLE, PRIMITIVE, ROLE_NAMES
from pengine.document.cluster_state import ClusterState
from pengine.document.constraints import ColocationDefinition, LocationDefinition, OrderDefinition, TicketDefinition
from pengine.explain.multiple_active import multiple_active_notices
from pengine.explain.unrunnable_resources import unrunnable_notices
from pengine.graph import Graph
from pengine.incremental.independent_resource_sets import Components
from pengine.incremental.resources_in_desired_state import mark_settled, may_skip_settled
from pengine.placement.assignment import add_internal_colocations, assign_resources
from pengine.placement.colocations import unpack_colocation
from pengine.placement.locations import apply_node_criteria, unpack_location
from pengine.placement.non_preemption import recheck_vacated_nodes, reserve_occupied_nodes
from pengine.placement.restart_in_place import restrict_to_holders
from pengine.placement.surplus_clone_instances import choose_surplus_instances
from pengine.placement.tickets import unpack_ticket
from pengine.status.cluster import read_cluster
from pengine.transition.configuration_changes import check_configuration_changes, schedule_removed_cleanups
from pengine.transition.fencing import schedule_fencing_and_shutdowns, skip_lost_instances
from pengine.transition.graph_builder import build_graph
from pengine.transition.implicit_orderings import (
    add_anticolocation_orderings,
    add_internal_orderings,
    add_load_stopped_actions,
    insert_internal_orderings,
)
from pengine.transition.order_constraints import unpack_order
from pengine.transition.ordering import apply_orderings
from pengine.transition.probes import schedule_probes
from pengine.transition.promotions_after_probes import order_promotions_after_probes
from pengine.transition.remote_orderings import order_remote_actions
from pengine.transition.removed_resource_orderings import block_replacements, order_after_removed, order_removed_stops
from pengine.transition.resource_actions import create_actions
from pengine.transition.start_retries import schedule_start_retries
from pengine.working_set.cluster_model import Cluster, Resource
from pengine.working_set.constraint_targets import index_history_names
from pengine.working_set.nodes import apply_node_health
from pengine.working_set.score_change_log import Ledger
from pengine.working_set.score_snapshots import PROMOTION, lines_of

_RECURSION_MAX = 200_000
"""The recursion limit. Orderings and colocations propagate recursively along chains of resources."""


class Placement(msgspec.Struct):
    """The current and the assigned node and role of a primitive."""

    resource: str
    current: tuple[str, ...]
    role: str
    node: str | None
    next_role: str


class Outcome(msgspec.Struct):
    """The result of a scheduler run.

    `notes` are warnings for the administrator. `plans` are notices that apply only until `graph` has been executed.
    `ledger` records the reason for each score. `cluster` is the working data, for rendering a status. `placements` and
    `scores` are computed on demand, because the controller does not need them.
    """

    graph: Graph
    notes: list[str]
    plans: list[str]
    ledger: Ledger
    cluster: Cluster

    @property
    def scores(self) -> list[str]:
        """The assignment scores, as one line of text each."""
        return score_lines(self.cluster)

    @property
    def placements(self) -> dict[str, Placement]:
        """The current and assigned placement of each primitive, by resource id."""
        found: dict[str, Placement] = {}
        for resource in self.cluster.resources:
            _add_placements(resource, found)
        return found


def schedule(state: ClusterState, now: int, *, sanitized: bool = False, complete: bool = False) -> Outcome:
    """Compute the placement of all resources and the transition graph, without modifying `state`.

    `now` is in seconds since the epoch. Set `sanitized` for a CIB whose secrets were masked, so that changes to secret
    parameters are ignored. Set `complete` to also create optional actions for resources that are already in their
    desired state.
    """
    return finish(read_cluster(state, now, sanitized=sanitized), complete=complete)


def finish(cluster: Cluster, *, complete: bool = False) -> Outcome:
    """Run the scheduler on a cluster model that `read_cluster` has built, and return the outcome. See `schedule`."""
    decide(cluster, complete=complete)
    graph = build_graph(cluster)
    unmet, doubled = unrunnable_notices(cluster), multiple_active_notices(cluster)
    cluster.topics |= unmet | doubled
    return Outcome(graph, [*cluster.notes, *unmet], [*cluster.plans, *doubled], cluster.ledger, cluster)


def decide(cluster: Cluster, *, complete: bool = False) -> None:
    """Assign nodes and roles, create the necessary actions, and order them.

    With `complete`, optional actions are also created for resources that are already in the desired state.
    """

    def trial(state: ClusterState) -> Cluster:
        supposed = read_cluster(state, cluster.now, sanitized=cluster.sanitized)
        _run_stages(supposed, complete=False)
        return supposed

    _run_stages(cluster, complete=complete)
    schedule_start_retries(cluster, trial)


def apply_constraints(cluster: Cluster) -> None:
    """Run only the first stage: score the nodes by location and failures, before any resource is assigned."""
    sys.setrecursionlimit(max(sys.getrecursionlimit(), _RECURSION_MAX))
    index_history_names(cluster)
    apply_node_health(cluster)
    _unpack_constraints(cluster)
    apply_node_criteria(cluster)
    cluster.ledger.name_nodes([node.name for node in cluster.nodes_by_index])


def _run_stages(cluster: Cluster, *, complete: bool) -> None:
    apply_constraints(cluster)
    choose_surplus_instances(cluster)
    add_internal_colocations(cluster)
    # Most orderings are implicit ones. If resources can be skipped as settled, create these later for the rest only.
    later = not complete and may_skip_settled(cluster)
    requests = len(cluster.ordering_requests)
    if later:
        add_load_stopped_actions(cluster)
    else:
        add_internal_orderings(cluster)
    add_anticolocation_orderings(cluster)
    check_configuration_changes(cluster)
    _note_missing_fencing(cluster)
    reserved = reserve_occupied_nodes(cluster)
    restrict_to_holders(cluster, lambda: Components(cluster.state).containing)
    assign_resources(cluster)
    recheck_vacated_nodes(cluster, reserved)
    if any(resource.kind == BUNDLE for resource in cluster.resources):
        check_configuration_changes(cluster, floating=True)
    schedule_probes(cluster)
    schedule_removed_cleanups(cluster)
    if later:
        mark_settled(cluster)
        insert_internal_orderings(cluster, requests)
    skip_lost_instances(cluster)
    for resource in cluster.resources:
        create_actions(cluster, resource)
    order_remote_actions(cluster)
    schedule_fencing_and_shutdowns(cluster)
    block_replacements(cluster)
    apply_orderings(cluster)
    order_removed_stops(cluster)
    order_after_removed(cluster)
    order_promotions_after_probes(cluster)


def _note_missing_fencing(cluster: Cluster) -> None:
    if cluster.options.fencing_enabled and not cluster.fence_device_exists and cluster.resources:
        cluster.note(
            "no resource can be started or stopped: fencing is enabled (fencing-enabled, "
            "stonith-enabled) but no fence device is configured. Configure a device, or disable fencing "
            "at the risk of corrupting shared data"
        )


def _unpack_constraints(cluster: Cluster) -> None:
    for definition in cluster.state.constraints:
        if isinstance(definition, LocationDefinition):
            unpack_location(cluster, definition)
        elif isinstance(definition, ColocationDefinition):
            unpack_colocation(cluster, definition)
        elif isinstance(definition, OrderDefinition):
            unpack_order(cluster, definition)
        elif isinstance(definition, TicketDefinition):
            unpack_ticket(cluster, definition)


def score_lines(cluster: Cluster) -> list[str]:
    """Return the assignment scores as lines of text, in the order in which they were computed."""
    return [score_text(*line) for line in lines_of(cluster.score_rows, cluster.nodes)]


def score_text(function: str, resource: str, node: str | None, score: int) -> str:
    """Format an allocation or promotion score as `crm_simulate --show-scores` prints it."""
    if function == PROMOTION:
        where = f"on {node}" if node is not None else "(inactive)"
        return f"{resource} promotion score {where}: {format_score(score)}"
    return f"{function}: {resource} allocation score on {node}: {format_score(score)}"


def _add_placements(resource: Resource, placements: dict[str, Placement]) -> None:
    if resource.kind == PRIMITIVE:
        placements[resource.id] = Placement(
            resource.id,
            tuple(node.name for node in resource.found.running_on),
            ROLE_NAMES[resource.found.orig_role],
            resource.placement.assigned.name if resource.placement.assigned is not None else None,
            ROLE_NAMES[resource.placement.next_role],
        )
    for child in resource.children:
        _add_placements(child, placements)
