"""Find the remote nodes on which a resource can be active without having an operation history.

A resource is normally probed on a node before it starts there, so an empty history proves that the cluster never
started it. If probes are disabled, the start is the first operation, and its record can be lost with the DC.
"""

from __future__ import annotations

from msgspec.structs import replace

from cib.values.scalars import MINUS_INFINITY
from pengine.constants import PROBE_EXCLUSIVE, PROBE_NEVER, UNKNOWN
from pengine.graph import Graph, Synapse
from pengine.transition.probes import may_be_on_remote
from pengine.working_set.cluster_model import Cluster, Node, Resource


def with_unprobed_hosts(graph: Graph, cluster: Cluster) -> Graph:
    """Return the transition graph with `Action.unprobed_hosts` set on its starts and promotions."""
    remotes = {node.connection.id: node for node in cluster.nodes if node.connection and not node.is_guest}
    if not remotes:
        return graph
    actions = (action for synapse in graph.synapses for action in synapse.actions)
    started = {action.resource.id for action in actions if action.resource and action.task in ("start", "migrate_from")}
    connecting = [node for connection, node in remotes.items() if connection in started]

    def marked(synapse: Synapse) -> Synapse:
        (action,) = synapse.actions
        if action.resource is None or action.task not in ("start", "promote"):
            return synapse
        resource = cluster.by_id.get(action.resource.long_id or action.resource.id)
        hosts = tuple(node.name for node in connecting if resource and _can_start_unprobed(cluster, resource, node))
        return replace(synapse, actions=(replace(action, unprobed_hosts=hosts),)) if hosts else synapse

    return replace(graph, synapses=tuple(map(marked, graph.synapses))) if connecting else graph


def _can_start_unprobed(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether the configuration disables a resource's probe on a node, but allows the resource to run there.

    The final scores cannot answer this, because every resource is banned from a disconnected node.
    """
    if not may_be_on_remote(cluster, resource, node):
        return False
    lineage = [resource]
    while (parent := lineage[-1].parent) is not None:
        lineage.append(parent)
    locations = [each for item in lineage for each in item.locations if node.index in each.scores]
    modes = {each.mode for each in locations}
    if cluster.options.enable_startup_probes and node.discovery and PROBE_NEVER not in modes:
        return False
    if resource.placement.exclusive_discovery and PROBE_EXCLUSIVE not in modes:
        return False
    banned = any(each.role == UNKNOWN and each.scores[node.index] <= MINUS_INFINITY for each in locations)
    return not banned and (cluster.options.symmetric or bool(locations))
