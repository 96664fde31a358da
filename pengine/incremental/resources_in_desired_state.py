"""Find the settled resources: those that are in their desired state and that no other action can affect.

In a running cluster, nearly all resources are settled. Their stops, starts and monitors would be optional and runnable,
and such actions have no effect through orderings. The scheduler therefore creates no actions or orderings for them,
unless the caller requests a complete run.

A resource is settled only if all resources connected to it by constraints are settled too, because an action for one
may require an action for another.
"""

from __future__ import annotations

from pengine.constants import BUNDLE, GROUP, OPTIONAL, PRIMITIVE, PROMOTED, RESCHEDULE, STARTED, STOPPED, UNKNOWN
from pengine.transition.recurring_operations import is_recurring, outdated_monitors
from pengine.working_set.action_creation import can_fence
from pengine.working_set.cluster_model import Cluster, Resource
from pengine.working_set.resources import parse_role

_Operations = set[tuple[str, int]]
"""Recurring operations by name and interval in milliseconds."""


def mark_settled(cluster: Cluster) -> None:
    """Mark the resources that are already in their desired state, so that the scheduler creates no actions for them.

    Call this after resources have been assigned to nodes and probes have been scheduled.
    """
    if not may_skip_settled(cluster):
        return
    search = _Search(cluster)
    for resource in cluster.resources:
        if search.is_settled(resource):
            _mark(resource, resting=True)
    ties = _constraint_graph(cluster)
    _unsettle_connected(cluster, ties, search.surplus)
    for clone, resting, shrinking in search.unsettled_clones:
        if clone.id not in ties:
            clone.work.shrinking = shrinking
            departure = cluster.departures.get(clone.id)
            clone.work.settled_tasks = _tasks_of(resting) if departure is None else departure.tasks
            for instance in resting:
                _mark(instance, resting=True)
    for resource in cluster.resources:
        _set_default_roles(resource)
    # Active recurring monitors are represented as actions. Later stages can skip those of settled resources.
    cluster.actions = [
        action for action in cluster.actions if action.resource is None or not action.resource.work.settled
    ]


def may_skip_settled(cluster: Cluster) -> bool:
    """Return whether the scheduler may skip the resources that are already in their desired state.

    A cluster-wide condition, such as loss of quorum, rules this out. The result is the same before and after resources
    are assigned to nodes.
    """
    options = cluster.options
    return (
        cluster.quorate
        and not cluster.unfencing
        and not options.stop_all_resources
        and not cluster.state.operation_defaults.has_rules
        and (cluster.fence_device_exists or not options.fencing_enabled)
        # A resource that depends on an impossible fencing is stopped, even if it would otherwise keep running.
        and not any(node.reset or (node.unclean and not can_fence(cluster, node)) for node in cluster.nodes)
    )


def _mark(resource: Resource, *, resting: bool) -> None:
    resource.work.settled = resting
    for child in resource.children:
        _mark(child, resting=resting)


def _set_default_roles(resource: Resource) -> None:
    """Set the next role of primitives that the scheduler skips: Started if they are assigned to a node, otherwise
    Stopped.
    """
    for child in resource.children:
        _set_default_roles(child)
    if resource.work.settled and resource.kind == PRIMITIVE and resource.placement.next_role == UNKNOWN:
        resource.placement.next_role = STOPPED if resource.placement.assigned is None else STARTED


class _Search:
    """Checks which resources need no actions, caching the expected monitors of each resource definition."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._expected: dict[tuple[int, int], _Operations | None] = {}
        self.surplus: set[str] = set()
        """The ids of the clones that have an inactive, unassigned instance."""
        self.unsettled_clones: list[tuple[Resource, list[Resource], bool]] = []
        """The clones that need actions but whose instances are independent.

        Each entry holds the clone, the instances that need no actions, and whether all other instances only have to
        stop.
        """

    def is_settled(self, resource: Resource) -> bool:
        """Return whether a resource and all its descendants need no actions."""
        if resource.removed:
            return False
        if resource.kind == PRIMITIVE:
            return self._primitive_runs(resource)
        if resource.work.actions:
            return False
        if resource.kind == GROUP:
            return all(self.is_settled(member) for member in resource.children)
        if resource.kind == BUNDLE:
            return False
        return self._is_clone_settled(resource)

    def _is_clone_settled(self, clone: Resource) -> bool:
        resting: list[Resource] = []
        idle: list[Resource] = []
        others: list[Resource] = []
        for instance in clone.children:
            (resting if self.is_settled(instance) else idle if _is_idle(instance) else others).append(instance)
        if idle:
            self.surplus.add(clone.id)
        if others and not (clone.settings.notify or clone.settings.ordered or self._cluster.options.remove_after_stop):
            shrinking = all(_leaves(instance) for instance in others)
            self.unsettled_clones.append((clone, resting + idle if shrinking else resting, shrinking))
        return not others

    def _primitive_runs(self, resource: Resource) -> bool:
        """Return whether a primitive already runs on its assigned node, in the desired role and with its configured
        monitors.
        """
        node = resource.placement.assigned
        if node is None or len(resource.found.running_on) != 1 or resource.found.running_on[0] is not node:
            return False
        role = resource.placement.next_role
        if role == UNKNOWN:
            role = STARTED
        return (
            role == resource.found.orig_role
            and role != STOPPED
            and node.kind == "cluster"
            and node.available()
            and not _is_special(resource)
            and self._has_its_monitors(resource, role)
            and not outdated_monitors(self._cluster, resource, node)
        )

    def _has_its_monitors(self, resource: Resource, role: int) -> bool:
        running: _Operations = set()
        for action in resource.work.actions:
            if action.flags & RESCHEDULE or not action.flags & OPTIONAL or not action.interval_ms:
                return False
            if action.node is not resource.placement.assigned:
                return False
            running.add((action.task, action.interval_ms))
        key = (id(resource.definition), role)
        if key not in self._expected:
            self._expected[key] = _expected_operations(resource, role)
        return running == self._expected[key]


def _is_special(resource: Resource) -> bool:
    """Return whether a primitive always needs full scheduling, for example because it has failed or is migrating."""
    return (
        not resource.managed
        or resource.found.blocked
        or resource.found.failed
        or resource.found.start_pending
        or resource.work.reload
        or resource.is_connection
        or resource.launcher is not None
        or bool(resource.launched)
        or bool(resource.found.dangling_sources)
        or resource.found.migration_source is not None
        or resource.found.migration_target is not None
        or resource.found.pending_task is not None
        or resource.found.lock_node is not None
    )


def _expected_operations(resource: Resource, role: int) -> _Operations | None:
    """Return the recurring operations that a primitive should have in a role.

    Return None if the primitive needs full scheduling, because one of its operations is for the Stopped role or depends
    on a rule.
    """
    expected: _Operations = set()
    for operation in resource.operations:
        if operation.meta.has_rules or operation.parameters.has_rules:
            return None
        if not is_recurring(resource, operation):
            continue
        wanted = parse_role(operation.attributes.get("role")) or UNKNOWN
        if wanted == STOPPED:
            return None
        if wanted == role or (wanted == UNKNOWN and role != PROMOTED):
            expected.add((operation.name, operation.interval_ms))
    return expected


def _tasks_of(resting: list[Resource]) -> tuple[str, ...]:
    """Return the names of the optional actions, such as `start` and `stop`, that were omitted for skipped clone
    instances.

    `resting` lists the instances that the scheduler skips because they are already in their desired state. A full run
    would create these actions for them without executing them.
    """
    if not resting:
        return ()
    # A group in a promotable clone has pseudo-actions for promotion and demotion, whatever its role.
    has_promotion_actions = any(
        instance.top().settings.promotable if instance.children else instance.found.orig_role == PROMOTED
        for instance in resting
    )
    return ("start", "stop", "promote", "demote") if has_promotion_actions else ("start", "stop")


def _is_idle(instance: Resource) -> bool:
    """Return whether a clone instance is unused: neither active nor assigned to a node."""
    if instance.work.actions or instance.removed:
        return False
    if instance.kind == PRIMITIVE:
        return (
            instance.placement.assigned is None
            and not instance.found.running_on
            and instance.found.orig_role <= STOPPED
            and instance.placement.next_role <= STOPPED
            and not _is_special(instance)
            and all(
                parse_role(operation.attributes.get("role")) != STOPPED for operation in instance.definition.operations
            )
        )
    return all(_is_idle(member) for member in instance.children)


def _leaves(instance: Resource) -> bool:
    """Return whether a clone instance must stop on an unavailable node and is not assigned to another."""
    if instance.kind == PRIMITIVE:
        if instance.placement.assigned is not None or len(instance.found.running_on) != 1:
            return False
        node = instance.found.running_on[0]
        # The instance can be stopped only on a reachable node, or by fencing.
        stoppable = (node.online and not node.pending) or node.unclean
        return (
            stoppable
            and not node.available()
            and not instance.removed
            and instance.found.orig_role < PROMOTED
            and not _is_special(instance)
        )
    return all(_leaves(member) for member in instance.children)


def _constraint_graph(cluster: Cluster) -> dict[str, list[str]]:
    """Return a map from each top-level resource to the resources that colocations or orderings link it to.

    Actions that belong to no resource appear in the map too, under their action key.
    """
    ties: dict[str, list[str]] = {}
    for colocation in cluster.colocations:
        _connect(ties, colocation.dependent.outermost().id, colocation.primary.outermost().id)
    for wish in cluster.ordering_requests:
        first = wish.first_resource.outermost().id if wish.first_resource is not None else wish.first_key
        then = wish.then_resource.outermost().id if wish.then_resource is not None else wish.then_key
        _connect(ties, first, then)
    return ties


def _connect(ties: dict[str, list[str]], left: str, right: str) -> None:
    if left != right:
        ties.setdefault(left, []).append(right)
        ties.setdefault(right, []).append(left)


def _unsettle_connected(cluster: Cluster, ties: dict[str, list[str]], surplus: set[str]) -> None:
    """Stop the scheduler from skipping any resource that is linked by constraints to a resource that needs actions.

    Resources linked to a clone with an unused instance are not skipped either, because an instance that cannot start
    may block their starts.
    """
    outermost = {resource.id: resource for resource in cluster.resources}
    awake = [resource.id for resource in cluster.resources if not resource.work.settled]
    awake += [clone for clone in surplus if clone in ties]
    seen = set(awake)
    while awake:
        name = awake.pop()
        found = outermost.get(name)
        if found is not None and found.work.settled:
            _mark(found, resting=False)
        for neighbour in ties.get(name, ()):
            if neighbour not in seen:
                seen.add(neighbour)
                awake.append(neighbour)
