"""The implicit orderings of resources, such as stop before start and the order of group members."""

from __future__ import annotations

from collections.abc import Iterator

from cib.values.scalars import MINUS_INFINITY
from pengine.constants import (
    BUNDLE,
    CLONE,
    FIRST_IMPLIES_THEN,
    FIRST_IMPLIES_THEN_GRAPHED,
    GROUP,
    IF_ON_SAME_NODE,
    IF_ON_SAME_NODE_OR_TARGET,
    IF_REQUIRED_ON_SAME_NODE,
    INTERMEDIATE_STOP,
    NEEDS_UNFENCING,
    OPTIONAL,
    ORDERED,
    PRIMITIVE,
    PROMOTED,
    PROMOTED_THEN_IMPLIES_FIRST,
    THEN_CANCELS_FIRST,
    THEN_IMPLIES_FIRST,
    THEN_IMPLIES_FIRST_GRAPHED,
    UNPROMOTED,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.placement.clone_instances import instance_number
from pengine.transition.bundle_orderings import (
    order_address,
    order_bundled_clone,
    order_container,
    order_promotable_phases,
)
from pengine.transition.unfencing import order_unfencing
from pengine.working_set.action_creation import global_pseudo_action, operation_key, order_tasks, request_ordering
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource
from pengine.working_set.constraint_types import Colocation


def add_internal_orderings(cluster: Cluster) -> None:
    """Add the implicit orderings of all resources that may need actions."""
    for resource in list(cluster.resources):
        if resource.work.shrinking:
            _add_for_shrinking(cluster, resource)
        elif not resource.work.settled:
            _add_for(cluster, resource)


def insert_internal_orderings(cluster: Cluster, position: int) -> None:
    """Insert the resources' implicit orderings at index `position` in the scheduler's list of orderings to apply.

    They are not simply appended, because the sequence of that list affects the order of the actions.
    """
    requests = cluster.ordering_requests
    cluster.ordering_requests = requests[:position]
    add_internal_orderings(cluster)
    cluster.ordering_requests += requests[position:]


def add_anticolocation_orderings(cluster: Cluster) -> None:
    """For each mandatory anti-colocation, make one resource leave a node before the other starts there."""
    for colocation in cluster.colocations:
        if colocation.score <= MINUS_INFINITY:
            _order_apart(cluster, colocation)


def _add_for(cluster: Cluster, resource: Resource) -> None:
    if resource.kind == PRIMITIVE:
        if resource.managed:
            _add_for_primitive(cluster, resource)
    elif resource.kind == GROUP:
        _add_for_group(cluster, resource)
    elif resource.kind == CLONE:
        _add_for_clone(cluster, resource)
    elif resource.kind == BUNDLE:
        _add_for_bundle(cluster, resource)


def _add_for_bundle(cluster: Cluster, bundle: Resource) -> None:
    """Add the implicit orderings of a bundle.

    The internal orderings of each child resource are added before the orderings between the children. The latter can
    create new actions, to which the internal orderings must not apply.
    """
    for replica in bundle.replicas:
        _add_for(cluster, replica.container)
        order_container(cluster, bundle, replica)
        if replica.ip is not None:
            _add_for(cluster, replica.ip)
            order_address(cluster, replica)
        if replica.connection is not None:
            _add_for(cluster, replica.connection)
    clone = bundle.bundled
    if clone is None:
        return
    _add_for_clone(cluster, clone)
    order_bundled_clone(cluster, bundle, clone)
    if clone.settings.promotable:
        order_promotable_phases(cluster, bundle)


def _add_for_primitive(cluster: Cluster, resource: Resource) -> None:
    order_tasks(cluster, resource, "stop", resource, "start", ORDERED | FIRST_IMPLIES_THEN | INTERMEDIATE_STOP)
    if resource.top().settings.promotable or resource.found.orig_role > UNPROMOTED:
        order_tasks(cluster, resource, "demote", resource, "stop", PROMOTED_THEN_IMPLIES_FIRST)
        order_tasks(cluster, resource, "start", resource, "promote", UNRUNNABLE_FIRST_BLOCKS)
    order_tasks(cluster, resource, "lrm_delete", resource, "monitor", IF_ON_SAME_NODE | THEN_CANCELS_FIRST)
    if resource.settings.requires == NEEDS_UNFENCING and not resource.is_fence_device:
        order_unfencing(cluster, resource)
    if resource.utilization and cluster.options.placement_strategy != "default":
        _order_load(cluster, resource)
    if resource.launcher is not None:
        _order_with_launcher(cluster, resource, resource.launcher)


def add_load_stopped_actions(cluster: Cluster) -> None:
    """Create the `load_stopped` pseudo-actions, which make starts on a node wait until stops have freed its capacity.

    Resources that the scheduler will skip because they need no actions are taken into account too.
    """
    if cluster.options.placement_strategy == "default":
        return
    by_name = sorted(cluster.nodes, key=lambda node: node.name)
    made: set[int] = set()
    for outermost in cluster.resources:
        indices = cluster.load_points[outermost.id] = set()
        for resource in _with_utilization(outermost):
            if len(indices) == len(by_name):
                break
            for node in (*resource.found.running_on, *(one for one in by_name if cluster.entry_exists(resource, one))):
                indices.add(node.index)
                if node.index not in made:
                    made.add(node.index)
                    _load_stopped_action(cluster, node)
    for index in sorted(cluster.left_out.load_points() - made) if cluster.left_out is not None else ():
        _load_stopped_action(cluster, cluster.nodes_by_index[index])


def _with_utilization(resource: Resource) -> Iterator[Resource]:
    """Yield the managed primitives within a resource that have utilization attributes.

    They are yielded in the same sequence in which `_add_for` adds their implicit orderings.
    """
    if resource.kind == PRIMITIVE and resource.managed and resource.utilization:
        yield resource
    parts = sorted(resource.children, key=instance_number) if resource.kind == CLONE else resource.children
    if resource.kind == BUNDLE:
        of_replicas = (part for one in resource.replicas for part in (one.container, one.ip, one.connection))
        parts = [part for part in (*of_replicas, resource.bundled) if part is not None]
    for part in parts:
        yield from _with_utilization(part)


def _load_stopped_action(cluster: Cluster, node: Node) -> Action:
    stopped = global_pseudo_action(cluster, f"load_stopped_{node.name}")
    if stopped.node is None:
        stopped.place(node)
        stopped.clear(OPTIONAL)
    return stopped


def _order_load(cluster: Cluster, resource: Resource) -> None:
    """Order a resource's actions so that a node's capacity is freed before it is used again.

    Stops come before the node's `load_stopped` pseudo-action, and starts come after it.
    """
    for node in resource.found.running_on:
        stopped = _load_stopped_action(cluster, node)
        key = operation_key(resource.id, "stop")
        request_ordering(cluster, resource, key, None, None, stopped.key, stopped, IF_ON_SAME_NODE_OR_TARGET)
    chosen = resource.placement.assigned
    nodes = cluster.nodes if resource.placement.unassigned else [chosen] if chosen is not None else []
    for node in sorted((node for node in nodes if cluster.entry_exists(resource, node)), key=lambda node: node.name):
        stopped = _load_stopped_action(cluster, node)
        for task in ("start", "migrate_to"):
            key = operation_key(resource.id, task)
            request_ordering(cluster, None, stopped.key, stopped, resource, key, None, IF_ON_SAME_NODE_OR_TARGET)


def _order_with_launcher(cluster: Cluster, resource: Resource, launcher: Resource) -> None:
    if resource.is_connection:
        order_tasks(cluster, launcher, "monitor", resource, "stop", ORDERED)
    inside = not resource.is_connection and (
        launcher.is_connection or any(item.is_connection for item in launcher.launched)
    )
    if not inside:
        order_tasks(cluster, launcher, "start", resource, "start", FIRST_IMPLIES_THEN | UNRUNNABLE_FIRST_BLOCKS)
        order_tasks(cluster, resource, "stop", launcher, "stop", THEN_IMPLIES_FIRST)


def _add_for_group(cluster: Cluster, group: Resource) -> None:
    order_tasks(cluster, group, "stop", group, "stopped", UNRUNNABLE_FIRST_BLOCKS)
    order_tasks(cluster, group, "stopped", group, "start", ORDERED)
    order_tasks(cluster, group, "start", group, "running", UNRUNNABLE_FIRST_BLOCKS)
    last_active: Resource | None = None
    previous: Resource | None = None
    promotable = group.top().settings.promotable
    for member in group.children:
        _add_for_primitive_if_managed(cluster, member)
        _order_member_with_group(cluster, group, member, previous is None, promotable)
        if not group.settings.ordered:
            marks = FIRST_IMPLIES_THEN | UNRUNNABLE_FIRST_BLOCKS | THEN_IMPLIES_FIRST_GRAPHED
            order_tasks(cluster, group, "start", member, "start", marks)
            if promotable:
                order_tasks(cluster, group, "promote", member, "promote", marks)
        elif previous is not None:
            _order_after_previous(cluster, member, previous, promotable)
            if member.found.running_on and not previous.found.running_on and last_active is not None:
                order_tasks(cluster, member, "stop", last_active, "stop", ORDERED)
        if member.found.running_on:
            last_active = member
        previous = member


def _add_for_primitive_if_managed(cluster: Cluster, member: Resource) -> None:
    if member.managed:
        _add_for_primitive(cluster, member)


def _order_member_with_group(
    cluster: Cluster, group: Resource, member: Resource, is_first: bool, promotable: bool
) -> None:
    down, done = _marks_of_member(group, is_first)
    order_tasks(cluster, group, "stop", member, "stop", down)
    order_tasks(cluster, member, "stop", group, "stopped", done)
    order_tasks(cluster, group, "start", member, "start", THEN_IMPLIES_FIRST_GRAPHED)
    up = UNRUNNABLE_FIRST_BLOCKS | FIRST_IMPLIES_THEN | FIRST_IMPLIES_THEN_GRAPHED
    order_tasks(cluster, member, "start", group, "running", up)
    if promotable:
        order_tasks(cluster, group, "demote", member, "demote", down)
        order_tasks(cluster, member, "demote", group, "demoted", done)
        order_tasks(cluster, group, "promote", member, "promote", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(cluster, member, "promote", group, "promoted", up)


def _marks_of_member(group: Resource, is_first: bool) -> tuple[int, int]:
    """Return the flags of the two orderings that tie a member's stop to the stop of its group.

    The first puts the member's stop after the group's `stop` pseudo-action. The second puts it before the group's
    `stopped` pseudo-action.
    """
    if group.settings.ordered and is_first:
        return THEN_IMPLIES_FIRST_GRAPHED | ORDERED, FIRST_IMPLIES_THEN
    return THEN_IMPLIES_FIRST_GRAPHED, FIRST_IMPLIES_THEN_GRAPHED


def _order_after_previous(cluster: Cluster, member: Resource, previous: Resource, promotable: bool) -> None:
    up = FIRST_IMPLIES_THEN | UNRUNNABLE_FIRST_BLOCKS
    order_tasks(cluster, previous, "start", member, "start", up)
    order_tasks(cluster, member, "stop", previous, "stop", ORDERED | INTERMEDIATE_STOP)
    if member.found.running_on and not previous.found.running_on:
        order_tasks(cluster, member, "stop", previous, "start", THEN_IMPLIES_FIRST | UNRUNNABLE_FIRST_BLOCKS)
    if promotable:
        order_tasks(cluster, previous, "promote", member, "promote", up)
        order_tasks(cluster, member, "demote", previous, "demote", ORDERED)


def _add_for_clone(cluster: Cluster, clone: Resource) -> None:
    order_tasks(cluster, clone, "stopped", clone, "start", ORDERED)
    order_tasks(cluster, clone, "start", clone, "running", UNRUNNABLE_FIRST_BLOCKS)
    order_tasks(cluster, clone, "stop", clone, "stopped", UNRUNNABLE_FIRST_BLOCKS)
    if clone.settings.promotable:
        order_tasks(cluster, clone, "demoted", clone, "stop", ORDERED)
        order_tasks(cluster, clone, "running", clone, "promote", UNRUNNABLE_FIRST_BLOCKS)
    instances = sorted((instance for instance in clone.children if not instance.work.settled), key=instance_number)
    for position, instance in enumerate(instances):
        _add_for(cluster, instance)
        order_tasks(cluster, clone, "start", instance, "start", UNRUNNABLE_FIRST_BLOCKS | THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(cluster, instance, "start", clone, "running", FIRST_IMPLIES_THEN_GRAPHED)
        order_tasks(cluster, clone, "stop", instance, "stop", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(cluster, instance, "stop", clone, "stopped", FIRST_IMPLIES_THEN_GRAPHED)
        if clone.settings.ordered:
            for later in instances[position + 1 :]:
                order_tasks(cluster, instance, "start", later, "start", ORDERED)
                order_tasks(cluster, later, "stop", instance, "stop", ORDERED)
    if clone.settings.promotable:
        _order_promotable(cluster, clone, instances)


def _add_for_shrinking(cluster: Cluster, clone: Resource) -> None:
    """Add only the stop orderings, for a clone that needs no actions other than stopping some instances."""
    order_tasks(cluster, clone, "stop", clone, "stopped", UNRUNNABLE_FIRST_BLOCKS)
    for instance in sorted((instance for instance in clone.children if not instance.work.settled), key=instance_number):
        for resource in _with_utilization(instance) if cluster.options.placement_strategy != "default" else ():
            _order_load(cluster, resource)
        if instance.kind == GROUP:
            _add_for_leaving_group(cluster, instance)
        order_tasks(cluster, clone, "stop", instance, "stop", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(cluster, instance, "stop", clone, "stopped", FIRST_IMPLIES_THEN_GRAPHED)


def _add_for_leaving_group(cluster: Cluster, group: Resource) -> None:
    order_tasks(cluster, group, "stop", group, "stopped", UNRUNNABLE_FIRST_BLOCKS)
    previous: Resource | None = None
    for member in group.children:
        down, done = _marks_of_member(group, previous is None)
        order_tasks(cluster, group, "stop", member, "stop", down)
        order_tasks(cluster, member, "stop", group, "stopped", done)
        if group.settings.ordered and previous is not None:
            order_tasks(cluster, member, "stop", previous, "stop", ORDERED | INTERMEDIATE_STOP)
        previous = member


def _order_promotable(cluster: Cluster, clone: Resource, instances: list[Resource]) -> None:
    order_promotable_phases(cluster, clone)
    previous: Resource | None = None
    for instance in instances:
        order_tasks(cluster, instance, "demote", instance, "promote", ORDERED)
        order_tasks(cluster, clone, "promote", instance, "promote", ORDERED)
        order_tasks(cluster, instance, "promote", clone, "promoted", ORDERED)
        order_tasks(cluster, clone, "demote", instance, "demote", THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(cluster, instance, "demote", clone, "demoted", FIRST_IMPLIES_THEN_GRAPHED)
        if clone.settings.ordered and previous is not None:
            order_tasks(cluster, previous, "promote", instance, "promote", ORDERED)
            order_tasks(cluster, instance, "demote", previous, "demote", ORDERED)
        previous = instance


def _order_apart(cluster: Cluster, colocation: Colocation) -> None:
    dependent, primary = colocation.dependent, colocation.primary
    dependent_losing, dependent_gaining = _role_tasks(colocation.dependent_role)
    primary_losing, primary_gaining = _role_tasks(colocation.primary_role)
    for losing in primary_losing:
        for gaining in dependent_gaining:
            order_tasks(cluster, primary, losing, dependent, gaining, IF_REQUIRED_ON_SAME_NODE)
    for losing in dependent_losing:
        for gaining in primary_gaining:
            order_tasks(cluster, dependent, losing, primary, gaining, IF_REQUIRED_ON_SAME_NODE)


def _role_tasks(role: int) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the names of the actions that take a resource out of a role, and of those that bring it into the role."""
    if role == PROMOTED:
        return ("demote",), ("promote",)
    if role == UNPROMOTED:
        return ("stop", "promote"), ("start", "demote")
    return ("stop",), ("start",)
