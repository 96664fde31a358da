"""Assigns bundles: containers like instances of a clone, then what belongs to each, then what runs inside."""

from __future__ import annotations

from cib.values.scalars import INFINITY, MINUS_INFINITY
from pengine.placement.assigner import Assigner
from pengine.placement.colocations import add_colocation
from pengine.placement.instances import distribute_instances, sort_instances
from pengine.placement.primitive_assignment import print_scores_below
from pengine.run.ledger import set_score
from pengine.run.relations import Colocation
from pengine.run.working import BundleReplica, Cluster, Resource
from pengine.status.failcounts import reaches_threshold
from pengine.vocabulary import ABSENT


def assign_bundle(cluster: Cluster, assigner: Assigner, bundle: Resource) -> None:
    """Assign all replicas of a bundle; parts that have been assigned already stay as they are.

    It may be asked for again meanwhile by what its containers must be with, and then counts as assigned for that.
    """
    bundle.placement.assigning = True
    print_scores_below(cluster, bundle, "bundle")
    containers = sort_instances(cluster, bundle.instances())
    distribute_instances(
        cluster, assigner, bundle, containers, bundle.settings.clone_max, bundle.settings.clone_node_max
    )
    for replica in bundle.replicas:
        _assign_replica(cluster, assigner, bundle, replica)
    if bundle.bundled is not None:
        _confine_clone(cluster, bundle, bundle.bundled)
        assigner.assign(bundle.bundled, None, False)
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
    # What runs inside may, against all sense, have to be with its own bundle: the clone is not begun anew for that.
    underway = clone.placement.assigning
    clone.placement.assigning = True
    assigner.assign(child, node, False)
    clone.placement.assigning = underway


def _confine_clone(cluster: Cluster, bundle: Resource, clone: Resource) -> None:
    own = {replica.node.index for replica in bundle.replicas if replica.node is not None}
    for index, score in enumerate(clone.placement.allowed.scores):
        if score != ABSENT:
            set_score(cluster, clone, index, 0 if index in own else MINUS_INFINITY, "bundle", bundle.id)
