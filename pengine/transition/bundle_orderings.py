"""The implicit orderings within a bundle, including those of its probes."""

from __future__ import annotations

from pengine.constants import (
    FIRST_IMPLIES_THEN_GRAPHED,
    GUEST_ALLOWED,
    IF_ON_SAME_NODE,
    NESTED_REMOTE_PROBE,
    ORDERED,
    THEN_IMPLIES_FIRST,
    THEN_IMPLIES_FIRST_GRAPHED,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.working_set.action_creation import find_actions_exact, operation_key, order_tasks, request_ordering
from pengine.working_set.cluster_model import BundleReplica, Cluster, Node, Resource

_PROMOTABLE_PHASES = (
    ("stopped", "start"),
    ("stopped", "promote"),
    ("demoted", "stop"),
    ("demoted", "start"),
    ("demoted", "promote"),
    ("running", "promote"),
    ("demote", "demoted"),
)


def order_promotable_phases(cluster: Cluster, resource: Resource) -> None:
    """Order the phases of a promotable clone or bundle: demote, stop, start, promote."""
    for first, then in _PROMOTABLE_PHASES:
        order_tasks(cluster, resource, first, resource, then, ORDERED)


def order_container(cluster: Cluster, bundle: Resource, replica: BundleReplica) -> None:
    """Order a container's start and stop between the pseudo-actions that begin and complete its bundle's start and
    stop.
    """
    container = replica.container
    order_tasks(cluster, bundle, "start", container, "start", UNRUNNABLE_FIRST_BLOCKS | THEN_IMPLIES_FIRST_GRAPHED)
    if replica.child is not None:
        order_tasks(cluster, bundle, "stop", replica.child, "stop", THEN_IMPLIES_FIRST_GRAPHED)
    order_tasks(cluster, bundle, "stop", container, "stop", THEN_IMPLIES_FIRST_GRAPHED)
    order_tasks(cluster, container, "start", bundle, "running", FIRST_IMPLIES_THEN_GRAPHED)
    order_tasks(cluster, container, "stop", bundle, "stopped", FIRST_IMPLIES_THEN_GRAPHED)


def order_address(cluster: Cluster, replica: BundleReplica) -> None:
    """Order a replica's IP address to start before its container and to stop after it."""
    container = replica.container
    if replica.ip is not None:
        order_tasks(cluster, replica.ip, "start", container, "start", UNRUNNABLE_FIRST_BLOCKS | GUEST_ALLOWED)
        order_tasks(cluster, container, "stop", replica.ip, "stop", THEN_IMPLIES_FIRST | GUEST_ALLOWED)


def order_bundled_clone(cluster: Cluster, bundle: Resource, clone: Resource) -> None:
    """Order each action of the clone inside a bundle between the bundle's pseudo-actions that begin and complete it."""
    tasks = [("start", "running"), ("stop", "stopped")]
    if clone.settings.promotable:
        tasks += [("promote", "promoted"), ("demote", "demoted")]
    for task, done in tasks:
        order_tasks(cluster, bundle, task, clone, task, THEN_IMPLIES_FIRST_GRAPHED)
        order_tasks(cluster, clone, done, bundle, done, FIRST_IMPLIES_THEN_GRAPHED)


def order_replica_probes(cluster: Cluster, bundle: Resource, replica: BundleReplica, node: Node) -> None:
    """Order the probes of a bundle replica.

    The replica's container is probed before the other replicas start. The replica's remote connection is probed after
    its container has started.
    """
    container = replica.container
    key = operation_key(container.id, "monitor")
    if bundle.settings.clone_node_max == 1 and find_actions_exact(container, key, node):
        for other in bundle.replicas:
            if other is not replica:
                start = operation_key(other.container.id, "start")
                marks = ORDERED | IF_ON_SAME_NODE
                request_ordering(cluster, container, key, None, other.container, start, None, marks)
    connection = replica.connection
    if connection is None:
        return
    probe_key = operation_key(connection.id, "monitor")
    for probe in find_actions_exact(connection, probe_key, node):
        start = operation_key(container.id, "start")
        request_ordering(cluster, container, start, None, connection, probe_key, probe, NESTED_REMOTE_PROBE)
