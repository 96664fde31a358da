"""Match each operation history to the resource that it belongs to.

The history of an anonymous clone has no meaningful instance number, so instances are allocated as the histories are
read. A history that matches no configured resource produces a removed (orphaned) resource.
"""

from __future__ import annotations

from cib.values.attribute_names import base_name
from pengine.constants import CLONE, PRIMITIVE
from pengine.document.cluster_state import EMPTY_BLOCK, ResourceDefinition, ResourceHistory
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.nodes import add_node
from pengine.working_set.resources import add_instance, build_resource, link_connection, mark_removed
from pengine.working_set.score_change_log import ban_everywhere


def find_history_owner(cluster: Cluster, node: Node, history: ResourceHistory) -> Resource | None:
    """Return the resource or clone instance that an operation history belongs to, or None."""
    if _was_unique(cluster, history.id):
        return cluster.removed_instances.get(history.id)
    if cluster.departing:
        departing = cluster.departing.get((base_name(history.id), node.index))
        if departing is not None:
            departing.history_id = history.id
            return departing
    resource = _named_primitive(cluster, node, history.id)
    if resource is None:
        return None
    top = resource.top()
    if top.kind == CLONE and top.parent is None and not top.settings.unique:
        resource = _choose_instance(cluster, node, top, base_name(history.id))
    if resource is not None and history.id not in (resource.id, resource.history_id):
        resource.history_id = history.id
    return resource


def configured_resource(cluster: Cluster, node: Node, name: str) -> Resource | None:
    """Return the configured primitive that has this name in a node's operation history.

    Return None if it was removed from the configuration, or belongs to a bundle replica beyond the configured number.
    """
    resource = _named_primitive(cluster, node, name)
    if resource is None or _was_unique(cluster, name):
        return None
    top = resource.outermost()
    surplus = (each for each in top.replicas if each.offset >= top.settings.clone_max)
    is_surplus = any(resource in (each.ip, each.container, each.connection, each.child) for each in surplus)
    return None if top.removed or is_surplus else resource


def _was_unique(cluster: Cluster, name: str) -> bool:
    """Return whether a history's name has an instance number although the primitive is now in an anonymous clone.

    The clone must not adopt such an instance. Its actions have no number, so a stop would leave the instance running.
    """
    if ":" not in name or not cluster.state.as_run or base_name(name) == name:
        return False
    first = cluster.by_id.get(f"{base_name(name)}:0")
    return first is not None and first.anonymous()


def _named_primitive(cluster: Cluster, node: Node, name: str) -> Resource | None:
    """Return the primitive that has this name in a node's operation history, or None.

    For an anonymous clone outside a bundle, an arbitrary instance is returned.
    """
    resource = cluster.by_id.get(name)
    if resource is not None and resource.removed and cluster.state.as_run:
        # A leftover outside the bundle must not take the histories of the replicas that are read after it.
        resource = _bundled_instance(node, name) or resource
    if resource is None:
        resource = cluster.by_id.get(f"{base_name(name)}:0")
        if resource is None or resource.settings.unique:
            return None
    elif resource.kind != PRIMITIVE:
        return None
    top = resource.top()
    if top.kind == CLONE and top.parent is not None:
        return next((item.child for item in top.parent.replicas if item.node is node), None)
    return resource


def _bundled_instance(node: Node, name: str) -> Resource | None:
    """Return the anonymous clone instance on the bundle node `node`, if its ID without the instance number is
    `name`.
    """
    container = node.connection.launcher if node.connection is not None else None
    instance = container.role_object() if container is not None else None
    return instance if instance is not None and instance.anonymous() and instance.base_id == name else None


def is_same_agent(resource: Resource, history: ResourceHistory) -> bool:
    """Return whether a history was recorded for the agent that the resource is now configured with."""
    return (
        resource.type == history.type
        and resource.standard == history.standard
        and (resource.provider or "") == (history.provider or "")
    )


def first_location(resource: Resource) -> Node | None:
    """Return the first node on which a resource or a descendant is active or has a pending operation."""
    if resource.kind == PRIMITIVE:
        return resource.found.running_on[0] if resource.found.running_on else resource.found.pending_node
    for child in resource.children:
        node = first_location(child)
        if node is not None:
            return node
    return None


def _member(instance: Resource, base: str) -> Resource | None:
    if instance.kind == PRIMITIVE:
        return instance if instance.base_id == base or instance.history_id == base else None
    return next((child for child in instance.children if child.base_id == base), None)


def _instances_on(clone: Resource, node: Node) -> list[Resource]:
    """Return the clone's instances that are active or pending on `node`, in instance order.

    An instance that is on several nodes counts only for the first of them.
    """
    there = clone.located.get(node.index, _NO_INSTANCES)
    if len(there) > 1:
        there = [instance for instance in clone.children if instance in there]
    return [instance for instance in there if first_location(instance) is node]


_NO_INSTANCES: list[Resource] = []


def _free_member(clone: Resource, node: Node, base: str) -> Resource | None:
    """Return the primitive named `base` in the first clone instance that has not been matched to any node's history
    yet.
    """
    instances = clone.children
    while clone.occupied < len(instances) and first_location(instances[clone.occupied]) is not None:
        clone.occupied += 1
    for position in range(clone.occupied, len(instances)):
        instance = instances[position]
        if instance.found.blocked or (position > clone.occupied and first_location(instance) is not None):
            continue
        member = _member(instance, base)
        if member is not None and member.found.pending_node in (None, node):
            return member
    return None


def _choose_instance(cluster: Cluster, node: Node, clone: Resource, base: str) -> Resource | None:
    """Choose which instance of an anonymous clone a node's operation history belongs to, and return its primitive.

    `base` is the ID of the primitive without an instance number.
    """
    chosen: Resource | None = None
    taken = False
    for instance in _instances_on(clone, node):
        chosen = _member(instance, base)
        if chosen is None:
            continue
        if not chosen.found.running_on:
            break
        taken = True
        chosen = None
    if chosen is None and not taken:
        chosen = _free_member(clone, node, base)
    if (
        chosen is not None
        and not chosen.needs_fencing
        and (not node.online or node.unclean)
        and not node.is_guest
        and clone.settings.clone_max != len(cluster.nodes)
    ):
        chosen = None  # a lost node must not use up an instance that another node may need
    if chosen is None:
        extra = add_instance(cluster, clone, len(clone.children))
        chosen = _member(extra, base) if extra is not None else None
    return chosen


def removed_resource(cluster: Cluster, node: Node, history: ResourceHistory) -> Resource:
    """Create a resource that appears in the operation history but is no longer configured."""
    attributes = {"id": history.id, "class": history.standard, "type": history.type}
    if history.provider is not None:
        attributes["provider"] = history.provider
    definition = ResourceDefinition(
        tag="primitive",
        id=history.id,
        standard=history.standard,
        provider=history.provider,
        type=history.type,
        attributes=attributes,
        meta=EMPTY_BLOCK,
        parameters=EMPTY_BLOCK,
        utilization=EMPTY_BLOCK,
    )
    was_unique = _was_unique(cluster, history.id)
    # A group or clone may now have this id, but the history belongs to a former primitive.
    configured = cluster.by_id.pop(history.id, None)
    resource = build_resource(cluster, definition, None, None)
    assert resource is not None
    resource.operations = ()  # A monitor would lack the parameters.
    if was_unique:
        cluster.removed_instances[history.id] = cluster.by_id.pop(history.id)
        if configured is not None:
            cluster.by_id[history.id] = configured
    mark_removed(resource)
    cluster.resources.append(resource)
    if history.standard == "ocf" and history.provider == "pacemaker" and history.type == "remote":
        if history.id.lower() not in cluster.node_by_id:
            add_node(cluster, history.id, history.id, "remote", 0)
        link_connection(cluster, resource)
        remote = cluster.node_by_id[history.id.lower()]
        remote.shutdown = True
        # The node states were read before this node existed.
        states = (each.attributes for each in cluster.state.node_status if (each.id or "").lower() == remote.id.lower())
        remote.status_attributes = next(states, {})
    if history.container is not None:
        cluster.removed_launched.append((resource, history.container))
    if not cluster.options.stop_removed_resources:
        resource.managed = False
    else:
        ban_everywhere(cluster, resource, "removed", history.id)
    return resource


def link_removed_launched(cluster: Cluster) -> None:
    """Link resources that are no longer configured to the container or virtual machine resources that they run in.

    This is a separate step, because the hosting resource may appear only in an operation history that is read later.
    """
    waiting: list[tuple[Resource, str]] = []
    for resource, container in cluster.removed_launched:
        launcher = cluster.by_id.get(container)
        if launcher is None:
            waiting.append((resource, container))
            continue
        resource.launcher = launcher
        launcher.launched.append(resource)
        if resource.is_connection:
            link_connection(cluster, resource)
    cluster.removed_launched = waiting
