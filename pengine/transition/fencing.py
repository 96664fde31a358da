"""Schedule the fencing and shutdown of nodes, and order resource actions relative to them.

Data safety depends on two rules here. A resource that requires fencing starts only after every lost node has been
fenced, unless it restarts on a node that holds it (`pengine.working_set.holds`). A stop on a lost node is never sent
to that node, but is implied by its fencing.

Source: Pacemaker Explained, "Fencing". See also docs/design/scheduler.md.
"""

from __future__ import annotations

from itertools import product

from msgspec.structs import replace

from ipc.status_notices import state_topic
from pengine.constants import (
    ABSENT,
    FIRST_IMPLIES_THEN,
    GUEST_ALLOWED,
    NEEDS_FENCING,
    NEEDS_QUORUM,
    OPTIONAL,
    ORDERED,
    PSEUDO,
    RUNNABLE,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.graph import FREES_RESOURCES, Graph
from pengine.placement.restart_in_place import lost_instances
from pengine.status.migration_history import may_host_migratable
from pengine.transition.clone_notifications import order_notifications_after_fencing
from pengine.transition.probes import may_be_on_remote
from pengine.working_set.action_creation import (
    can_fence,
    fence_action,
    find_actions,
    newest_action,
    operation_key,
    order_actions,
    request,
)
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource
from pengine.working_set.holds import is_held_against, is_lost


def skip_lost_instances(cluster: Cluster) -> None:
    """Create no actions for the lost instances of the clones and bundles that are restricted to their holders.

    Their implied stops would make the whole clone wait for the fencing. The next run accounts for them.
    """
    skipped = [each for top in cluster.restricted if not top.work.shrinking for each in lost_instances(top)]
    for resource in skipped:
        resource.work.settled = True
        skipped += resource.children
    if skipped:
        cluster.actions = [each for each in cluster.actions if each.resource is None or not each.resource.work.settled]


def schedule_fencing_and_shutdowns(cluster: Cluster) -> None:
    """Create the fencing actions for unclean nodes, and the shutdown actions for nodes that requested one."""
    # An incremental run skips only managed resources.
    have_managed = bool(cluster.left_out) or any(_has_managed(resource) for resource in cluster.resources)
    dc_down: Action | None = None
    fencings: list[Action] = []
    shutdowns: list[Action] = []
    live = [node for node in cluster.nodes if node.kind == "cluster" and node.online and node.unclean]
    postponed: list[Action] = []
    for node in cluster.nodes:
        if node.is_guest:
            if node.reset and have_managed and can_fence(cluster, node) and not _is_skipped(node):
                order_after_fencing(cluster, fence_guest(cluster, node))
            continue
        if have_managed and node.unclean and can_fence(cluster, node):
            is_late = cluster.state.as_run and node.kind == "cluster" and not node.seen
            reason = "startup fencing: node was not seen within initdead" if is_late else "node is unclean"
            fencing = fence_action(cluster, node, None, False, reason)
            if cluster.state.as_run and (node.maintenance or cluster.restricted):
                fencing.meta[FREES_RESOURCES.removeprefix("CRM_meta_")] = "true"
            order_after_fencing(cluster, fencing)
            if node is cluster.dc:
                dc_down = fencing
            elif live and _lacks_only_a_member(cluster, node):
                postponed.append(fencing)
            else:
                if fencings and not cluster.options.concurrent_fencing:
                    order_actions(fencings[-1], fencing, ORDERED)
                fencings.append(fencing)
        elif node.kind == "cluster" and node.online and node.shutdown:
            shutdown = _shutdown_action(cluster, node)
            if node is cluster.dc:
                dc_down = shutdown
            else:
                shutdowns.append(shutdown)
        if node.unclean and not can_fence(cluster, node):
            cluster.note(
                f"node {node.name} is unclean and cannot be fenced, so its resources cannot be recovered",
                topic=state_topic(node.name),
            )
    for member, fencing in product(live, postponed):
        order_actions(fence_action(cluster, member, None, True, None), fencing, ORDERED)
    if dc_down is None:
        return
    if dc_down.task == "do_shutdown":
        for earlier in (*reversed(shutdowns), *postponed):
            order_actions(earlier, dc_down, ORDERED)
    if cluster.options.concurrent_fencing:
        for fencing in reversed(fencings):
            order_actions(fencing, dc_down, ORDERED)
    elif fencings:
        order_actions(fencings[-1], dc_down, ORDERED)


def _is_skipped(guest: Node) -> bool:
    return guest.connection is not None and guest.connection.work.settled


def _lacks_only_a_member(cluster: Cluster, node: Node) -> bool:
    """Return whether a remote node's connection is healthy but has no cluster node to run on.

    Such a remote node is fenced only after the cluster nodes that are unclean but still online. If their fencing fails,
    one of them can still run the connection.
    """
    connection = node.connection
    if not cluster.state.as_run or connection is None:
        return False
    return connection.placement.assigned is None and not connection.found.failed


def _has_managed(resource: Resource) -> bool:
    return resource.managed or any(_has_managed(child) for child in resource.children)


def _shutdown_action(cluster: Cluster, node: Node) -> Action:
    key = f"do_shutdown-{node.name}"
    shutdown = request(cluster, None, key, "do_shutdown", node, False)
    for stop in reversed(list(cluster.actions)):
        resource = stop.resource
        if resource is None or stop.node is not node or stop.task != "stop":
            continue
        if resource.maintenance or node.maintenance or not (resource.managed or resource.found.blocked):
            continue
        stop.clear(OPTIONAL)
        order_actions(stop, shutdown, ORDERED | UNRUNNABLE_FIRST_BLOCKS)
    if cluster.state.as_run:
        _order_after_probes(cluster, shutdown)
    shutdown.meta["op_no_wait"] = "true"
    return shutdown


def _order_after_probes(cluster: Cluster, shutdown: Action) -> None:
    """Order a node's shutdown after its probes.

    A node that leaves cleanly reports to its peers which resources it leaves running. It needs the probe results to do
    so.
    """
    for action in cluster.actions:
        resource = action.resource
        if (
            resource is not None
            and action.node is shutdown.node
            and action.key == operation_key(resource.id, "monitor")
        ):
            order_actions(action, shutdown, ORDERED)


def order_after_fencing(cluster: Cluster, fencing: Action) -> None:
    """Order every resource's actions with respect to the fencing of a node."""
    for resource in cluster.resources:
        _order_resource(cluster, resource, fencing)


def _order_resource(cluster: Cluster, resource: Resource, fencing: Action) -> None:
    if resource.children:
        for child in resource.children:
            _order_resource(cluster, child, fencing)
    elif resource.managed and not resource.work.settled:
        _order_starts(cluster, resource, fencing)
        _order_stops(cluster, resource, fencing)
        if cluster.state.as_run:
            _order_migration_checks(cluster, resource, fencing)


def _order_starts(cluster: Cluster, resource: Resource, fencing: Action) -> None:
    target = fencing.node
    assert target is not None
    # Otherwise a guest node that cannot be stopped would block the connections to all other remote nodes.
    is_never_there = cluster.state.as_run and _is_never_in(cluster, resource, target)
    for action in reversed(resource.work.actions):
        if action.needs == NEEDS_FENCING:
            if action.node is None or not is_held_against(cluster, target, resource, action.node, action.task):
                order_actions(fencing, action, ORDERED)
        elif (
            action.needs == NEEDS_QUORUM
            and action.task == "start"
            and resource.placement.allowed.scores[target.index] != ABSENT
            and not (is_never_there or _is_known_on(resource, target))
        ):
            order_actions(fencing, action, ORDERED | UNRUNNABLE_FIRST_BLOCKS)


def with_holds(graph: Graph, cluster: Cluster) -> Graph:
    """Return the graph with `held_against` set, so that the DC does not withhold a restart for a lost remote node."""
    lost = [node for node in cluster.nodes if node.is_remote_kind and is_lost(node)]
    found: dict[int, tuple[str, ...]] = {}
    for action in cluster.actions if lost else ():
        if action.task in ("start", "promote") and action.resource is not None and action.node is not None:
            held = (each for each in lost if is_held_against(cluster, each, action.resource, action.node, action.task))
            found[action.id] = tuple(each.name for each in held)
    if not any(found.values()):
        return graph
    synapses = (
        replace(synapse, actions=tuple(replace(each, held_against=found.get(each.id, ())) for each in synapse.actions))
        for synapse in graph.synapses
    )
    return replace(graph, synapses=tuple(synapses))


def _is_never_in(cluster: Cluster, resource: Resource, node: Node) -> bool:
    return node.is_guest and not may_be_on_remote(cluster, resource, node)


def _is_known_on(resource: Resource, node: Node) -> bool:
    if node.index in resource.found.known_on:
        return True
    parent = resource.parent
    return not resource.settings.unique and parent is not None and node.index in parent.found.known_on


def _order_stops(cluster: Cluster, resource: Resource, fencing: Action) -> None:
    target = fencing.node
    assert target is not None
    implied = resource.needs_fencing or target.is_guest
    top = resource.top()
    for stop in find_actions(resource, operation_key(resource.id, "stop"), target):
        # The node cannot run the stop, so its fencing implies the stop.
        stop.set(PSEUDO | RUNNABLE)
        if implied:
            if not _is_bundled(resource):
                order_actions(fencing, stop, GUEST_ALLOWED)
            parent_stop = newest_action(top, "stop", None)
            if parent_stop is not None:
                order_actions(fencing, parent_stop, GUEST_ALLOWED)
        if resource.settings.notify:
            order_notifications_after_fencing(cluster, resource, stop, fencing)
    for demote in find_actions(resource, operation_key(resource.id, "demote"), target):
        if demote.node is None or (demote.node.online and not demote.node.unclean and not resource.found.failed):
            continue
        demote.set(PSEUDO | RUNNABLE)
        if implied and not _is_bundled(resource):
            order_actions(fencing, demote, GUEST_ALLOWED | ORDERED)


def _order_migration_checks(cluster: Cluster, resource: Resource, fencing: Action) -> None:
    """Make the stops and probes of a live-migratable resource wait for the fencing of a lost node.

    Until the lost node is fenced, it can still migrate the resource to another node. An earlier stop or probe there
    would not prove that the resource is stopped.
    """
    assert fencing.node is not None
    if _is_never_in(cluster, resource, fencing.node):
        return  # avoid a loop: the fencing of a guest node waits for the probes of its launcher
    # If the source's history was cleaned up, only the target's history shows the migration.
    sources = (cluster.node_by_name.get(source) for each, source, _ in cluster.possible_arrivals if each is resource)
    if resource.is_connection or not (may_host_migratable(fencing.node, resource) or fencing.node in sources):
        return
    for action in resource.work.actions:
        looks = action.task == "stop" or action.key == operation_key(resource.id, "monitor")
        if looks and action.node is not None and not action.node.unclean:
            order_actions(fencing, action, ORDERED | UNRUNNABLE_FIRST_BLOCKS)


def _is_bundled(resource: Resource) -> bool:
    parent = resource.top().parent
    return parent is not None


# Guest nodes are fenced by stopping or recovering their launcher, not by a fence device.


def fence_guest(cluster: Cluster, node: Node) -> Action:
    """Create the pseudo-action that fences a guest node, ordered after the actions that really stop the guest."""
    connection = node.connection
    assert connection is not None
    launcher = connection.launcher
    assert launcher is not None
    stop = newest_action(launcher, "stop", None)
    start = newest_action(launcher, "start", None)
    operation = "off" if start is None else "reboot"
    fencing = fence_action(cluster, node, operation, False, "guest is unclean")
    fencing.set(PSEUDO | RUNNABLE)
    fencing.clear(OPTIONAL)
    if cluster.state.as_run and not launcher.managed:
        fencing.clear(RUNNABLE)  # No action stops the guest, so it may keep running.
    marks = UNRUNNABLE_FIRST_BLOCKS | FIRST_IMPLIES_THEN
    # Pacemaker waits for only one stop. During a migration, however, the guest may survive on a second node.
    for each in tuple(launcher.work.actions_by_task.get("stop", ())):
        if each.flags & PSEUDO and each.node is not None:
            order_actions(fence_action(cluster, each.node, None, False, None), fencing, marks)
        else:
            order_actions(each, fencing, marks)
    if stop is None:
        connection_stop = newest_action(connection, "stop", None)
        if connection_stop is not None:
            order_actions(connection_stop, fencing, ORDERED)
        if cluster.state.as_run:
            _order_after_launcher_probes(launcher, fencing)
    return fencing


def _order_after_launcher_probes(launcher: Resource, fencing: Action) -> None:
    """Order a guest node's fencing after the probes of the virtual machine or container resource that hosts it.

    After a resource refresh, that resource appears to be stopped until it has been probed.
    """
    for probe in launcher.work.actions_by_key.get(operation_key(launcher.id, "monitor"), ()):
        # Skip a probe that waits for a connection, because it may in turn wait for this fencing.
        connection = probe.node.connection if probe.node is not None else None
        if connection is None or connection.placement.assigned in connection.found.running_on:
            order_actions(probe, fencing, ORDERED)
