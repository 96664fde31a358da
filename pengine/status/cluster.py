"""Build the current cluster state from the parsed CIB. Status displays need only this part of the scheduler."""

from __future__ import annotations

from collections.abc import Collection

from cib.values.scalars import is_true
from ipc.status_notices import Topic
from pengine.constants import PRIMITIVE
from pengine.document.cluster_state import ClusterState
from pengine.document.nvset_evaluation import evaluate
from pengine.graph import Suspended
from pengine.options import options_of
from pengine.status.erased_operation_history import has_unprobed_claim
from pengine.status.status_reader import read_status
from pengine.working_set.bundles import build_bundle
from pengine.working_set.cluster_model import Cluster
from pengine.working_set.nodes import build_nodes
from pengine.working_set.partial_clone_scheduling import PartialClone
from pengine.working_set.resources import build_resources


def read_cluster(
    state: ClusterState,
    now: int,
    *,
    sanitized: bool = False,
    assumes_claims: bool = False,
    departures: dict[str, PartialClone] | None = None,
    confirmed: Collection[str] = (),
) -> Cluster:
    """Build the scheduler's model of the cluster's current state, without scheduling anything.

    Two arguments speed up an incremental run. `departures` maps a clone ID to the instances that need actions, and the
    clone's other instances are left out. `confirmed` lists the primitives that are already known to run with their
    current parameters.
    """
    cluster = Cluster(state, now)
    if departures is not None:
        cluster.departures = departures
    cluster.confirmed = confirmed
    cluster.sanitized = sanitized
    cluster.assumes_claims = assumes_claims
    for sentence in state.told:
        cluster.note(sentence)
    _read_options(cluster)
    cluster.fence_device_exists = cluster.options.have_watchdog
    build_nodes(cluster)
    build_resources(cluster, build_bundle)
    unmanaged = (each for each in cluster.by_id.values() if not each.managed and each.kind == PRIMITIVE)
    cluster.unmanaged = frozenset(each.base_id for each in unmanaged)
    read_status(cluster)
    return cluster


def for_display(cluster: Cluster) -> Cluster:
    """Return a model in which claimed resources count as active until their probes finish."""
    if any(has_unprobed_claim(each) for status in cluster.state.node_status for each in status.resources):
        return read_cluster(cluster.state, cluster.now, sanitized=cluster.sanitized, assumes_claims=True)
    return cluster


def suspended_in(cluster: Cluster) -> Suspended:
    """Return the resources and nodes whose management is suspended."""
    nodes = (
        node.name
        for node in cluster.nodes
        if is_true(node.attributes.get("maintenance")) or (node.connection and node.connection.id in cluster.unmanaged)
    )
    return Suspended(cluster.unmanaged, frozenset(nodes))


def blocked_in(cluster: Cluster) -> frozenset[str]:
    """Return the IDs of the primitives that a failure has blocked."""
    return frozenset(each.base_id for each in cluster.by_id.values() if each.found.blocked)


def _read_options(cluster: Cluster) -> None:
    state = cluster.state
    options = options_of(evaluate(state.options, cluster.context), halts_before_takeover=state.halts_before_takeover)
    cluster.options = options
    cluster.quorate = is_true(state.attributes.get("have-quorum"))
    cluster.unfencing = state.any_unfencing
    policy = "fence" if options.no_quorum_policy == "suicide" else options.no_quorum_policy
    if policy == "fence":
        panic = state.attributes.get("no-quorum-panic", "0")
        if not options.fencing_enabled or (not cluster.quorate and panic in ("", "0")):
            policy = "stop"
    cluster.quorum_policy = policy
    if not cluster.quorate:
        cluster.note(f"the cluster has no quorum: no-quorum-policy {policy} applies", topic=Topic("no-quorum"))
