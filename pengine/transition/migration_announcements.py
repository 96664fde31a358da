"""Record each live migration on its target node before the migration begins.

`migrate_to` runs on the source but changes the target, without the target's executor or history knowing. The cluster
therefore first runs a probe on the target that names both nodes. Until the next operation there, the target's history
shows that the resource may arrive, even if the source, its history or the DC is lost. See
`pengine.status.migration_history`. The announcement is an ordinary probe.
"""

from __future__ import annotations

from msgspec.structs import replace

from pengine.constants import PRIMITIVE
from pengine.graph import ANNOUNCED, MAY_ARRIVE_FROM, RSC_OP, Action, Graph, Synapse
from pengine.status.migration_history import (
    can_resolve_remote_nodes,
    may_be_sending,
    may_host_migratable,
)
from pengine.working_set.action_creation import operation_key
from pengine.working_set.cluster_model import Cluster, Resource

_MIGRATE_FROM_ONLY = ("CRM_meta_on_fail", "CRM_meta_start_delay", "CRM_meta_record_pending")


def with_announcements(graph: Graph) -> Graph:
    """Return the graph with a probe on the migration target inserted before each `migrate_to`."""
    actions = [action for synapse in graph.synapses for action in synapse.actions]
    if not any(action.task == "migrate_to" for action in actions):
        return graph
    arrivals = {_name(action): action for action in actions if action.task == "migrate_from"}
    number = max(
        max((synapse.id, *synapse.inputs, *(each.id for each in synapse.actions))) for synapse in graph.synapses
    )
    synapses: list[Synapse] = []
    for synapse in graph.synapses:
        action = synapse.actions[0]
        arrival = arrivals.get(_name(action)) if action.task == "migrate_to" and action.kind == RSC_OP else None
        if arrival is None:
            synapses.append(synapse)
            continue
        number += 1
        synapses.append(Synapse(number, synapse.priority, (_announcement(number, arrival),), synapse.inputs))
        announced = replace(action, attributes={**(action.attributes or {}), ANNOUNCED: "true"})
        synapses.append(replace(synapse, actions=(announced,), inputs=(*synapse.inputs, number)))
    return replace(graph, synapses=tuple(synapses))


def with_possible_arrivals(graph: Graph, cluster: Cluster) -> Graph:
    """Return the transition graph with inconclusive stops and probes marked with `MAY_ARRIVE_FROM`.

    A stop or probe is inconclusive if the resource can still arrive on that node by live migration afterwards. This can
    happen if the migration's source node cannot be fenced, for example without quorum.
    """
    sources = {
        (resource.id, target.name): source
        for resource, source, target in cluster.possible_arrivals
        if may_be_sending(cluster, source)
    }
    hosts = _hosts_out_of_reach(cluster)

    def annotated(action: Action) -> Action:
        attributes, source = action.attributes or {}, None
        if action.task == "stop":
            source = sources.get((_name(action), action.node_name or ""))
        elif action.kind == RSC_OP and action.task_key.endswith("_monitor_0"):
            source = None if "CRM_meta_migrate_target" in attributes else hosts.get(_name(action))
        return replace(action, attributes={**attributes, MAY_ARRIVE_FROM: source}) if source else action

    if not sources and not hosts:
        return graph
    return replace(
        graph, synapses=tuple(replace(one, actions=tuple(map(annotated, one.actions))) for one in graph.synapses)
    )


def with_resolving_actions(graph: Graph, cluster: Cluster) -> Graph:
    """Return the transition graph with `Action.resolves_migration` set on the actions that end a migration.

    While the target has no history, the resource counts as running on the source, although it has left. A probe that
    finds nothing on the target has the expected result, so it would not cause the scheduler run that recovers it.
    Likewise, the next move of a migrated resource is planned only after the stop on its source.
    """
    finishing = cluster.finishing_migrations

    def marked(synapse: Synapse) -> Synapse:
        (action,) = synapse.actions
        place = (_name(action), action.node_name)
        is_probe = action.task_key.endswith("_monitor_0")
        if (is_probe and place in cluster.unprobed_targets) or (action.task == "stop" and _name(action) in finishing):
            return replace(synapse, actions=(replace(action, resolves_migration=True),))
        return synapse

    return (
        replace(graph, synapses=tuple(map(marked, graph.synapses))) if cluster.unprobed_targets or finishing else graph
    )


def _hosts_out_of_reach(cluster: Cluster) -> dict[str, str]:
    """Return, for each migratable resource, a lost node that may be running it and cannot be fenced yet."""
    if not cluster.options.fencing_enabled:
        return {}
    lost = [node for node in cluster.nodes if may_be_sending(cluster, node.name_lower)]
    lost.sort(key=lambda node: not node.is_remote_kind)  # the last one is used, and cluster nodes stay lost longer
    guests = [each for each in cluster.by_id.values() if each.kind == PRIMITIVE] if lost else []
    return {each.id: node.name_lower for node in lost for each in guests if may_host_migratable(node, each)}


def with_migration_sources(graph: Graph, cluster: Cluster) -> Graph:
    """Return the transition graph with possible migration sources listed on the stops and probes of migratable
    resources.

    The sources are remote or guest nodes, and are stored in `Action.migration_sources`. The DC needs the list, because
    only the DC knows whether those nodes are reachable. An unreachable node may still be migrating the resource, which
    makes a stop or probe on another node inconclusive.
    """
    if not (can_resolve_remote_nodes(cluster) and any(node.is_remote_kind for node in cluster.nodes)):
        return graph
    sources: dict[str, list[str]] = {}

    def marked(synapse: Synapse) -> Synapse:
        (action,) = synapse.actions
        resource = cluster.by_id.get(_name(action))
        if resource is None or not (action.task == "stop" or action.task_key.endswith("_monitor_0")):
            return synapse
        if resource.id not in sources:
            sources[resource.id] = _remote_sources(cluster, resource)
        others = tuple(name for name in sources[resource.id] if name != action.node_name)
        return replace(synapse, actions=(replace(action, migration_sources=others),)) if others else synapse

    return replace(graph, synapses=tuple(map(marked, graph.synapses)))


def _remote_sources(cluster: Cluster, resource: Resource) -> list[str]:
    """Return the remote and guest nodes that may be the source of a live migration of the resource."""
    probes = resource.work.actions_by_key.get(operation_key(resource.id, "monitor"), ())
    hosts = (*resource.found.running_on, *(probe.node for probe in probes))
    nodes = [
        *(node for node in hosts if node is not None and may_host_migratable(node, resource)),
        *(cluster.node_by_name.get(source) for each, source, _ in cluster.possible_arrivals if each is resource),
    ]
    return sorted({node.name for node in nodes if node is not None and node.is_remote_kind and not node.is_known_down})


def _name(action: Action) -> str:
    """Return the id of an action's resource, including the instance number for a clone."""
    return "" if action.resource is None else action.resource.long_id or action.resource.id


def _announcement(number: int, arrival: Action) -> Action:
    assert arrival.resource is not None
    attributes = {name: value for name, value in (arrival.attributes or {}).items() if name not in _MIGRATE_FROM_ONLY}
    attributes |= {"CRM_meta_name": "monitor", "CRM_meta_op_target_rc": "7"}
    key = operation_key(arrival.resource.id, "monitor")
    return replace(arrival, id=number, task="monitor", task_key=key, internal_key=None, attributes=attributes)
