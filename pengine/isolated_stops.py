"""Calculate how long an isolated node may need to stop its resources. Without fencing, their recovery waits."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from graphlib import CycleError, TopologicalSorter

from msgspec.structs import replace

from cib.values.attribute_names import base_name
from pengine.constants import ADDRESSES
from pengine.document.cluster_state import ClusterState, NodeStatus
from pengine.graph import NODE_JOBS_MAX, RSC_OP, Action, Graph
from pengine.in_flight_action_filter import component_of
from pengine.incremental.independent_resource_sets import Components
from pengine.scheduler import finish
from pengine.status.cluster import read_cluster
from pengine.working_set.cluster_model import Cluster, Resource
from pengine.working_set.operation_settings import find_operation, operation_meta

_ONLINE = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
_LOST = {"in_ccm": "false", "crmd": "offline", "join": "down"}


def stop_times(state: ClusterState, now: int, node: str, resources: Collection[str]) -> dict[str, int]:
    """Return, for each of `resources`, the milliseconds after which the timeouts have ended its instance on `node`.

    A member executes the transition that the scheduler plans for it without quorum. The time is 0 for a resource that
    this transition leaves running. A remote node stops its resources one after the other.
    """
    statuses = tuple(_seen_from(node, each) for each in state.node_status)
    alone = replace(state, source=None, attributes=state.attributes | {"have-quorum": "0"}, node_status=statuses)
    cluster = read_cluster(alone, now)
    if any(each.name == node and each.is_remote_kind for each in cluster.nodes):
        return dict.fromkeys(resources, _sequential_ms(cluster, resources))
    ends = _latest_ends(cluster, finish(cluster).graph, node)
    return {name: ends.get(name, 0) for name in resources}


def _seen_from(node: str, status: NodeStatus) -> NodeStatus:
    if "remote_node" in status.attributes:
        return status
    return replace(status, attributes=status.attributes | (_ONLINE if status.name == node else _LOST))


def _sequential_ms(cluster: Cluster, resources: Collection[str]) -> int:
    definitions = {each.base_id: each for each in cluster.by_id.values() if each.type and each.type not in ADDRESSES}
    known = (definitions[base_name(name)] for name in resources if base_name(name) in definitions)
    return sum(_timeout_ms(cluster, each, "stop") for each in known)


def _latest_ends(cluster: Cluster, graph: Graph, node: str) -> dict[str, int]:
    """Return when each resource on a node has been stopped or demoted, if every action needs its whole timeout.

    The transition may be aborted at any step, for example because a demotion changes a promotion score. The next step
    then waits for all operations in flight in its component (see `pengine.in_flight_action_filter`). A step can
    therefore be delayed by the component's longest action. The component takes at most the sum of its actions.
    """
    actions = {synapse.actions[0].id: synapse.actions[0] for synapse in graph.synapses}
    inputs = {synapse.actions[0].id: [each for each in synapse.inputs if each in actions] for synapse in graph.synapses}
    components = Components(cluster.state)
    owners = {
        each.id: "" if components.ambiguous else _component_name(each.resource.id, cluster, components)
        for each in actions.values()
        if each.kind == RSC_OP and each.resource is not None
    }
    if "" in owners.values():  # An operation without a component holds up all others.
        owners = dict.fromkeys(owners, "")
    totals, longest = Counter[str](), Counter[str]()
    for each, owner in owners.items():
        totals[owner] += _duration_ms(actions[each])
        longest[owner] = max(longest[owner], _duration_ms(actions[each]))
    try:
        ends: dict[int, int] = {}
        for each in TopologicalSorter(inputs).static_order():
            step_ms = _duration_ms(actions[each]) + longest[owners[each]] if each in owners else 0
            ends[each] = max((ends[before] for before in inputs[each]), default=0) + step_ms
    except CycleError:
        ends = {each: totals[owner] + longest[owner] for each, owner in owners.items()}
    slots = _slots(cluster)
    queue_ms = totals.total() // slots if len(owners) > slots else 0
    pending_ms = _pending_ms(cluster, components, node)
    found: dict[str, int] = {}
    for each, owner in owners.items():
        action = actions[each]
        if action.resource is not None and action.node_name == node and action.task in ("stop", "demote"):
            end_ms = min(ends[each] - longest[owner], totals[owner]) + queue_ms
            end_ms += pending_ms[owner] if owner else pending_ms.total()
            found[action.resource.id] = max(found.get(action.resource.id, 0), end_ms)
    return found


def _component_name(resource: str, cluster: Cluster, components: Components) -> str:
    component = component_of(resource, cluster, components)
    return "" if component is None else component.name


def _slots(cluster: Cluster) -> int:
    """Return how many operations a node runs at once."""
    limits = (cluster.options.batch_limit, cluster.options.node_action_limit, NODE_JOBS_MAX)
    return min(each for each in limits if each > 0)


def _pending_ms(cluster: Cluster, components: Components, node: str) -> Counter[str]:
    """Return, for each component, the longest timeout of the operations that the node was running when it was lost."""
    found = Counter[str]()
    for each in cluster.by_id.values():
        place, task = each.found.pending_node, each.found.pending_task
        if place is not None and place.name == node and task in ("start", "promote") and each.type not in ADDRESSES:
            owner = _component_name(each.id, cluster, components)
            found[owner] = max(found[owner], _timeout_ms(cluster, each, task))
    return found


def _timeout_ms(cluster: Cluster, resource: Resource, task: str) -> int:
    return int(operation_meta(cluster, resource, task, 0, find_operation(resource, task, 0, True), None)["timeout"])


def _duration_ms(action: Action) -> int:
    """Return an action's timeout. Removing an IP address takes no time, and a brief duplicate harms no data."""
    if action.kind != RSC_OP or action.resource is None or action.resource.type in ADDRESSES:
        return 0
    if action.task not in ("stop", "demote", "notify"):
        return 0
    return int((action.attributes or {}).get("CRM_meta_timeout", 0))
