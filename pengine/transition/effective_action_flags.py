"""Derive the flags of a group, clone or bundle action from the actions of its members.

See docs/design/scheduler.md.
"""

from __future__ import annotations

from pengine.constants import CLONE, GROUP, OPTIONAL, PRIMITIVE, PSEUDO, RUNNABLE
from pengine.working_set.action_creation import newest_action, split_key
from pengine.working_set.clone_instance_index import InstanceActions
from pengine.working_set.cluster_model import Action, Node, Resource

BEGUN_BY = {
    "running": "start",
    "stopped": "stop",
    "promoted": "promote",
    "demoted": "demote",
    "notified": "notify",
}
"""The task that each completion pseudo-action belongs to, such as `start` for `running`."""

COMPLETED_BY = {begun: done for done, begun in BEGUN_BY.items()}


def flags_of(action: Action, node: Node | None) -> int:
    """Return an action's flags, such as runnable and optional, either overall or for one node.

    The flags of a group, clone or bundle action are computed from the actions of its members. They are cached until a
    member's action changes.

    The computation also updates `action.flags`, because the members' actions can make the parent's action required or
    unrunnable.
    """
    resource = action.resource
    if resource is None or resource.kind == PRIMITIVE:
        return action.flags
    judged = action.judged
    if judged is None or action.judged_at != resource.work.changes.count:
        judged = {}
    index = -1 if node is None else node.index
    flags = judged.get(index, -1)
    if flags < 0:
        flags = _group_flags(action, node) if resource.kind == GROUP else _clone_flags(action, resource, node)
        judged[index] = flags
    # Earlier cache entries remain valid, because deriving flags changes only the actions of collective resources.
    action.judged = judged
    action.judged_at = resource.work.changes.count
    return flags


def flags_for_ordering(action: Action, node: Node | None) -> int:
    """Return the flags, such as runnable and optional, to use when `action` is ordered with another action on `node`.

    A clone's action counts as runnable if it is runnable on any node.
    """
    flags = flags_of(action, None)
    if node is None or action.resource is None or action.resource.kind != CLONE:
        return flags
    return flags_of(action, node) | (flags & RUNNABLE)


def _group_flags(action: Action, node: Node | None) -> int:
    assert action.resource is not None
    flags = OPTIONAL | RUNNABLE | PSEUDO
    task = BEGUN_BY.get(action.task, action.task)
    for member in action.resource.children:
        inner = newest_action(member, task, node)
        if inner is None:
            if task not in ("stop", "demote"):
                flags &= ~RUNNABLE
            continue
        inner_flags = flags_of(inner, node)
        if not inner_flags & OPTIONAL and flags & OPTIONAL:
            flags &= ~OPTIONAL
            action.clear(OPTIONAL)
        if task != action.task and flags & RUNNABLE and not inner_flags & RUNNABLE:
            flags &= ~RUNNABLE
            action.clear(RUNNABLE)
    return flags


def original_task(action: Action) -> str:
    """Return the name of the instance action that corresponds to a clone's pseudo-action, such as `start` for
    `running`.

    For a cloned group, the name is returned unchanged, because groups have the same pseudo-actions.
    """
    if action.original_task is None:
        action.original_task = _original_task(action)
    return action.original_task


def _original_task(action: Action) -> str:
    task = split_key(action.key)[1]
    position = task.find("_notify_")
    if position >= 0:
        task = task[position + len("_notify_") :]
    resource = action.resource
    if resource is not None and _relevant_instances(resource, task)[0].kind != PRIMITIVE:
        return task
    return BEGUN_BY.get(task, task)


_INSIDE = frozenset({"promote", "promoted", "demote", "demoted", "notify", "notified"})


def _relevant_instances(resource: Resource, task: str) -> list[Resource]:
    """Return the instances whose actions determine whether a clone's or bundle's action is runnable and required.

    For a bundle's promote, demote and notify actions, these are the primitives inside the containers.
    """
    if resource.bundled is not None and task in _INSIDE:
        return resource.bundled.children
    return resource.instances()


def _clone_flags(action: Action, resource: Resource, node: Node | None) -> int:
    task = original_task(action)
    inside = resource.bundled is not None and action.task in _INSIDE
    parts = resource.work.parts.get((task, inside))
    if parts is None:
        parts = _instance_actions(resource, action.task, task)
        resource.work.parts[(task, inside)] = parts
    flags = OPTIONAL | RUNNABLE | PSEUDO
    any_runnable = False
    if node is None:
        chosen = parts.newest
        any_runnable = BEGUN_BY.get(task, task) in resource.work.settled_tasks
    else:
        chosen = parts.by_node.get(node.index, _NOTHING)
        # A group that has no action on the node does not block a stop or demotion there.
        any_runnable = parts.groups > len(chosen) and BEGUN_BY.get(task, task) in ("stop", "demote")
    for inner in chosen:
        inner_flags = flags_of(inner, node)
        if not inner_flags & OPTIONAL:
            flags &= ~OPTIONAL
        if inner_flags & RUNNABLE:
            any_runnable = True
    if not flags & OPTIONAL:
        action.clear(OPTIONAL)
    if not any_runnable:
        flags &= ~RUNNABLE
        if node is None:
            action.clear(RUNNABLE)
    return flags


_NOTHING: list[Action] = []


def _instance_actions(resource: Resource, about: str, task: str) -> InstanceActions:
    """Collect the actions of type `task`, such as `start`, of a clone's or bundle's instances, indexed by node.

    `about` is the type of the parent's own action. For a bundle, it decides whether the containers or the primitives
    inside them are used.
    """
    parts = InstanceActions()
    begun = BEGUN_BY.get(task, task)
    for instance in _relevant_instances(resource, about):
        inner = newest_action(instance, task, None)
        if inner is None:
            continue
        parts.newest.append(inner)
        seen: set[int] = set()
        if instance.kind == PRIMITIVE:
            for candidate in reversed(instance.work.actions_by_task[task]):
                if candidate.node is not None and candidate.node.index not in seen:
                    seen.add(candidate.node.index)
                    parts.add(candidate.node.index, candidate)
            continue
        parts.groups += 1
        for member in instance.children:
            for candidate in member.work.actions_by_task.get(begun, ()):
                if candidate.node is not None and candidate.node.index not in seen:
                    seen.add(candidate.node.index)
                    parts.add(candidate.node.index, inner)
    return parts
