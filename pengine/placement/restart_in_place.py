"""Keep resources that need recovery on the nodes that hold them, for as long as a lost node is not fenced.

Any other placement would wait for the fencing, which may never succeed. Only the components that contain such a
resource are restricted, and the scheduler runs again after the fencing. See docs/design/transitions.md.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable

from pengine.constants import BUNDLE, CLONE, PRIMITIVE, PROMOTED, STOPPED, UNPROMOTED
from pengine.status.failcounts import reaches_threshold
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.holds import common_holds, has_lost_primary, hold_name, is_lost
from pengine.working_set.score_change_log import ban

_Places = dict[str, list[Node]]
"""The nodes that hold each primitive, by its name in the holds."""


def restrict_to_holders(cluster: Cluster, find_components: Callable[[], Callable[[str], Hashable]]) -> None:
    """Ban the held resources of each component that needs recovery from the nodes that do not hold them.

    `find_components` returns a function that maps a resource's id to its component. It is called only when needed.
    """
    holds = common_holds(cluster)
    if not holds.started:
        return
    started, promoted = _places(cluster, holds.started), _places(cluster, holds.promoted)
    held = {top: [each for each in _primitives(top) if hold_name(each) in started] for top in cluster.resources}
    broken = {top for top, primitives in held.items() if _needs_recovery(cluster, primitives, started, promoted)}
    if not broken:
        return
    component_of = find_components()
    related = {component_of(top.id) for top in broken} - {None}
    for top, primitives in held.items():
        # A clone that has lost its primary keeps its usual plan, which promotes another instance after the fencing.
        is_related = component_of(top.id) in related and not has_lost_primary(top)
        if primitives and (top in broken or is_related):
            cluster.restricted[top] = {node for each in primitives for node in promoted.get(hold_name(each), ())}
            _restrict(cluster, top, primitives, started)


def lost_instances(top: Resource) -> list[Resource]:
    """Return the instances of a clone, or the parts of a bundle's replicas, that are active on lost nodes."""
    if top.kind == CLONE:
        return [each for each in top.children if _is_on_lost_node(each)]
    replicas = (each for each in top.replicas if _is_on_lost_node(each.container))
    parts = (part for each in replicas for part in (each.container, each.ip, each.connection, each.child))
    return [part for part in parts if part is not None]


def _is_on_lost_node(instance: Resource) -> bool:
    nodes = [node for each in _primitives(instance) for node in each.found.running_on]
    return bool(nodes) and all(map(is_lost, nodes))


def _places(cluster: Cluster, holds: frozenset[tuple[str, str]]) -> _Places:
    found: _Places = {}
    for name, holder in holds:
        if (node := cluster.node_by_name.get(holder.lower())) is not None:
            found.setdefault(name, []).append(node)
    return found


def _primitives(resource: Resource) -> list[Resource]:
    if resource.kind == PRIMITIVE:
        return [resource]
    return [inner for child in resource.children for inner in _primitives(child)]


def _needs_recovery(cluster: Cluster, primitives: list[Resource], started: _Places, promoted: _Places) -> bool:
    """Return whether a primitive has failed on a node that holds it, or is not yet back in its role there."""
    wanted: dict[str, list[Resource]] = {}
    for each in primitives:
        if each.managed and each.settings.target_role != STOPPED:
            wanted.setdefault(hold_name(each), []).append(each)
    active = {(hold_name(each), node): each for each in primitives for node in each.found.running_on}
    for name, instances in wanted.items():
        for node in started[name]:
            running = active.get((name, node))
            if running is None:
                if any(_may_return(cluster, each, node) for each in instances if not each.found.running_on):
                    return True
            elif running.found.failed or (node in promoted.get(name, ()) and _lacks_promotion(running)):
                return True
    return False


def _may_return(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether nothing but its own failures keeps a stopped primitive from a node."""
    if node.is_guest and resource.outermost().kind == BUNDLE:
        return True  # The scores of a bundled primitive are set only when its container is assigned.
    is_allowed = resource.placement.allowed.scores[node.index] >= 0 or reaches_threshold(cluster, resource, node)
    return bool(is_allowed) and (node.is_guest or node.available())


def _lacks_promotion(resource: Resource) -> bool:
    return resource.found.orig_role < PROMOTED and resource.settings.target_role != UNPROMOTED


def _restrict(cluster: Cluster, top: Resource, primitives: list[Resource], started: _Places) -> None:
    lost = {primitive for instance in lost_instances(top) for primitive in _primitives(instance)}
    for resource in lost:
        _ban_except(cluster, resource, [])
    for resource in primitives:
        is_in_container = top.kind == BUNDLE and resource.top().kind == CLONE
        if resource not in lost and not is_in_container and not any(map(is_lost, resource.found.running_on)):
            _ban_except(cluster, resource, [*started[hold_name(resource)], *resource.found.running_on])


def _ban_except(cluster: Cluster, resource: Resource, allowed: list[Node]) -> None:
    scores = resource.placement.allowed.scores
    for node in cluster.nodes:
        if node not in allowed and scores[node.index] >= 0 and not is_lost(node):
            ban(cluster, resource, node, "awaits-fencing")
            if node.available():
                cluster.awaiting_fencing.add(resource)
