"""Create the actions that take each resource from its current node and role to the assigned ones."""

from __future__ import annotations

from cib.values.scalars import INFINITY
from pengine.constants import (
    ALWAYS_IN_GRAPH,
    BUNDLE,
    CLONE,
    FIRST_IMPLIES_THEN,
    GROUP,
    MIGRATABLE,
    MIGRATION_ABORT,
    NEEDS_UNFENCING,
    OPTIONAL,
    PRIMITIVE,
    PROMOTED,
    PSEUDO,
    REASON_MULTIPLY_ACTIVE,
    RUNNABLE,
    STARTED,
    STOP_START,
    STOP_UNEXPECTED,
    STOPPED,
    THEN_IMPLIES_FIRST,
    UNKNOWN,
    UNPROMOTED,
)
from pengine.status.resource_state import current_node, is_multiply_active
from pengine.status.stale_bundle_connections import is_stale_connection
from pengine.transition.clone_notifications import add_notifications
from pengine.transition.history_cleanup import schedule_cleanup
from pengine.transition.live_migration import add_migration_actions, may_migrate
from pengine.transition.recurring_operations import add_recurring_actions
from pengine.transition.unfencing import order_after_unfencing, unfence_action
from pengine.working_set.action_creation import operation_key, order_actions, pseudo_action, request_task, set_reason
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource

_NEXT_STEP = (
    (UNKNOWN, STOPPED, STOPPED, STOPPED, STOPPED),
    (STOPPED, STOPPED, STARTED, UNPROMOTED, UNPROMOTED),
    (STOPPED, STOPPED, STARTED, UNPROMOTED, PROMOTED),
    (STOPPED, STOPPED, STOPPED, UNPROMOTED, PROMOTED),
    (STOPPED, UNPROMOTED, UNPROMOTED, UNPROMOTED, PROMOTED),
)
"""The next intermediate role, indexed by current role and target role."""


def create_actions(cluster: Cluster, resource: Resource) -> None:
    """Create the actions of a resource and its descendants."""
    if resource.work.settled:
        return
    if resource.work.shrinking:
        _create_stops(cluster, resource)
    elif resource.kind == PRIMITIVE:
        _PrimitivePlan(cluster, resource).create()
    elif resource.kind == GROUP:
        _create_group_actions(cluster, resource)
    elif resource.kind == CLONE:
        _create_clone_actions(cluster, resource)
    elif resource.kind == BUNDLE:
        _create_bundle_actions(cluster, resource)


def _create_group_actions(cluster: Cluster, group: Resource) -> None:
    for member in group.children:
        create_actions(cluster, member)
    for task in ("start", "running", "stop", "stopped"):
        pseudo_action(cluster, group, task, True, True)
    if group.top().settings.promotable:
        for task in ("demote", "demoted", "promote", "promoted"):
            pseudo_action(cluster, group, task, True, True)


def _create_stops(cluster: Cluster, collective: Resource) -> None:
    """Create the stop actions of a clone whose only change is that some instances stop.

    For a cloned group, this function also handles each group instance that stops.
    """
    for part in collective.children:
        if part.work.settled:
            continue
        if part.kind == GROUP:
            _create_stops(cluster, part)
        else:
            create_actions(cluster, part)
    in_clone = collective.kind == GROUP
    pseudo_action(cluster, collective, "stop", in_clone, True)
    stopped = pseudo_action(cluster, collective, "stopped", in_clone, True)
    if not in_clone:
        stopped.priority = INFINITY
        for instance in collective.children if collective.settings.promotable else ():
            instance.priority = collective.priority  # the field held the promotion score until now


class _InstanceStates:
    """A summary of whether any of a clone's instances are active, starting, stopping or restarting."""

    __slots__ = ("active", "restarting", "starting", "stopping")

    def __init__(self) -> None:
        self.active = False
        self.starting = False
        self.stopping = False
        self.restarting = False

    def add(self, instance: Resource) -> None:
        """Add the state of an instance or group member to the summary."""
        if instance.children:
            for child in instance.children:
                self.add(child)
            return
        starting = stopping = False
        for action in instance.work.actions:
            if action.flags & OPTIONAL:
                continue
            if action.task == "start" and action.flags & RUNNABLE:
                starting = True
            elif action.task == "stop" and action.flags & (RUNNABLE | PSEUDO):
                stopping = True
        self.active = self.active or bool(instance.found.running_on)
        self.starting = self.starting or starting
        self.stopping = self.stopping or stopping
        self.restarting = self.restarting or (starting and stopping)


def _create_bundle_actions(cluster: Cluster, bundle: Resource) -> None:
    states = _InstanceStates()
    for replica in bundle.replicas:
        for part in (replica.ip, replica.container, replica.connection):
            if part is not None:
                create_actions(cluster, part)
    for replica in bundle.replicas:
        states.add(replica.container)
    _create_collective_actions(cluster, bundle, states)
    clone = bundle.bundled
    if clone is None:
        return
    create_actions(cluster, clone)
    if clone.settings.promotable:
        for task in ("promote", "promoted", "demote", "demoted"):
            action = pseudo_action(cluster, bundle, task, True, True)
            if task in ("promoted", "demoted"):
                action.priority = INFINITY


def _create_clone_actions(cluster: Cluster, clone: Resource) -> None:
    states = _InstanceStates()
    departure = cluster.departures.get(clone.id)
    states.active = departure is not None and bool(departure.staying)
    for instance in clone.children:
        create_actions(cluster, instance)
        states.add(instance)
    start, running, stop, stopped = _create_collective_actions(cluster, clone, states)
    if clone.settings.notify:
        add_notifications(cluster, clone, "start", start, running)
        add_notifications(cluster, clone, "stop", stop, stopped)
    if clone.settings.promotable:
        _create_promotable_actions(cluster, clone)


def _create_collective_actions(
    cluster: Cluster, clone: Resource, states: _InstanceStates
) -> tuple[Action, Action, Action, Action]:
    start = pseudo_action(cluster, clone, "start", not states.starting, True)
    running = pseudo_action(cluster, clone, "running", not states.starting, False)
    running.priority = INFINITY
    if states.active or states.starting:
        running.set(RUNNABLE)
    else:
        running.clear(RUNNABLE)
    stop = pseudo_action(cluster, clone, "stop", not states.stopping, True)
    stopped = pseudo_action(cluster, clone, "stopped", not states.stopping, True)
    stopped.priority = INFINITY
    if not states.restarting:
        stop.set(MIGRATABLE)
    return start, running, stop, stopped


def _create_promotable_actions(cluster: Cluster, clone: Resource) -> None:
    promoting = demoting = False
    for instance in clone.children:
        if instance.work.settled:
            continue
        create_actions(cluster, instance)
        promoting = promoting or _any_required(instance, "promote")
        demoting = demoting or _any_required(instance, "demote")
    for task, done, active in (("promote", "promoted", promoting), ("demote", "demoted", demoting)):
        action = pseudo_action(cluster, clone, task, not active, True)
        complete = pseudo_action(cluster, clone, done, not active, True)
        complete.priority = INFINITY
        if clone.settings.notify:
            add_notifications(cluster, clone, task, action, complete)
    for instance in clone.children:
        instance.priority = clone.priority  # the field held the promotion score until now


def _any_required(resource: Resource, task: str) -> bool:
    if resource.children:
        return any(_any_required(child, task) for child in resource.children)
    return any(action.task == task and not action.flags & OPTIONAL for action in resource.work.actions)


class _PrimitivePlan:
    """Determines and creates the actions of one primitive."""

    def __init__(self, cluster: Cluster, resource: Resource) -> None:
        self.cluster = cluster
        self.resource = resource
        self.current = current_node(resource)
        self.need_stop = False
        self.need_promote = False
        self.restarting = False
        self.stop_unexpected = False

    def create(self) -> None:
        """Create all actions of the primitive."""
        cluster, resource = self.cluster, self.resource
        if resource.placement.next_role == UNKNOWN:
            resource.placement.next_role = STOPPED if resource.placement.assigned is None else STARTED
        for source in resource.found.dangling_sources:
            stop = request_task(cluster, resource, "stop", source, False)
            stop.set(MIGRATION_ABORT)
            if cluster.options.remove_after_stop:
                schedule_cleanup(cluster, resource, source, False)
        migrate = self._decide()
        self._restart_chain()
        self._role_chain()
        add_recurring_actions(cluster, resource)
        if migrate and self.current is not None:
            add_migration_actions(cluster, resource, self.current)

    def _decide(self) -> bool:
        """Determine whether the resource must be stopped, and return whether it can migrate live instead."""
        cluster, resource, current = self.cluster, self.resource, self.current
        moving = (
            current is not None
            and resource.placement.assigned is not None
            and current is not resource.placement.assigned
            and resource.placement.next_role >= STARTED
        )
        migrate = False
        if moving and current is not None:
            self.need_stop = True
            migrate = may_migrate(resource, current)
        source, target = resource.found.migration_source, resource.found.migration_target
        multiply_active = False
        if source is not None and target is not None and migrate and self._continues_migration():
            pass
        elif target is not None:
            resource.found.migration_source = resource.found.migration_target = None
            self.need_stop = True
            migrate = False
        else:
            multiply_active = is_multiply_active(resource)
        if multiply_active and resource.settings.multiple_active == STOP_START:
            self.need_stop = True
        elif multiply_active and resource.settings.multiple_active == STOP_UNEXPECTED:
            self.need_stop = True
            self.stop_unexpected = True
        if resource.found.start_pending:
            start = request_task(cluster, resource, "start", resource.placement.assigned, True)
            start.set(ALWAYS_IN_GRAPH)
        if not moving:
            self._decide_in_place()
        return migrate

    def _continues_migration(self) -> bool:
        resource = self.resource
        return (
            len(resource.found.running_on) == 2
            and self.current is resource.found.migration_source
            and resource.placement.assigned is resource.found.migration_target
        )

    def _decide_in_place(self) -> None:
        resource = self.resource
        if resource.found.failed:
            if resource.found.stop_if_failed:
                self.need_stop = True
            elif resource.placement.next_role == PROMOTED:
                self.need_promote = True
        elif resource.found.blocked or is_stale_connection(self.cluster, resource):
            self.need_stop = True
        elif (
            resource.found.orig_role > STARTED and self.current is not None and resource.placement.assigned is not None
        ):
            start = request_task(self.cluster, resource, "start", resource.placement.assigned, True)
            if not start.flags & OPTIONAL:
                self.need_stop = True

    def _restart_chain(self) -> None:
        """Create the actions that stop the resource and bring it back to its current role.

        If no restart is needed, the actions are marked optional and are not executed.
        """
        resource = self.resource
        self.restarting = True
        role = resource.found.orig_role
        while role != STOPPED:
            following = _NEXT_STEP[role][STOPPED]
            self._step(role, following, self.current, not self.need_stop)
            role = following
        while (
            resource.found.orig_role <= resource.placement.next_role
            and role != resource.found.orig_role
            and not resource.found.blocked
        ):
            following = _NEXT_STEP[role][resource.found.orig_role]
            required = self.need_stop or (following == PROMOTED and self.need_promote)
            self._step(role, following, resource.placement.assigned, not required)
            role = following
        self.restarting = False

    def _role_chain(self) -> None:
        resource = self.resource
        role = resource.found.orig_role
        while role != resource.placement.next_role:
            following = _NEXT_STEP[role][resource.placement.next_role]
            self._step(role, following, resource.placement.assigned, False)
            role = following

    def _step(self, role: int, following: int, node: Node | None, optional: bool) -> None:
        if following == STOPPED:
            self._stop(optional)
        elif role == STOPPED:
            self._start(node, optional)
        elif following == PROMOTED:
            self._promote(node, optional)
        elif role == PROMOTED:
            self._demote(optional)

    def _is_expected(self, node: Node) -> bool:
        """Return whether a multiply active resource may keep running on this node under stop_unexpected."""
        return (
            self.stop_unexpected
            and self.restarting
            and self.resource.placement.next_role > STOPPED
            and self.resource.placement.assigned is node
        )

    def _stop(self, optional: bool) -> None:
        cluster, resource = self.cluster, self.resource
        for node in list(resource.found.running_on):
            if self._is_expected(node):
                continue
            if resource.found.migration_target is not None:
                if node is resource.found.migration_target and node is resource.placement.assigned:
                    continue
                optional = False
            stop = request_task(cluster, resource, "stop", node, optional)
            if resource.placement.assigned is None:
                set_reason(stop, "node availability", overwrite=True)
            elif self.stop_unexpected and self.restarting and resource.placement.next_role > STOPPED:
                set_reason(stop, REASON_MULTIPLY_ACTIVE, overwrite=True)
            if not resource.managed:
                stop.clear(RUNNABLE)
            if cluster.options.remove_after_stop:
                schedule_cleanup(cluster, resource, node, optional)
            if resource.settings.requires == NEEDS_UNFENCING:
                unfence = unfence_action(cluster, node, True, None)
                order_actions(stop, unfence, THEN_IMPLIES_FIRST)

    def _start(self, node: Node | None, optional: bool) -> None:
        if node is None:
            return
        start = request_task(self.cluster, self.resource, "start", node, True)
        order_after_unfencing(self.cluster, self.resource, node, start, FIRST_IMPLIES_THEN)
        if start.flags & RUNNABLE and not optional:
            start.clear(OPTIONAL)
        if self._is_expected(node):
            start.set(PSEUDO)

    def _promote(self, node: Node | None, optional: bool) -> None:
        if node is None:
            return
        if all(start.flags & RUNNABLE for start in self._on(node, "start")):
            promote = request_task(self.cluster, self.resource, "promote", node, optional)
            if self._is_expected(node):
                promote.set(PSEUDO)
            return
        for promote in self._on(node, "promote"):
            promote.clear(RUNNABLE)

    def _demote(self, optional: bool) -> None:
        for node in list(self.resource.found.running_on):
            if not self._is_expected(node):
                request_task(self.cluster, self.resource, "demote", node, optional)

    def _on(self, node: Node, task: str) -> list[Action]:
        key = operation_key(self.resource.id, task)
        return [action for action in self.resource.work.actions_by_key.get(key, ()) if action.node is node]
