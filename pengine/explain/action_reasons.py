"""Explain why an action was scheduled, which actions it waits for, and why it is unrunnable."""

from __future__ import annotations

from pengine.constants import (
    GROUP,
    IF_REQUIRED_ON_SAME_NODE,
    IN_GRAPH,
    OPTIONAL,
    ORDERED,
    PROMOTED,
    PSEUDO,
    REASON_DEFINITION_CHANGE,
    REASON_MULTIPLY_ACTIVE,
    REASON_NO_QUORUM,
    REASON_QUORUM_FREEZE,
    RUNNABLE,
    STOPPED,
)
from pengine.explain.ban_reasons import awaited_target, is_fenced, node_state, unmanaged_ancestor
from pengine.explain.explanation_types import ActionView, ActionWait, Reason
from pengine.placement.colocations import with_this_colocations
from pengine.transition.effective_action_flags import BEGUN_BY
from pengine.working_set.cluster_model import Action, Cluster, Resource

_CHANGING = frozenset({"start", "stop", "promote", "demote", "reload-agent"})
_QUORUM = {REASON_NO_QUORUM: "no-quorum", REASON_QUORUM_FREEZE: "quorum-freeze"}


def action_views(cluster: Cluster, resource: Resource) -> list[ActionView]:
    """Return an explanation of each action of a resource that is in the transition graph, or is needed but
    cannot run.
    """
    views: list[ActionView] = []
    for action in resource.work.actions:
        done = bool(action.flags & IN_GRAPH)
        missing = not action.flags & (OPTIONAL | RUNNABLE) and action.task in _CHANGING and resource.managed
        if not done and not missing:
            continue
        view = ActionView(
            action.task,
            resource.id,
            action.node.name if action.node is not None else None,
            action.interval_ms,
            why_action(cluster, action),
        )
        if done:
            view.waits = [_wait(cluster, action, edge.action, edge.marks) for edge in action.before if edge.in_graph]
        else:
            view.impossible = why_unrunnable(cluster, action)
        views.append(view)
    return views


def why_action(cluster: Cluster, action: Action) -> Reason:
    """Return the reason why an action was scheduled."""
    resource = action.resource
    assert resource is not None
    task = action.task
    node = action.node.name if action.node is not None else ""
    if task == "cancel":
        return Reason(
            "cancel",
            detail=action.reason
            or "the operation does not apply to the role that the resource will have after this transition",
        )
    if task == "monitor" and not action.interval_ms:
        return Reason("reprobe" if action.reason else "probe", node=node)
    if action.interval_ms:
        return Reason("recurring", node=node)
    if task == "delete":
        return Reason("lrm_delete", node=node)
    if task in ("lrm_delete", "clear_failcount", "notify"):
        return Reason(task, node=node)
    if resource.children or "_" in task.replace("migrate_", ""):
        return Reason("point")
    if action.flags & PSEUDO and action.node is not None and is_fenced(cluster, action.node):
        return Reason("fenced", node=node)
    if task in ("migrate_to", "migrate_from"):
        return Reason("live-migration")
    if task == "reload-agent":
        return Reason("reload")
    if task in ("stop", "demote"):
        return _why_down(cluster, action, resource)
    return _why_up(cluster, action, resource)


def _why_down(cluster: Cluster, action: Action, resource: Resource) -> Reason:
    node = action.node
    if action.reason == REASON_MULTIPLY_ACTIVE or len(resource.found.running_on) > 1:
        return Reason("multiply-active", detail=", ".join(item.name for item in resource.found.running_on))
    if action.reason == REASON_DEFINITION_CHANGE:
        return Reason("definition-changed")
    if resource.removed:
        return Reason("removed", resource.id)
    if node is not None and node.shutdown and action.task == "stop":
        return Reason("shutdown", node=node.name)
    if action.task == "stop" and resource.placement.assigned is not None and node is not resource.placement.assigned:
        return Reason("moves-away", detail=resource.placement.assigned.name)
    if action.task == "stop" and resource.placement.next_role == STOPPED:
        return Reason("to-be-stopped")
    if resource.found.failed:
        return Reason("recovery")
    if action.task == "demote" and resource.placement.next_role != PROMOTED:
        return Reason("to-be-demoted")
    return _required_by(cluster, action)


def _why_up(cluster: Cluster, action: Action, resource: Resource) -> Reason:
    node = action.node.name if action.node is not None else ""
    if action.reason == REASON_DEFINITION_CHANGE:
        return Reason("definition-changed")
    if action.flags & PSEUDO and resource.found.orig_role != STOPPED:
        return Reason("live-migration")
    if action.flags & OPTIONAL:
        return Reason("awaited", node=node)
    if action.task == "promote" and resource.found.orig_role != PROMOTED:
        return Reason("to-be-promoted", node=node)
    if resource.found.orig_role == STOPPED:
        return Reason("to-be-started", node=node)
    if resource.found.running_on and action.node not in resource.found.running_on:
        return Reason("moves-here", node=node)
    if resource.found.failed:
        return Reason("recovery")
    return _required_by(cluster, action)


def _required_by(cluster: Cluster, action: Action) -> Reason:
    """Find what made an action necessary: an action of another resource, or a configuration change."""
    seen = {action.id}
    current = action
    while current.required_by is not None and current.required_by.id not in seen:
        cause = current.required_by
        seen.add(cause.id)
        if cause.resource is not None and cause.resource is not action.resource:
            constraint = order_between(cluster, cause, current)
            return Reason("required", cause.resource.id, constraint, BEGUN_BY.get(cause.task, cause.task))
        current = cause
        if current.task in ("start", "promote") and not current.flags & RUNNABLE:
            return why_unrunnable(cluster, current)[0]
    if action.resource is not None and action.resource.id in cluster.ledger.changed:
        return Reason("definition-changed")
    return Reason("required-by-itself", detail=current.reason or "")


def why_unrunnable(cluster: Cluster, action: Action) -> list[Reason]:
    """Return the chain of reasons why an action is unrunnable, from its direct blocker to the root cause."""
    chain: list[Reason] = []
    seen: set[int] = set()
    current: Action | None = action
    while current is not None and current.id not in seen:
        seen.add(current.id)
        cause = current.blocked_by
        if cause is None:
            break
        if cause.resource is not None and cause.resource is not current.resource:
            constraint = order_between(cluster, cause, current) or _colocation_between(cause, current)
            task = BEGUN_BY.get(cause.task, cause.task)
            chain.append(Reason("blocked-by", cause.resource.id, constraint, task))
        elif cause.resource is None:
            chain.append(
                Reason("blocked-by-point", constraint=cause.key.partition("one-or-more:")[2], detail=cause.key)
            )
        current = cause
    if current is not None and not (current.resource is None and chain and chain[-1].constraint):
        chain.append(_root_cause(cluster, current))
    return chain


def _root_cause(cluster: Cluster, action: Action) -> Reason:
    if action.reason in _QUORUM:
        return Reason(_QUORUM[action.reason])
    resource = action.resource
    if resource is not None and resource.id in cluster.ledger.nowhere:
        clone, constraint = cluster.ledger.nowhere[resource.id]
        return Reason("no-partner", clone, constraint)
    if resource is not None and resource.found.blocked:
        return Reason("blocked", resource.base_id)
    if resource is not None and not resource.managed:
        return awaited_target(cluster, resource) or Reason("not-managed", unmanaged_ancestor(resource))
    if action.node is None:
        members = resource.children if resource is not None and resource.kind == GROUP else []
        unplaced = [each.id for each in members if each.placement.assigned is None]
        member = unplaced[0] if 0 < len(unplaced) < len(members) else ""
        return Reason("no-node", resource.id if resource is not None else action.key, detail=member)
    state = node_state(cluster, action.node)
    if state is not None:
        return state
    if not cluster.quorate:
        return Reason("quorum-freeze" if cluster.quorum_policy == "freeze" else "no-quorum")
    return Reason("unrunnable", resource.id if resource is not None else "", detail=action.reason or "")


def _lineage(resource: Resource | None) -> list[str]:
    """Return the ids of a resource and its ancestors."""
    found: list[str] = []
    while resource is not None:
        found.append(resource.id)
        resource = resource.parent
    return found


def order_between(cluster: Cluster, first: Action, then: Action) -> str:
    """Return the id of the order constraint between two actions, in either direction, or "" if there is none."""
    firsts, thens = set(_lineage(first.resource)), set(_lineage(then.resource))
    task, later = BEGUN_BY.get(first.task, first.task), BEGUN_BY.get(then.task, then.task)
    for constraint, left, left_task, right, right_task in cluster.ledger.orders:
        if left in firsts and right in thens and left_task == task and right_task == later:
            return constraint
        if left in thens and right in firsts and left_task == later and right_task == task:
            return constraint
    return ""


def _colocation_between(cause: Action, action: Action) -> str:
    resource = cause.resource
    names = set(_lineage(action.resource))
    while resource is not None:
        for colocation in with_this_colocations(resource):
            if colocation.explicit and colocation.dependent.id in names:
                return colocation.id
        resource = resource.parent
    return ""


def _wait(cluster: Cluster, action: Action, first: Action, marks: int) -> ActionWait:
    resource = first.resource
    return ActionWait(
        _relation(cluster, action, first, marks),
        first.task if resource is not None or first.task == "stonith" else first.key,
        resource.id if resource is not None else None,
        first.node.name if first.node is not None else None,
        first.interval_ms,
    )


def _relation(cluster: Cluster, action: Action, first: Action, marks: int) -> Reason:
    if first.task == "stonith":
        is_postponed = action.task in ("stop", "demote", "notify", "cancel") and marks == ORDERED
        return Reason("stop-after-fencing" if is_postponed and not action.flags & PSEUDO else "after-fencing")
    resource, other = action.resource, first.resource
    if other is None:
        if "one-or-more:" in first.key:
            return Reason("after-enough", constraint=first.key.partition(":")[2])
        return Reason("after-load" if first.key.startswith("load_stopped") else "after-point")
    assert resource is not None
    if other is resource:
        return Reason("after-probe" if first.task == "monitor" and not first.interval_ms else "same-resource")
    constraint = order_between(cluster, first, action)
    if constraint:
        return Reason("order", constraint=constraint)
    if first.task == "monitor" and not first.interval_ms:
        return Reason("after-probe")
    if other.id in _lineage(resource) or resource.id in _lineage(other):
        return Reason("part-of")
    if other.parent is not None and other.parent is resource.parent and other.parent.kind == GROUP:
        return Reason("group-order", other.parent.id)
    if marks & IF_REQUIRED_ON_SAME_NODE:
        constraint = _colocation_between(first, action) or _colocation_between(action, first)
        return Reason("makes-room", constraint=constraint)
    if resource.launcher is other or other.launcher is resource:
        return Reason("launches")
    return Reason("ordered")
