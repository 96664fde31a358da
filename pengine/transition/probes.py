"""Schedule the probes that discover where resources are active before anything is started.

Source: Pacemaker Explained, "Probes". See also docs/design/scheduler.md.
"""

from __future__ import annotations

from cib.values.attribute_names import base_name
from cib.values.scalars import MINUS_INFINITY
from ipc.access.placeholders import MARK
from ipc.access.secret_masking import is_secret
from pengine.constants import (
    ABSENT,
    BUNDLE,
    CLONE,
    GROUP,
    OPTIONAL,
    ORDERED,
    PRIMITIVE,
    PROBE_EXCLUSIVE,
    PROBE_NEVER,
    PROMOTED,
    RUNNABLE,
    STOPPED,
    UNKNOWN,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.placement.clone_instances import sort_by_number
from pengine.placement.node_ranking import assigned_nodes
from pengine.status.erased_operation_history import awaiting_probes
from pengine.status.stale_bundle_connections import is_stale_connection
from pengine.transition.bundle_orderings import order_replica_probes
from pengine.transition.remote_orderings import is_failed_remote, is_probed_before_migration
from pengine.transition.unfencing import order_after_unfencing
from pengine.working_set.action_creation import fence_node, operation_key, request, request_ordering
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource
from pengine.working_set.resources import parameters_on


def schedule_probes(cluster: Cluster) -> None:
    """Schedule a probe for each resource on each usable node where its state is unknown."""
    if cluster.options.enable_startup_probes:
        _schedule_discovery(cluster)
    _probe_erased(cluster)


def _schedule_discovery(cluster: Cluster) -> None:
    clones: dict[str, _ProbeInstances] = {}
    unknown: list[Resource] | None = None
    for node in cluster.nodes:
        if not (node.online or _is_unseen_guest(cluster, node)):
            if is_failed_remote(node) and not (cluster.state.as_run and node.is_known_down):
                fence_node(cluster, node, "the connection is unrecoverable")
            continue
        if node.unclean or not node.discovery or _is_retired(cluster, node):
            continue
        if unknown is None:  # computed once; usually short in a running cluster
            online = {node.index for node in cluster.nodes if node.online or _is_unseen_guest(cluster, node)}
            unknown = [resource for resource in cluster.resources if not _is_known(resource, online)]
        for resource in unknown:
            _probe(cluster, resource, node, clones)


def _probe_erased(cluster: Cluster) -> None:
    """Probe the resources that were active when their history was erased, even where discovery is disabled."""
    erased = list(awaiting_probes(cluster))
    if not erased:
        return
    probes = (action for action in cluster.actions if action.task == "monitor" and not action.interval_ms)
    probed = {(_history_name(action.resource), action.node) for action in probes if action.resource}
    for resource, node in erased:
        is_up = (node.online or _is_unseen_guest(cluster, node)) and not (node.unclean or node.is_known_down)
        if is_up and (_history_name(resource), node) not in probed and _is_unknown_on(cluster, resource, node):
            _create_probe(cluster, resource, node)


def _is_retired(cluster: Cluster, node: Node) -> bool:
    """Return whether a deleted remote node is known to be down, although its connection is not stopped yet."""
    if not cluster.state.as_run or node.connection is None or not node.connection.removed:
        return False
    # Such a node is created from its connection's history, after the node states were read.
    states = (each.attributes for each in cluster.state.node_status if each.name == node.name)
    return any(state.get("in_ccm") == "0" and state.get("emptied") == "1" for state in states)


def _history_name(resource: Resource) -> str:
    return base_name(resource.id) if resource.anonymous() else resource.id


def _is_unseen_guest(cluster: Cluster, node: Node) -> bool:
    """Return whether a guest node may be running although the status has no record of it."""
    launcher = node.connection.launcher if node.connection is not None else None
    if not cluster.state.as_run or launcher is None:
        return False
    if node.may_run_something or node.is_known_down:
        return False
    members = {each.index for each in cluster.nodes if each.online and not each.is_remote_kind}
    return bool(launcher.found.running_on) or not _is_known(launcher, members)


def _is_known(resource: Resource, nodes: set[int]) -> bool:
    """Return whether a resource's state is known on all these nodes, so that it needs no probes."""
    if resource.kind == PRIMITIVE:
        return nodes <= resource.found.known_on.keys()
    if resource.kind == GROUP:
        return all(_is_known(member, nodes) for member in resource.children)
    if resource.kind == BUNDLE or resource.settings.unique or resource.placement.exclusive_discovery:
        return False
    sort_by_number(resource)
    if not resource.children or resource.children[0].kind != PRIMITIVE:
        return False
    known: set[int] = set()
    for instance in resource.children:
        known.update(instance.found.known_on)
    return nodes <= known


class _ProbeInstances:
    """Selects which instance of an anonymous clone to probe on each node.

    It chooses an instance that has operation history on the node or is assigned to the node.
    """

    __slots__ = ("_assigned", "_first", "_known")

    def __init__(self, clone: Resource) -> None:
        self._first = clone.children[0]
        self._known: dict[int, Resource] = {}
        self._assigned: dict[int, Resource] = {}
        for instance in clone.children:
            for index in instance.found.known_on:
                self._known.setdefault(index, instance)
            for node in assigned_nodes(instance):
                self._assigned.setdefault(node.index, instance)

    def on(self, node: Node) -> Resource:
        """Return the instance to probe on a node."""
        return self._known.get(node.index) or self._assigned.get(node.index, self._first)


def _probe(cluster: Cluster, resource: Resource, node: Node, clones: dict[str, _ProbeInstances]) -> None:
    if resource.kind == PRIMITIVE:
        _probe_primitive(cluster, resource, node)
    elif resource.kind == CLONE:
        _probe_clone(cluster, resource, node, clones)
    elif resource.kind == BUNDLE:
        _probe_bundle(cluster, resource, node, clones)
    else:
        for child in resource.children:
            _probe(cluster, child, node, clones)


def _probe_bundle(cluster: Cluster, bundle: Resource, node: Node, clones: dict[str, _ProbeInstances]) -> None:
    for replica in bundle.replicas:
        if replica.ip is not None:
            _probe(cluster, replica.ip, node, clones)
        if replica.child is not None and node is replica.node:
            _probe(cluster, replica.child, node, clones)
        _probe(cluster, replica.container, node, clones)
        if replica.connection is not None:
            _probe(cluster, replica.connection, node, clones)
        order_replica_probes(cluster, bundle, replica, node)


def _probe_clone(cluster: Cluster, clone: Resource, node: Node, clones: dict[str, _ProbeInstances]) -> None:
    sort_by_number(clone)
    if clone.id in cluster.departures:
        return  # a partially scheduled clone has already been probed on all nodes
    if clone.placement.exclusive_discovery:
        table = clone.placement.allowed
        if table.scores[node.index] == ABSENT or table.modes[node.index] != PROBE_EXCLUSIVE:
            table.scores[node.index] = ABSENT
            return
    if clone.settings.unique:
        for instance in clone.children:
            _probe(cluster, instance, node, clones)
        return
    chosen = clones.get(clone.id)
    if chosen is None:
        chosen = clones[clone.id] = _ProbeInstances(clone)
    _probe(cluster, chosen.on(node), node, clones)


def _probe_primitive(cluster: Cluster, resource: Resource, node: Node) -> None:
    is_due = _is_unknown_on(cluster, resource, node) and _allows_discovery(resource, node)
    if is_due and not _withholds_secrets(cluster, resource, node):
        _create_probe(cluster, resource, node)


def _withholds_secrets(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether a probe would send secrets to a remote or guest node from which the resource is banned."""
    if not (cluster.state.as_run and node.is_remote_kind) or resource.top().kind == BUNDLE:
        return False
    lineage = [resource]
    while (parent := lineage[-1].parent) is not None:
        lineage.append(parent)
    locations = [each for item in lineage for each in item.locations if node.index in each.scores]
    is_banned = any(each.role == UNKNOWN and each.scores[node.index] <= MINUS_INFINITY for each in locations)
    if not is_banned or any(each.sets_mode for each in locations):
        return False
    return any(value == MARK or is_secret(name) for name, value in parameters_on(cluster, resource, node).items())


def _is_unknown_on(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether a primitive has no result on a node, and is of a kind that can be probed there."""
    if node.is_remote_kind and not may_be_on_remote(cluster, resource, node):
        return False
    if resource.launcher is not None and not resource.is_connection:
        return False
    return not (resource.removed or resource.not_run or node.index in resource.found.known_on)


def _allows_discovery(resource: Resource, node: Node) -> bool:
    """Return whether the `resource-discovery` options of a primitive's location constraints allow a probe on a node."""
    table = resource.placement.allowed
    absent = table.scores[node.index] == ABSENT
    mode = node.mode if absent else table.modes[node.index]
    if resource.placement.exclusive_discovery or resource.top().placement.exclusive_discovery:
        return not absent and mode == PROBE_EXCLUSIVE
    return mode != PROBE_NEVER


def may_be_on_remote(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether this type of resource can run on a remote or guest node."""
    if resource.is_fence_device or resource.is_connection:
        return False
    if not node.is_guest:
        return True
    # A guest node cannot host another guest node, but it can host a container. The DC records the container's host.
    nested = (cluster.node_by_name.get(item.id.lower()) for item in resource.launched if item.is_connection)
    return all(each is not None and each.status_attributes.get("host") == node.name for each in nested)


def _guest_stays(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether a guest node stays up during the transition, so that a resource can be probed on it.

    If not, this function also makes the resource's start wait until the guest's virtual machine or container has been
    probed or stopped.
    """
    connection = node.connection
    assert connection is not None
    guest = connection.launcher
    assert guest is not None
    top = resource.top()
    start = operation_key(top.id, "start")
    if guest.found.orig_role == STOPPED:
        host = guest.placement.assigned
        if (host is not None and host.index not in guest.found.known_on) or _is_unseen_guest(cluster, node):
            probe = operation_key(guest.id, "monitor")
            request_ordering(cluster, guest, probe, None, top, start, None, ORDERED)
        return False
    moving = guest.placement.assigned is not None and guest.placement.assigned not in guest.found.running_on
    ends = node.reset or node.unclean or guest.found.failed or guest.placement.next_role == STOPPED
    if ends or (moving and not is_probed_before_migration(cluster, connection)):
        # The guest's stop replaces the probe. A live migration would keep the resource running inside.
        guest.work.must_stop = cluster.state.as_run and not node.is_known_down
        stop = operation_key(guest.id, "stop")
        request_ordering(cluster, guest, stop, None, top, start, None, ORDERED)
        return False
    # The probe waits for the restart of a stale connection, which is impossible while the connection is unmanaged.
    return node.online and (connection.managed or not is_stale_connection(cluster, connection))


def _create_probe(cluster: Cluster, resource: Resource, node: Node) -> None:
    if node.is_guest and not _guest_stays(cluster, resource, node):
        return
    probe = request(cluster, resource, operation_key(resource.id, "monitor"), "monitor", node, False)
    probe.clear(OPTIONAL)
    order_after_unfencing(cluster, resource, node, probe, ORDERED)
    _set_expected_rc(probe, resource, node)
    top = resource.top()
    if top.kind != CLONE:
        top = resource
    marks = ORDERED
    if not probe.flags & RUNNABLE and not top.found.running_on:
        marks |= UNRUNNABLE_FIRST_BLOCKS
    for task, order in (("start", marks), ("reload-agent", ORDERED)):
        target = top if task == "start" else resource
        key = operation_key(target.id, task)
        request_ordering(cluster, resource, probe.key, probe, target, key, None, order)


def _set_expected_rc(probe: Action, resource: Resource, node: Node) -> None:
    if node not in resource.found.running_on:
        probe.meta["op_target_rc"] = "7"
    elif resource.found.orig_role == PROMOTED:
        probe.meta["op_target_rc"] = "8"
