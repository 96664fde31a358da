"""Checks the resources that a remote node's connection is ordered after, such as a VPN.

If such a resource may be active on the remote node, the cluster must connect before it starts the resource. If the node
is reachable only through that resource, the connection then fails and the node is fenced.
"""

from __future__ import annotations

from cib.checking.ordering_loops import started_before
from cib.configuration import cluster_options, remote_nodes
from cib.document import Document
from cib.tree.xml import Element
from cib.values.scalars import MINUS_INFINITY
from cib.values.validation_reports import Report
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.service_states import ServiceStates
from pengine.constants import PRIMITIVE, PROBE_EXCLUSIVE, PROBE_NEVER, UNKNOWN
from pengine.transition.probes import may_be_on_remote
from pengine.working_set.cluster_model import Cluster, Node, Resource


def prerequisite_errors(before: Element, after: Element, effects: PredictedEffects) -> list[Report]:
    """Return an error for each connection that a change leaves dependent on a resource that lacks its ban."""
    found = _without_ban(after, effects.states_after)
    return [
        Report(
            "remote.prerequisite",
            "error",
            f"the connection {node} is ordered after {name}, which could be active on that node. The cluster may "
            f"then connect before it starts {name}, and fence {node}. "
            f"Add 'location {name}-not-on-{node} {name} resource-discovery=never -inf: {node}'",
        )
        for name, node in sorted(found and found - _without_ban(before, effects.states_before))
    ]


def _without_ban(cib: Element, states: ServiceStates) -> set[tuple[str, str]]:
    """Return each prerequisite and remote node on which it may be probed or started."""
    document, configuration = Document(cib), cib.find("configuration")
    if configuration is None or not cluster_options(document).stonith_enabled:
        return set()
    resources, constraints = configuration.find("resources"), configuration.find("constraints")
    if resources is None or constraints is None:
        return set()
    orderings = started_before(resources, constraints, configuration.find("tags"), set(remote_nodes(document)))
    if not orderings:
        return set()
    cluster = states.scheduled
    nodes = [each for each in cluster.nodes if each.connection and not each.is_guest]
    return {
        (each.base_id, node.name)
        for each in cluster.by_id.values()
        for node in nodes
        if each.kind == PRIMITIVE and (each.base_id, node.name) in orderings and not _is_kept_off(cluster, each, node)
    }


def _is_kept_off(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether a resource is neither probed nor started on a node."""
    if not may_be_on_remote(cluster, resource, node):
        return True
    lineage = [resource]
    while (parent := lineage[-1].parent) is not None:
        lineage.append(parent)
    locations = [each for item in lineage for each in item.locations if node.index in each.scores]
    modes = {each.mode for each in locations}
    if resource.placement.exclusive_discovery and PROBE_EXCLUSIVE not in modes:
        return True
    is_probed = cluster.options.enable_startup_probes and node.discovery and PROBE_NEVER not in modes
    is_banned = any(each.role == UNKNOWN and each.scores[node.index] <= MINUS_INFINITY for each in locations)
    return not is_probed and (is_banned or not (cluster.options.symmetric or locations))
