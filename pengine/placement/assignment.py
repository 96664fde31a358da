"""Assign all resources to nodes, processing each top-level resource together with its dependencies."""

from __future__ import annotations

from cib.values.scalars import INFINITY, MINUS_INFINITY
from pengine.constants import ABSENT, BUNDLE, CLONE, GROUP, PRIMITIVE, PROMOTED
from pengine.placement.assignment_interface import Assigner
from pengine.placement.bundle_promotion import last_host, postpone_relocated_replicas
from pengine.placement.clone_instances import distribute_instances, sort_by_number, sort_instances
from pengine.placement.colocation_chains import ColocationChains
from pengine.placement.colocation_scores import add_dependent_preferences
from pengine.placement.colocations import add_colocation, this_with_colocations, with_this_colocations
from pengine.placement.node_ranking import find_guests, find_usable_nodes
from pengine.placement.primitive_assignment import assign_primitive, snapshot_scores_recursively
from pengine.placement.promotion import add_promotion_scores, choose_promoted, make_unpromoted
from pengine.placement.undo_assignment import assign_nowhere
from pengine.placement.utilization import sort_resources
from pengine.status.failcounts import reaches_threshold
from pengine.working_set.cluster_model import BundleReplica, Cluster, Node, Resource
from pengine.working_set.constraint_types import Colocation
from pengine.working_set.partial_clone_scheduling import PartialClone
from pengine.working_set.score_change_log import set_score
from pengine.working_set.simulation_output import ORIGINAL, REMAINING, FreeCapacity, record_output
from pengine.working_set.skipped_resources import AssignmentKey, SkippedResources

_BUNDLE_CONNECTION = 10_000
"""The score of the optional colocation between a bundle's connection and its container."""


class ClusterAssigner(Assigner):
    """Assigns resources to nodes, using the appropriate algorithm for a primitive, group, clone or bundle."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.chains = ColocationChains(cluster)

    def assign(self, resource: Resource, prefer: Node | None, stop_if_fail: bool) -> Node | None:
        """Assign a resource and return its node, or None for a clone or bundle. See `Assigner.assign`."""
        if resource.kind == PRIMITIVE:
            return assign_primitive(self._cluster, self, resource, prefer, stop_if_fail)
        if resource.kind == GROUP:
            return assign_group(self._cluster, self, resource, prefer, stop_if_fail)
        if resource.kind == BUNDLE:
            assign_bundle(self._cluster, self, resource)
        else:
            assign_clone(self._cluster, self, resource, prefer, stop_if_fail)
        return None


def assign_resources(cluster: Cluster) -> None:
    """Assign all resources to nodes.

    Remote node connections are assigned first, so that other resources can then be placed on the remote nodes.
    """
    assigner = ClusterAssigner(cluster)
    find_usable_nodes(cluster)
    find_guests(cluster)
    ranks = sort_resources(cluster) if cluster.options.placement_strategy != "default" else {}
    _record_capacities(cluster, ORIGINAL)
    if any(node.is_remote_kind for node in cluster.nodes):
        for resource in cluster.resources:
            if resource.is_connection:
                assigner.assign(resource, resource.found.migration_target, True)
    if cluster.left_out is None:
        for resource in cluster.resources:
            if not (resource.is_connection and not resource.placement.unassigned):
                assigner.assign(resource, None, True)
    else:
        _assign_incrementally(cluster, assigner, cluster.left_out, ranks)
    _record_capacities(cluster, REMAINING)


def _assign_incrementally(
    cluster: Cluster, assigner: ClusterAssigner, left_out: SkippedResources, ranks: dict[str, AssignmentKey]
) -> None:
    """Assign resources to nodes in an incremental scheduler run, and record the placements in `Cluster.taken`.

    Resources that the run skips still count towards the load of their nodes. They are counted in the same order as in a
    full run, so that the placement is the same.
    """
    nodes = cluster.nodes_by_index
    places = [
        None
        if resource.removed and not ranks
        else left_out.assignment_key(resource.id, resource.priority, ranks.get(resource.id, ()))
        for resource in cluster.resources
    ]  # computed first, because role assignment changes priorities
    for resource, place in zip(cluster.resources, places, strict=True):
        if resource.is_connection and not resource.placement.unassigned:
            continue
        left_out.apply_load(nodes, place)
        before = [node.assigned_count for node in nodes]
        assigner.assign(resource, None, True)
        cluster.taken[resource.id] = {
            node.index: node.assigned_count - count
            for node, count in zip(nodes, before, strict=True)
            if node.assigned_count != count
        }
    left_out.apply_load(nodes, None)


def _record_capacities(cluster: Cluster, comment: str) -> None:
    for node in cluster.nodes:
        if not node.is_guest:  # guest nodes use the capacity of their hosts
            record_output(cluster, FreeCapacity(comment, node.name, dict(node.utilization)))


def add_internal_colocations(cluster: Cluster) -> None:
    """Add the implicit colocations of group members, and of resources with their containers or virtual machines."""
    for resource in list(cluster.resources):
        _add_implicit_colocations(cluster, resource)


def _add_implicit_colocations(cluster: Cluster, resource: Resource) -> None:
    if resource.kind == CLONE and resource.settings.ordered:
        sort_by_number(resource)
    for child in resource.children:
        _add_implicit_colocations(cluster, child)
        if resource.kind == BUNDLE:
            _colocate_with_container(cluster, resource, child)
    if resource.kind == GROUP and resource.settings.collocated:
        for earlier, later in zip(resource.children, resource.children[1:], strict=False):
            add_colocation(
                cluster,
                Colocation(
                    "group:members", later, earlier, INFINITY, influence=later.settings.critical, explicit=False
                ),
            )
    if resource.kind == PRIMITIVE and resource.managed:
        _primitive_internal(cluster, resource)


def _primitive_internal(cluster: Cluster, resource: Resource) -> None:
    if resource.launcher is not None:
        node = _launched_in(cluster, resource)
        if node is not None:
            for index, score in enumerate(resource.placement.allowed.scores):
                if score != ABSENT and index != node.index:
                    set_score(cluster, resource, index, MINUS_INFINITY, "container", resource.launcher.id)
        else:
            in_bundle = resource.parent is not None and resource.parent.kind == BUNDLE
            if resource.is_connection and not in_bundle:
                _ban_remote_nodes(cluster, resource.launcher, "container")
            score = _BUNDLE_CONNECTION if resource.is_connection and in_bundle else INFINITY
            colocation = Colocation("#resource-with-container", resource, resource.launcher, score, explicit=False)
            add_colocation(cluster, colocation)
            if in_bundle and resource.is_connection and _prefers_remote_host(cluster, resource.launcher):
                # The connection is banned from remote nodes, and would pull a stopped container away from them.
                resource.launcher.with_this.remove(colocation)
    if resource.is_connection or resource.is_fence_device:
        _ban_remote_nodes(cluster, resource, "remote")


def _prefers_remote_host(cluster: Cluster, container: Resource) -> bool:
    """Return whether a bundle's container has a positive score on a remote node, or last ran on one and left data
    there.
    """
    previous, scores = last_host(cluster, container), container.placement.allowed.scores
    remotes = (node for node in cluster.nodes if node.kind == "remote")
    return cluster.state.as_run and any(node is previous or scores[node.index] > 0 for node in remotes)


def _colocate_with_container(cluster: Cluster, bundle: Resource, child: Resource) -> None:
    for replica in bundle.replicas:
        if replica.ip is child:
            add_colocation(
                cluster, Colocation("#ip-with-container", child, replica.container, INFINITY, explicit=False)
            )


def _launched_in(cluster: Cluster, resource: Resource) -> Node | None:
    """Return the remote or guest node to which a resource's `container` meta attribute confines it, or None."""
    if resource.is_connection or resource.launcher is None:
        return None
    launcher = resource.launcher
    if launcher.is_connection:
        return cluster.node_by_id.get(launcher.id.lower())
    for launched in launcher.launched:
        if launched.is_connection:
            return cluster.node_by_id.get(launched.id.lower())
    return None


def _ban_remote_nodes(cluster: Cluster, resource: Resource, source: str) -> None:
    for node in cluster.nodes:
        if node.connection is not None and resource.placement.allowed.scores[node.index] != ABSENT:
            set_score(cluster, resource, node.index, MINUS_INFINITY, source, node.name)


# Groups


def assign_group(
    cluster: Cluster, assigner: Assigner, group: Resource, prefer: Node | None, stop_if_fail: bool
) -> Node | None:
    """Assign a group's members to nodes, in order.

    Return the node of the first member that was assigned, or None if the group has `collocated=false`.
    """
    if not group.placement.unassigned:
        return group.placement.assigned
    if group.placement.assigning:
        return None
    group.placement.assigning = True
    group.found.orig_role = group.children[0].found.orig_role
    snapshot_scores_recursively(cluster, group, "group")
    first: Node | None = None
    for member in group.children:
        node = assigner.assign(member, prefer, stop_if_fail)
        if first is None:
            first = node
    group.placement.next_role = group.children[0].placement.next_role
    group.placement.assigning = False
    group.placement.unassigned = False
    return first if group.settings.collocated else None


# Clones


def assign_clone(
    cluster: Cluster, assigner: Assigner, clone: Resource, prefer: Node | None, stop_if_fail: bool
) -> None:
    """Assign all instances of a clone and give them their roles."""
    if not clone.placement.unassigned or clone.placement.assigning:
        return
    departure = cluster.departures.get(clone.id)
    if departure is not None:
        _assign_departing(clone, departure)
        return
    clone.placement.assigning = True
    if clone.settings.promotable:
        add_promotion_scores(cluster, clone)
    for colocation in this_with_colocations(clone):
        assigner.assign(colocation.primary, prefer, stop_if_fail)
    for colocation in with_this_colocations(clone):
        add_dependent_preferences(cluster, clone, colocation)
    snapshot_scores_recursively(cluster, clone, "clone")
    clone.children = sort_instances(cluster, clone.children)
    clone.work.changes.count += 1
    clone.placement.in_order = False
    distribute_instances(
        cluster, assigner, clone, clone.children, clone.settings.clone_max, clone.settings.clone_node_max
    )
    if clone.settings.promotable:
        choose_promoted(cluster, clone)
    clone.placement.unassigned = False
    clone.placement.assigning = False


def _assign_departing(clone: Resource, departure: PartialClone) -> None:
    """Assign the clone instances that are affected when nodes become unavailable, in an incremental scheduler run.

    An instance that takes over from a lost promoted instance is promoted on its current node. The other affected
    instances are stopped.
    """
    if clone.settings.promotable:
        make_unpromoted(clone)
    for instance in clone.children:
        node = instance.found.running_on[0] if instance.found.running_on else None
        if node is None or node.index not in departure.heirs:
            assign_nowhere(instance)
            continue
        # The instance already counts towards its node's load as a skipped resource.
        instance.placement.assigned = node
        instance.placement.next_role = PROMOTED
        instance.placement.unassigned = False
        instance.count_change()
    clone.placement.unassigned = False


# Bundles


def assign_bundle(cluster: Cluster, assigner: Assigner, bundle: Resource) -> None:
    """Assign a bundle to nodes: first the containers, then their IP addresses and connections, and then the primitive.

    Resources that are already assigned keep their nodes. Applying a colocation of the containers can re-enter this
    function. The bundle is marked as assigned as soon as that nested call returns.
    """
    bundle.placement.assigning = True
    snapshot_scores_recursively(cluster, bundle, "bundle")
    containers = sort_instances(cluster, bundle.instances())
    distribute_instances(
        cluster, assigner, bundle, containers, bundle.settings.clone_max, bundle.settings.clone_node_max
    )
    for replica in bundle.replicas:
        _assign_replica(cluster, assigner, bundle, replica)
    if bundle.bundled is not None:
        _confine_clone(cluster, bundle, bundle.bundled)
        assigner.assign(bundle.bundled, None, False)
        postpone_relocated_replicas(cluster, bundle)
    bundle.placement.assigning = False
    bundle.placement.unassigned = False


def _assign_replica(cluster: Cluster, assigner: Assigner, bundle: Resource, replica: BundleReplica) -> None:
    if replica.ip is not None:
        assigner.assign(replica.ip, None, False)
    host = replica.container.placement.assigned
    connection = replica.connection
    if connection is not None:
        if host is not None and host.is_remote_kind and host.connection is not None:
            add_colocation(
                cluster,
                Colocation("#replica-remote-with-host-remote", connection, host.connection, INFINITY, explicit=False),
            )
        assigner.assign(connection, None, False)
    child, node = replica.child, replica.node
    if child is None or node is None:
        return
    for index, score in enumerate(child.placement.allowed.scores):
        if score == ABSENT:
            continue
        if index != node.index:
            set_score(cluster, child, index, MINUS_INFINITY, "bundle", bundle.id)
        elif not reaches_threshold(cluster, child, node):
            set_score(cluster, child, index, INFINITY, "bundle", bundle.id)
    clone = child.parent
    assert clone is not None
    # The bundled primitive may be colocated with its own bundle. That must not restart the clone's assignment.
    underway = clone.placement.assigning
    clone.placement.assigning = True
    assigner.assign(child, node, False)
    clone.placement.assigning = underway


def _confine_clone(cluster: Cluster, bundle: Resource, clone: Resource) -> None:
    own = {replica.node.index for replica in bundle.replicas if replica.node is not None}
    for index, score in enumerate(clone.placement.allowed.scores):
        if score != ABSENT:
            set_score(cluster, clone, index, 0 if index in own else MINUS_INFINITY, "bundle", bundle.id)
