"""Order probes before the actions that depend on knowing where a resource is active.

See docs/design/scheduler.md.
"""

from __future__ import annotations

from pengine.constants import (
    FIRST_IMPLIES_THEN,
    GROUP,
    IF_FIRST_UNMIGRATABLE,
    IF_ON_SAME_NODE,
    IF_ON_SAME_NODE_OR_TARGET,
    IF_REQUIRED_ON_SAME_NODE,
    ORDERED,
    PRIMITIVE,
    PSEUDO,
    RUNNABLE,
    UNKNOWN,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.placement.node_ranking import compatible_instance
from pengine.working_set.action_creation import find_actions, operation_key, order_actions
from pengine.working_set.cluster_model import Action, Cluster, Edge, Resource
from pengine.working_set.constraint_types import OrderingRequest

_KEPT = IF_FIRST_UNMIGRATABLE | IF_ON_SAME_NODE
_PURE = frozenset({IF_ON_SAME_NODE_OR_TARGET, IF_REQUIRED_ON_SAME_NODE})


def order_probes(cluster: Cluster) -> None:
    """Add the orderings that make other actions wait for probes.

    Call this after all other orderings have been applied.
    """
    leading = _leading_to_restarts(cluster)
    for resource in cluster.resources:
        _order_probes_of(cluster, resource, leading)
    for wish in cluster.ordering_requests:
        _order_instead_of_stop(wish)


def _leading_to_restarts(cluster: Cluster) -> set[int]:
    """Return the IDs of the actions that may cause a resource to restart, directly or through other orderings.

    This speeds up the later search for restarts that must wait for a probe, which can ignore all other actions.
    """
    waiting: list[Action] = []
    for action in cluster.actions:
        resource = action.resource
        if resource is not None and resource.kind == PRIMITIVE:
            opposite = _OPPOSITE.get(action.task)
            if opposite is not None and operation_key(resource.id, opposite) in resource.work.actions_by_key:
                waiting.append(action)
    leading: set[int] = set()
    while waiting:
        action = waiting.pop()
        if action.id not in leading:
            leading.add(action.id)
            waiting += [edge.action for edge in action.before]
    return leading


def _order_probes_of(cluster: Cluster, resource: Resource, leading: set[int]) -> None:
    for child in resource.children:
        _order_probes_of(cluster, child, leading)
    if resource.kind != PRIMITIVE:
        return
    # The stops are the same for this resource's probes on all nodes, and the new edges do not affect the search.
    restarts: dict[int, list[Action]] = {}
    for probe in reversed(resource.work.actions_by_key.get(operation_key(resource.id, "monitor"), [])):
        for edge in reversed(list(probe.after)):
            _order_instance_starts(probe, edge)
            after = edge.action
            if after.id not in leading:
                continue
            stops = restarts.get(after.id)
            if stops is None:
                stops = restarts[after.id] = _stops_before_restarts(cluster, resource, after)
            for stop in stops:
                order_actions(probe, stop, ORDERED)


def _order_instance_starts(probe: Action, edge: Edge) -> None:
    """If the probe of a clone instance cannot run, prevent the clone's inactive instances from starting."""
    then = edge.action
    if (
        then.resource is None
        or probe.resource is None
        or probe.resource.top() is not then.resource
        or then.resource.kind <= GROUP
        or probe.flags & RUNNABLE
        or then.task != "start"
        or edge.marks & UNRUNNABLE_FIRST_BLOCKS
    ):
        return
    for after in reversed(list(then.after)):
        resource = after.action.resource
        if (
            resource is not None
            and not resource.found.running_on
            and resource.top() is then.resource
            and after.action.task == "start"
        ):
            order_actions(probe, after.action, ORDERED | UNRUNNABLE_FIRST_BLOCKS)


_OPPOSITE = {"start": "stop", "promote": "demote"}


def _stops_before_restarts(cluster: Cluster, probed: Resource, after: Action) -> list[Action]:
    """Return the stops and demotions that must wait for a probe, because its result decides whether they are needed."""
    found: list[Action] = []
    seen: set[int] = set()
    waiting = [after]
    while waiting:
        action = waiting.pop()
        if action.id in seen:
            continue
        seen.add(action.id)
        resource = action.resource
        if resource is not None and resource.kind == PRIMITIVE:
            opposite = _OPPOSITE.get(action.task)
            if opposite is not None and resource is not probed:
                key = operation_key(resource.id, opposite)
                found += [stop for stop in resource.work.actions_by_key.get(key, ()) if not stop.flags & PSEUDO]
        if resource is None or resource.kind == PRIMITIVE:
            waiting += [edge.action for edge in action.after if edge.marks & FIRST_IMPLIES_THEN]
        else:
            waiting += _following(cluster, probed, resource, action)
    return found


def _following(cluster: Cluster, probed: Resource, resource: Resource, action: Action) -> list[Action]:
    """Return the later actions that an action of a group, clone or bundle triggers, including actions of its
    members.
    """
    partner: Resource | None = None
    interleaved = resource.kind > GROUP and resource.settings.interleave
    if interleaved:
        partner = compatible_instance(cluster, probed, resource, UNKNOWN, False)
    following: list[Action] = []
    for edge in action.after:
        if not edge.marks & FIRST_IMPLIES_THEN:
            inner = edge.action.resource
            if probed.parent is resource or inner is None or inner.kind > GROUP or inner.parent is not resource:
                continue
            if interleaved and (partner is None or partner is not inner):
                continue
        following.append(edge.action)
    return following


def _order_instead_of_stop(wish: OrderingRequest) -> None:
    """Make the actions that are ordered after a resource's stop also wait for the resource's probes.

    A probe may find that the resource is running and still has to be stopped.
    """
    resource = wish.first_resource
    if resource is None or resource.kind != PRIMITIVE or resource is wish.then_resource:
        return
    if wish.first is not None:
        if wish.first.task != "stop":
            return
    elif not wish.first_key.endswith("_stop_0"):
        return
    probes = resource.work.actions_by_key.get(operation_key(resource.id, "monitor"))
    if not probes:
        return
    if wish.then is not None:
        thens = [wish.then]
    elif wish.then_resource is not None:
        thens = find_actions(wish.then_resource, wish.then_key, None)
    else:
        return
    marks = wish.marks if wish.marks in _PURE else ORDERED | (wish.marks & _KEPT)
    for probe in probes:
        for then in thens:
            if not _is_exempt(resource, probe, then):
                order_actions(probe, then, marks)


def _is_exempt(resource: Resource, probe: Action, then: Action) -> bool:
    if resource.launcher is not None and resource.launcher is then.resource and then.task == "stop":
        return True
    connection = probe.node.connection if probe.node is not None else None
    if connection is not None and connection is then.resource and then.task == "stop":
        # Avoid a loop: the probe may wait for the connection's start, which waits for this stop.
        return any(edge.action.resource is connection and edge.action.task == "start" for edge in probe.before)
    if then.task == "stonith" and then.meta.get("stonith_action") == "on" and then.node is probe.node:
        return True
    return then.task == "do_shutdown" and then.node is not probe.node
