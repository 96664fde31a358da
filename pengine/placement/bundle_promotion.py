"""Keep a promotable bundle's primary on a replica that has the data.

A replica keeps its name when its container moves, but its data stays on the old host. Agents identify the last primary
by that name, so an empty replica can claim the highest promotion score as soon as it starts. Pacemaker would promote
it. These rules apply only with `ClusterState.as_run`.
"""

from __future__ import annotations

from pengine.constants import PROMOTED
from pengine.placement.undo_assignment import postpone
from pengine.working_set.cluster_model import BundleReplica, Cluster, Node, Resource


def promotable_replica(cluster: Cluster, part: Resource) -> BundleReplica | None:
    """Return the replica of a promotable bundle that a container or a clone instance belongs to."""
    bundle = part.outermost()
    if not cluster.state.as_run or bundle.bundled is None or not bundle.bundled.settings.promotable:
        return None
    return next((replica for replica in bundle.replicas if part in (replica.container, replica.child)), None)


def last_host(cluster: Cluster, container: Resource) -> Node | None:
    """Return the host on which a container of a promotable bundle ran last, if the status records it."""
    replica = promotable_replica(cluster, container)
    if replica is None or replica.node is None or replica.container is not container:
        return None
    status = replica.node.status_attributes
    return cluster.node_by_name.get((status.get("host") or status.get("last_host", "")).lower())


def is_relocated(cluster: Cluster, replica: BundleReplica) -> bool:
    """Return whether a replica has run before and is now assigned to a different host."""
    container = replica.container
    host = container.placement.assigned
    if host is None or replica.node is None:
        return False
    if container.found.running_on:
        return host not in container.found.running_on
    return bool(replica.node.status_attributes) and host is not last_host(cluster, container)


def postpone_relocated_replicas(cluster: Cluster, bundle: Resource) -> None:
    """Delay the start of bundle replicas that move to a new host, so that a replica that kept its data is promoted
    first.

    A later transition starts the delayed replicas. The controller reruns the scheduler after every start or promotion
    in a container.
    """
    if not bundle.replicas or promotable_replica(cluster, bundle.replicas[0].container) is None:
        return
    relocated = [replica for replica in bundle.replicas if is_relocated(cluster, replica)]
    staying = [replica for replica in bundle.replicas if replica not in relocated]
    if any(map(_remains_primary, staying)) or not any(map(_may_become_primary, staying)):
        return
    for replica in relocated:
        for part in (replica.child, replica.connection, replica.container, replica.ip):
            if part is not None and part.managed:
                postpone(part)


def _remains_primary(replica: BundleReplica) -> bool:
    instance = replica.child
    return instance is not None and instance.found.orig_role == instance.placement.next_role == PROMOTED


def _may_become_primary(replica: BundleReplica) -> bool:
    """Return whether the replica is about to be promoted, or about to start and report its promotion score."""
    instance = replica.child
    if instance is None or replica.container.placement.assigned is None or instance.placement.assigned is None:
        return False
    if not (instance.managed and replica.container.managed) or instance.found.failed or replica.container.found.failed:
        return False
    return instance.placement.next_role == PROMOTED or not instance.found.running_on


def count_untracked_containers(cluster: Cluster, clone: Resource) -> int:
    """Count a bundle's containers that could not be stopped and may hold a promoted instance unknown to the cluster.

    After split brain, one replica can have containers on several hosts, but the status section has the operation
    history of only one of them.
    """
    count = 0
    for replica in clone.outermost().replicas if cluster.state.as_run else ():
        tracked = replica.node.status_attributes.get("host") if replica.node is not None else None
        if tracked is not None and replica.container.found.blocked:
            count += sum(host.name != tracked for host in replica.container.found.running_on)
    return count
