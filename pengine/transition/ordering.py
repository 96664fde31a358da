"""Resolve ordering requests into edges, and propagate the required and runnable flags along them.

See docs/design/scheduler.md.
"""

from __future__ import annotations

from cib.values.scalars import INFINITY
from pengine.constants import (
    CLONE,
    FIRST_IMPLIES_THEN,
    FIRST_IMPLIES_THEN_GRAPHED,
    GROUP,
    GUEST_ALLOWED,
    IF_ON_SAME_NODE,
    IF_ON_SAME_NODE_OR_TARGET,
    MIGRATION_ABORT,
    MIN_RUNNABLE,
    OPTIONAL,
    PRIMITIVE,
    PROMOTED,
    RUNNABLE,
    STOPPED,
    THEN_CANCELS_FIRST,
    UNPROMOTED,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.placement.colocations import with_this_colocations
from pengine.placement.node_ranking import assigned_nodes, role_of
from pengine.transition.action_flag_propagation import CHANGED_FIRST, CHANGED_THEN, Updater, apply_edge
from pengine.transition.effective_action_flags import BEGUN_BY, COMPLETED_BY, flags_for_ordering
from pengine.transition.graph_builder import belongs_in_graph, is_input
from pengine.transition.live_migration import drop_fallback_stops
from pengine.transition.probe_orderings import order_probes
from pengine.transition.remote_orderings import is_dispensable, is_leftover_stop
from pengine.working_set.action_creation import (
    find_actions,
    is_ancestor,
    newest_action,
    operation_key,
    order_actions,
    request,
    set_reason,
    split_key,
)
from pengine.working_set.cluster_model import Action, Cluster, Edge, Node, Resource
from pengine.working_set.constraint_types import OrderingRequest


def apply_orderings(cluster: Cluster) -> None:
    """Resolve all ordering requests and compute the final flags of all actions."""
    position = 0
    while position < len(cluster.ordering_requests):
        _resolve(cluster, cluster.ordering_requests[position])
        position += 1
    engine = OrderingEngine(cluster)
    for action in reversed(list(cluster.actions)):
        engine.block_dependents(action)
    order_probes(cluster)
    for action in reversed(list(cluster.actions)):
        engine.update(action)
    drop_fallback_stops(cluster)
    drop_invalid_orderings(cluster)
    _drop_invalid_connection_orderings(cluster)


def _resolve(cluster: Cluster, wish: OrderingRequest) -> None:
    first_resource, then_resource = wish.first_resource, wish.then_resource
    if (first_resource is not None and first_resource.work.settled) or (
        then_resource is not None and then_resource.work.settled
    ):
        return
    if first_resource is None:
        if then_resource is not None:
            _order_resource_after(cluster, wish.first, then_resource, wish)
        elif wish.first is not None and wish.then is not None:
            order_actions(wish.first, wish.then, wish.marks)
        return
    if wish.first is not None:
        firsts = [wish.first]
    else:
        firsts = _ordered_actions(cluster, first_resource, wish.first_key)
        if not firsts and first_resource is not then_resource:
            made = _make_first(cluster, first_resource, wish.first_key)
            firsts = [made] if made is not None else []
    if then_resource is None:
        then = wish.then
        if then is None:
            return
        for first in firsts:
            order_actions(first, then, wish.marks)
        return
    for first in firsts:
        _order_resource_after(cluster, first, then_resource, wish)


def _ordered_actions(cluster: Cluster, resource: Resource, key: str) -> list[Action]:
    """Return the actions of a resource that an ordering refers to by the operation key `key`."""
    found = _find_by_task(resource, key)
    return [each for each in found if not is_leftover_stop(cluster, each)] if resource.is_connection else found


def _find_by_task(resource: Resource, key: str) -> list[Action]:
    found = find_actions(resource, key, None)
    if found or _is_own_key(resource, key):
        return found
    _, task, interval_ms = split_key(key)
    return find_actions(resource, operation_key(resource.id, task, interval_ms), None)


def _is_own_key(resource: Resource, key: str) -> bool:
    """Return whether an operation key, such as `web_start_0`, names exactly this resource."""
    length = len(resource.id)
    return key.startswith("_", length) and key.count("_", length) == 2 and key.startswith(resource.id)


def _make_first(cluster: Cluster, resource: Resource, key: str) -> Action | None:
    """Create the missing action that an ordering names as its `first` action.

    Return None if the action would be pointless: a stop of a stopped resource, or a demote of an unpromoted one.
    """
    _, task, interval_ms = split_key(key)
    role = role_of(resource, True)
    if (role == STOPPED and task == "stop") or (role == UNPROMOTED and task == "demote"):
        return None
    return request(cluster, resource, operation_key(resource.id, task, interval_ms), task, None, True, interval_ms)


def _order_resource_after(cluster: Cluster, first: Action | None, resource: Resource, wish: OrderingRequest) -> None:
    thens = [wish.then] if wish.then is not None else _ordered_actions(cluster, resource, wish.then_key)
    marks = wish.marks
    if first is not None and first.resource is resource and first.flags & MIGRATION_ABORT:
        marks &= ~FIRST_IMPLIES_THEN
    for then in thens:
        if first is not None:
            order_actions(first, then, marks)
        elif marks & FIRST_IMPLIES_THEN:
            then.clear(RUNNABLE)


class OrderingEngine(Updater):
    """Determines which actions are required and runnable, by applying the orderings repeatedly until nothing
    changes.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def update(self, action: Action) -> None:
        """Recompute whether an action is required and runnable, from the actions that are ordered before it.

        If the result changes, also update the actions that are ordered after it.
        """
        then = action
        changed = 0
        last_flags = then.flags
        if then.required_before:
            then.runnable_before = 0
            then.clear(RUNNABLE)
        for edge in reversed(then.before):
            if not edge.marks:
                continue
            changed &= ~CHANGED_FIRST
            before = edge.action.changes.count
            if edge.settled == before + then.changes.count or edge.settled == -2 - before:
                continue
            changed |= self._evaluate_and_cache(then, edge)
            if changed & CHANGED_FIRST:
                for after in reversed(edge.action.after):
                    self.update(after.action)
                self.update(edge.action)
        if then.required_before:
            if last_flags == then.flags:
                changed &= ~CHANGED_THEN
            else:
                changed |= CHANGED_THEN
        if changed & CHANGED_THEN:
            if last_flags & RUNNABLE and not then.flags & RUNNABLE:
                self.block_dependents(then)
            self.update(then)
            for after in reversed(then.after):
                self.update(after.action)

    def _evaluate_and_cache(self, then: Action, edge: Edge) -> int:
        """Update the flags, such as runnable and optional, of the two actions that an ordering connects.

        If no flag changes, the ordering is skipped in later passes until one of its actions changes.
        """
        first = edge.action
        before = first.changes.count + then.changes.count
        changed = self._evaluate(then, first, edge)
        # MIN_RUNNABLE edges are never skipped, because the runnable inputs are recounted on every update.
        if not changed and not edge.marks & MIN_RUNNABLE and before == first.changes.count + then.changes.count:
            edge.settled = -2 - first.changes.count if _depends_on_first_only(first, then, edge.marks) else before
        return changed

    def _evaluate(self, then: Action, first: Action, edge: Edge) -> int:
        # Finding a group's node visits every member. Only the next check and the flags of a clone depend on the nodes.
        needs_nodes = edge.marks & IF_ON_SAME_NODE or _is_of_clone(first) or _is_of_clone(then)
        first_node = _node_of(first) if needs_nodes else None
        then_node = _node_of(then) if needs_nodes else None
        if (
            edge.marks & IF_ON_SAME_NODE
            and first_node is not None
            and then_node is not None
            and first_node is not then_node
        ):
            edge.marks = 0
            return 0
        if edge.marks & THEN_CANCELS_FIRST and first.resource is not None and not then.flags & OPTIONAL:
            first.set(OPTIONAL)
            if first.task == "reload-agent":
                first.resource.work.reload = False
        if (
            first.resource is not None
            and then.resource is not None
            and first.resource is not then.resource
            and not is_ancestor(first.resource, then.resource)
        ):
            remapped = _completion_action(first)
            if remapped is not first:
                marks = edge.marks
                edge.marks = 0
                return CHANGED_THEN if order_actions(remapped, then, marks) else 0
        first_flags = flags_for_ordering(first, then_node)
        then_flags = flags_for_ordering(then, first_node)
        return apply_edge(self._cluster, self, first, then, first_flags, then_flags, edge)

    def block_dependents(self, action: Action) -> None:
        """If a start or promotion is unrunnable, also block the resources that must be colocated with it."""
        if action.task not in ("start", "promote") or action.flags & RUNNABLE or action.resource is None:
            return
        resource = action.resource
        while resource.parent is not None:
            resource = resource.parent
        for child in resource.children:
            inner = newest_action(child, action.task, None)
            if inner is None or inner.flags & RUNNABLE:
                return
        for colocation in with_this_colocations(resource):
            if colocation.score < INFINITY:
                continue
            if action.task == "promote" and colocation.primary_role != PROMOTED:
                continue
            task = "promote" if colocation.dependent_role == PROMOTED else "start"
            self._block(colocation.dependent, task, action.resource, action)

    def _block(self, resource: Resource, task: str, cause: Resource, blocker: Action) -> None:
        for action in reversed(list(resource.work.actions)):
            if action.task == task and action.flags & RUNNABLE:
                action.clear(RUNNABLE)
                action.blocked_by = blocker
                set_reason(action, f"colocation with {cause.id}")
                self.block_dependents(action)
                self.update(action)
        for child in resource.children:
            self._block(child, task, cause, blocker)


def _depends_on_first_only(first: Action, then: Action, marks: int) -> bool:
    """Return whether an edge from a primitive to its group, clone or bundle has no effect until the primitive changes.

    The parent changes with every member, so watching it too would re-evaluate each edge once per member. The edge to a
    group's completion can only make the completion required or unrunnable, and nothing reverts that.
    """
    if first.resource is None or first.resource.kind != PRIMITIVE or then.resource is None:
        return False
    is_completion = then.resource.kind == GROUP and then.task in BEGUN_BY
    allowed = FIRST_IMPLIES_THEN_GRAPHED | (FIRST_IMPLIES_THEN | UNRUNNABLE_FIRST_BLOCKS if is_completion else 0)
    return not marks & ~allowed and is_ancestor(then.resource, first.resource)


def _is_of_clone(action: Action) -> bool:
    return action.resource is not None and action.resource.kind == CLONE


def _node_of(action: Action) -> Node | None:
    """Return an action's node. For a group's start, return the group's assigned node."""
    resource = action.resource
    if resource is None or resource.kind != GROUP or action.task != "start":
        return action.node
    nodes = assigned_nodes(resource)
    return nodes[0] if len(nodes) == 1 else None


def _completion_action(action: Action) -> Action:
    """Return the action that completes a collective resource's action, such as `running` for `start`."""
    resource = action.resource
    assert resource is not None
    if resource.kind < GROUP or "notify" in action.key or action.interval_ms:
        return action
    identifier, task, interval_ms = split_key(action.key)
    if interval_ms:
        return action
    done = COMPLETED_BY.get(task, task if task in COMPLETED_BY.values() else None)
    if done is None:
        return action
    if resource.settings.notify and resource.kind >= CLONE:
        key = f"{identifier}_confirmed-post_notify_{done}_0"
    else:
        key = operation_key(identifier, done)
    found = resource.work.actions_by_key.get(key)
    return found[-1] if found else action


# Removing orderings that would form loops


def drop_invalid_orderings(cluster: Cluster) -> None:
    """Drop the orderings that cannot be satisfied.

    There are two kinds: utilization orderings that form a loop, and orderings in which a virtual machine or container
    resource waits for an action on its own guest node.
    """
    if not cluster.guests and cluster.options.placement_strategy == "default":
        return  # there are no guest nodes and no capacity orderings
    for action in reversed(cluster.actions):
        for edge in reversed(action.before):
            if not edge.marks:
                continue
            if _is_guest_and_launcher(edge.action, action, edge.marks) or (
                edge.marks & IF_ON_SAME_NODE_OR_TARGET
                and action.resource is not None
                and action.task == "migrate_to"
                and is_input(cluster, action, edge)
                and _leads_to(cluster, action, edge.action)
            ):
                edge.marks = 0


def _drop_invalid_connection_orderings(cluster: Cluster) -> None:
    """Drop the orderings with remote connections that would stall the transition."""
    if not any(node.is_remote_kind for node in cluster.nodes):
        return
    for action in cluster.actions:
        if action.task not in ("stop", "migrate_to") or not belongs_in_graph(cluster, action):
            continue
        for edge in action.before:
            first = edge.action
            if _is_abandoned_migration(first, action) or (
                cluster.state.as_run
                and is_dispensable(first, action, edge.marks)
                and is_input(cluster, action, edge)
                and _leads_to(cluster, action, first)
            ):
                edge.marks = 0


def _is_abandoned_migration(first: Action, then: Action) -> bool:
    """Return whether `then`, an action of a remote connection, waits for a live migration action that will never run.

    This happens when a migration to or from the remote node has been replaced by a stop and a start.
    """
    is_abandoned = first.task in ("migrate_to", "migrate_from") and not first.flags & RUNNABLE
    return is_abandoned and first.node is not None and first.node.connection is then.resource


def _is_guest_and_launcher(first: Action, then: Action, marks: int) -> bool:
    """Return whether an ordering wrongly makes a virtual machine or container resource wait for an action on its guest
    node.
    """
    node = first.node
    if marks & GUEST_ALLOWED or first.resource is None or node is None or node.connection is None:
        return False
    if not node.is_guest:
        return False
    return then.resource is not None and then.resource is node.connection.launcher


def _leads_to(cluster: Cluster, origin: Action, start: Action) -> bool:
    """Return whether the action `start` is ordered after the action `origin`, directly or indirectly."""
    seen: set[int] = set()
    waiting = [start]
    while waiting:
        action = waiting.pop()
        if action is origin:
            return True
        if action.id in seen:
            continue
        seen.add(action.id)
        waiting.extend(edge.action for edge in action.before if is_input(cluster, action, edge))
    return False
