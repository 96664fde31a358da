"""Calculate how long an isolated node may need to stop its resources. Without fencing, their recovery waits."""

from __future__ import annotations

from collections.abc import Collection
from graphlib import CycleError, TopologicalSorter

from msgspec.structs import replace

from cib.values.attribute_names import base_name
from pengine.document.cluster_state import ClusterState, NodeStatus
from pengine.explain.service_availability import ADDRESSES
from pengine.graph import RSC_OP, Action, Graph
from pengine.scheduler import finish
from pengine.status.cluster import read_cluster
from pengine.working_set.cluster_model import Cluster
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
    ends = _latest_ends(finish(cluster).graph, node)
    return {name: ends.get(name, 0) for name in resources}


def _seen_from(node: str, status: NodeStatus) -> NodeStatus:
    if "remote_node" in status.attributes:
        return status
    return replace(status, attributes=status.attributes | (_ONLINE if status.name == node else _LOST))


def _sequential_ms(cluster: Cluster, resources: Collection[str]) -> int:
    definitions = {each.base_id: each for each in cluster.by_id.values() if each.type and each.type not in ADDRESSES}
    known = (definitions[base_name(name)] for name in resources if base_name(name) in definitions)
    return sum(
        int(operation_meta(cluster, each, "stop", 0, find_operation(each, "stop", 0, True), None)["timeout"])
        for each in known
    )


def _latest_ends(graph: Graph, node: str) -> dict[str, int]:
    """Return when each resource on a node has been stopped or demoted, if every action needs its whole timeout."""
    actions = {synapse.actions[0].id: synapse.actions[0] for synapse in graph.synapses}
    inputs = {synapse.actions[0].id: [each for each in synapse.inputs if each in actions] for synapse in graph.synapses}
    try:
        ends: dict[int, int] = {}
        for each in TopologicalSorter(inputs).static_order():
            ends[each] = max((ends[before] for before in inputs[each]), default=0) + _duration_ms(actions[each])
    except CycleError:
        ends = dict.fromkeys(actions, sum(map(_duration_ms, actions.values())))
    found: dict[str, int] = {}
    for action in actions.values():
        if action.resource is not None and action.node_name == node and action.task in ("stop", "demote"):
            found[action.resource.id] = max(found.get(action.resource.id, 0), ends[action.id])
    return found


def _duration_ms(action: Action) -> int:
    """Return an action's timeout. Removing an IP address takes no time, and a brief duplicate harms no data."""
    if action.kind != RSC_OP or action.resource is None or action.resource.type in ADDRESSES:
        return 0
    if action.task not in ("stop", "demote", "notify"):
        return 0
    return int((action.attributes or {}).get("CRM_meta_timeout", 0))
