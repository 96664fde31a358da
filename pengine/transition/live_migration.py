"""Live migration: moving a resource without stopping it first.

Source: Pacemaker Explained, "Migrating resources".
"""

from __future__ import annotations

from pengine.constants import (
    FIRST_ELSE_THEN,
    MIGRATABLE,
    OPTIONAL,
    ORDERED,
    PSEUDO,
    RUNNABLE,
    UNMIGRATABLE_THEN_BLOCKS,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.working_set.action_creation import first_action, operation_key, order_tasks, request, request_task
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource


def may_migrate(resource: Resource, current: Node) -> bool:
    """Return whether a resource can move to its assigned node by live migration."""
    assigned = resource.placement.assigned
    return (
        resource.settings.allow_migrate
        and resource.managed
        and not resource.work.must_stop
        and not resource.found.failed
        and not resource.found.start_pending
        and not current.unclean
        and assigned is not None
        and not assigned.unclean
        and not _is_restarting_guest(assigned)
    )


def _is_restarting_guest(node: Node) -> bool:
    """Return whether a guest node is about to be recovered or moved, which makes it an unsafe migration target."""
    launcher = node.connection.launcher if node.connection is not None else None
    if launcher is None:
        return False
    return launcher.found.failed or any(host is not launcher.placement.assigned for host in launcher.found.running_on)


def add_migration_actions(cluster: Cluster, resource: Resource, current: Node) -> None:
    """Create the `migrate_to` and `migrate_from` actions for a resource that may migrate live.

    The ordinary stop and start are also created, in case order constraints later rule out the live migration.
    """
    assigned = resource.placement.assigned
    assert assigned is not None
    start = request_task(cluster, resource, "start", assigned, True)
    stop = request_task(cluster, resource, "stop", current, True)
    migrate_to: Action | None = None
    partial = resource.found.migration_target is not None
    if not partial:
        migrate_to = _request(cluster, resource, "migrate_to", current, current, assigned)
    migrate_from = _request(cluster, resource, "migrate_from", assigned, current, assigned)
    if migrate_to is not None:
        migrate_to.needs = start.needs
        if not resource.is_connection:
            migrate_to.meta["record-pending"] = "true"
        order_tasks(cluster, resource, "monitor", resource, "migrate_to", ORDERED)
        # Both steps run, or neither does. Pacemaker can keep migrate_from after it has dropped migrate_to.
        marks = ORDERED | UNMIGRATABLE_THEN_BLOCKS | UNRUNNABLE_FIRST_BLOCKS
        order_tasks(cluster, resource, "migrate_to", resource, "migrate_from", marks)
    else:
        migrate_from.needs = start.needs
        order_tasks(cluster, resource, "monitor", resource, "migrate_from", ORDERED)
        if cluster.state.as_run and not resource.is_connection:
            request_task(cluster, resource, "stop", assigned, False).set(MIGRATABLE)  # see drop_fallback_stops
    start.set(MIGRATABLE | PSEUDO)
    stop.set(MIGRATABLE)
    order_tasks(cluster, resource, "migrate_from", resource, "stop", ORDERED | UNMIGRATABLE_THEN_BLOCKS)
    order_tasks(
        cluster,
        resource,
        "migrate_from",
        resource,
        "start",
        ORDERED | UNMIGRATABLE_THEN_BLOCKS | FIRST_ELSE_THEN,
    )


def drop_fallback_stops(cluster: Cluster) -> None:
    """Remove the unneeded stop on the target node of each half-finished live migration that can be completed.

    Order constraints can force a restart instead of completing the migration. The resource must then be stopped on the
    target as well as on the source. The scheduler therefore always creates that stop before it applies the orderings.
    """
    for resource, _, target in cluster.possible_arrivals:
        arrival, stop = first_action(resource, "migrate_from", target), first_action(resource, "stop", target)
        if arrival is not None and stop is not None and arrival.flags & RUNNABLE:
            stop.set(OPTIONAL)


def _request(cluster: Cluster, resource: Resource, task: str, node: Node, source: Node, target: Node) -> Action:
    action = request(cluster, resource, operation_key(resource.id, task), task, node, True)
    action.set(MIGRATABLE)
    action.meta["migrate_source"] = source.name
    action.meta["migrate_target"] = target.name
    return action
