"""Compute and format the "Transition Summary": the effect of a transition on nodes and resources."""

from __future__ import annotations

import msgspec

from pengine.constants import (
    BUNDLE,
    OPTIONAL,
    PRIMITIVE,
    PROMOTED,
    ROLE_NAMES,
    RUNNABLE,
    STARTED,
    STOP_UNEXPECTED,
    STOPPED,
    UNPROMOTED,
)
from pengine.status.resource_state import current_node
from pengine.working_set.action_creation import find_actions, newest_action, operation_key
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource

_WIDTH_MIN = 5
_GAP = 2
"""The padding that is added whenever a long ID widens the ID column."""


class NodeChange:
    """A planned fencing of a node. For a guest node, `launcher` is the resource that hosts it."""

    __slots__ = ("launcher", "node", "operation", "reason")

    def __init__(self, node: str, operation: str, reason: str | None, launcher: str | None) -> None:
        self.node = node
        self.operation = operation
        self.reason = reason
        self.launcher = launcher

    @property
    def task(self) -> str:
        """The action label, such as `Fence (reboot)`."""
        return f"Fence ({self.operation})"

    @property
    def name(self) -> str:
        """The node's display name, which for a guest node includes its hosting resource."""
        return self.node if self.launcher is None else f"{self.node} (resource: {self.launcher})"


class ResourceChange:
    """The planned change of one primitive, such as Start, Move or Promote.

    `origin` is the current node, or None if the resource is inactive. `destination` is the new node, or None if the
    resource will be inactive. `with_roles` is true if promotable roles should be shown. `reason` explains the change,
    and `blocked` means that the change cannot be executed.
    """

    __slots__ = (
        "blocked",
        "change",
        "destination",
        "new_role",
        "old_role",
        "origin",
        "reason",
        "resource",
        "with_roles",
    )

    def __init__(
        self,
        change: str,
        resource: Resource,
        origin: Node | None,
        destination: Node | None,
        source: Action | None,
        reason: Action | None,
    ) -> None:
        self.change = change
        self.resource = resource.id
        self.origin = origin.name if origin is not None else None
        self.destination = destination.name if destination is not None else None
        self.old_role = ROLE_NAMES[resource.found.orig_role]
        self.new_role = ROLE_NAMES[resource.placement.next_role]
        self.with_roles = resource.found.orig_role > STARTED or resource.placement.next_role > UNPROMOTED
        self.reason = (reason.reason if reason is not None else None) or None
        self.blocked = source is not None and not source.flags & RUNNABLE


class TransitionSummary(msgspec.Struct, eq=False):
    """All node and resource changes of a transition, in display order."""

    nodes: list[NodeChange]
    resources: list[ResourceChange]


def summarize(cluster: Cluster) -> TransitionSummary:
    """Return the node and resource changes that a scheduler run has planned."""
    nodes = [
        _fencing(action, action.node)
        for action in reversed(cluster.actions)
        if action.task == "stonith" and not action.flags & OPTIONAL and action.node is not None
    ]
    changes: list[ResourceChange] = []
    for resource in cluster.resources:
        _collect(resource, changes)
    return TransitionSummary(nodes, changes)


def summary_lines(summary: TransitionSummary) -> list[str]:
    """Return a line for each fenced node and each changed resource.

    Fencing actions without a reason, such as unfencing after a device change, are omitted.
    """
    lines = [f"  * {node.task} {node.name} '{node.reason}'" for node in summary.nodes if node.reason]
    id_width = _WIDTH_MIN
    details = [_details(change) for change in summary.resources]
    for change in summary.resources:
        if len(change.resource) > id_width:
            id_width = len(change.resource) + _GAP
    details_width = max([_WIDTH_MIN, *(len(text) for text in details)])
    for change, where in zip(summary.resources, details, strict=True):
        text = f"{change.change:<8}   {change.resource:<{id_width}}   ( {where:>{details_width}} )"
        if change.reason and change.blocked:
            text += f"  due to {change.reason} (blocked)"
        elif change.reason:
            text += f"  due to {change.reason}"
        elif change.blocked:
            text += "  blocked"
        lines.append(f"  * {text}")
    return lines


def _fencing(action: Action, node: Node) -> NodeChange:
    connection = node.connection
    launcher = connection.launcher if connection is not None else None
    operation = action.meta.get("stonith_action", "reboot")
    return NodeChange(node.name, operation, action.reason, launcher.id if launcher is not None else None)


def _collect(resource: Resource, changes: list[ResourceChange]) -> None:
    """Append the changes of a resource and its descendants."""
    if resource.work.settled:
        return
    if resource.kind != PRIMITIVE:
        children = list(resource.children)
        if resource.kind == BUNDLE:
            parts = (
                (replica.ip, replica.container, replica.connection, replica.child) for replica in resource.replicas
            )
            children = [part for group in parts for part in group if part is not None]
        for child in children:
            _collect(child, changes)
        return
    current = resource.found.running_on[0] if resource.found.running_on else None
    following = resource.placement.assigned
    if not resource.managed or (current is None and following is None):
        return
    if resource.removed and current is None:
        return
    if current is not None and resource.found.orig_role == STOPPED:
        resource.found.orig_role = STARTED
    _Change(changes, resource, current_node(resource), following).write()


def _details(change: ResourceChange) -> str:
    roles, old, new = change.with_roles, change.old_role, change.new_role
    current, following = change.origin, change.destination
    if current is None:
        return f"{old} -> {new} {following}" if roles else following or ""
    if following is None:
        return f"{old} {current}" if roles else current
    same_role = old == new
    if same_role and current == following:
        return f"{old} {current}" if roles else current
    if same_role:
        return f"{current} -> {following}" + (f" {new}" if roles else "")
    if current == following:
        return f"{old} -> {new} {current}"
    return f"{old} {current} -> {new} {following}"


class _Change:
    """Classifies the scheduled actions of one primitive as Start, Stop, Move, Recover and so on."""

    def __init__(
        self, changes: list[ResourceChange], resource: Resource, current: Node | None, following: Node | None
    ) -> None:
        self._changes = changes
        self._resource = resource
        self._current = current
        self._following = following
        self._start = self._first("start", following)
        stop_on = current
        if self._start is None or not self._start.flags & RUNNABLE:
            stop_on = None
        self._stop = self._first("stop", stop_on)
        if self._stop is None and stop_on is not None and resource.settings.multiple_active == STOP_UNEXPECTED:
            self._stop = self._first("stop", None)
        self._promote = self._first("promote", following)
        self._demote = self._first("demote", following)

    def _first(self, task: str, node: Node | None) -> Action | None:
        """Return the primitive's first scheduled action of type `task`, such as `start`, on a node.

        An action that is not assigned to any node also matches.
        """
        key = operation_key(self._resource.id, task)
        return next(iter(find_actions(self._resource, key, node)), None)

    def _add(self, change: str, source: Action | None, reason: Action | None = None) -> None:
        self._append(change, self._current, self._following, source, reason or source)

    def _append(
        self, change: str, origin: Node | None, destination: Node | None, source: Action | None, reason: Action | None
    ) -> None:
        """Add a resource change, such as Start or Move, to the transition summary.

        `source` and `reason` are scheduled actions. The change is shown as blocked if `source` cannot run, and its
        displayed cause is taken from `reason`.
        """
        self._changes.append(ResourceChange(change, self._resource, origin, destination, source, reason))

    def _moving(self) -> bool:
        return self._current is not None and self._following is not None and self._current is not self._following

    def write(self) -> None:
        """Add the primitive's planned changes to the transition summary."""
        if self._resource.found.orig_role == self._resource.placement.next_role:
            self._write_same_role()
        else:
            self._write_other_role()

    def _write_same_role(self) -> None:
        resource, start, stop = self._resource, self._start, self._stop
        migrate = self._first("migrate_from", self._following)
        if migrate is not None and migrate.flags & RUNNABLE and self._current is not None:
            if not migrate.flags & OPTIONAL:
                self._add("Migrate", start)
        elif resource.work.reload:
            self._add("Reload", start)
        elif start is None or start.flags & OPTIONAL:
            self._write_repromote()
        elif not start.flags & RUNNABLE:
            self._append(
                "Stop",
                self._current,
                None,
                stop,
                stop if stop is not None and stop.reason is not None else start,
            )
        elif self._moving():
            self._add("Recover" if resource.found.failed else "Move", stop)
        elif resource.found.failed:
            self._append("Recover", self._current, None, stop, stop)
        else:
            self._add("Restart", start)

    def _write_repromote(self) -> None:
        promote, demote = self._promote, self._demote
        if promote is not None and demote is not None and not demote.flags & OPTIONAL and not promote.flags & OPTIONAL:
            self._add("Re-promote", promote, demote)

    def _write_other_role(self) -> None:
        resource, start, stop = self._resource, self._start, self._stop
        unrunnable = start is not None and not start.flags & RUNNABLE
        if stop is not None and (resource.placement.next_role == STOPPED or unrunnable):
            self._write_stops(start)
        elif stop is not None and resource.found.failed and resource.found.stop_if_failed:
            self._add("Recover", stop, start)
        elif self._moving():
            self._add("Move", stop)
        elif resource.work.reload:
            self._add("Reload", start)
        elif stop is not None and not stop.flags & OPTIONAL:
            self._add("Restart", start)
        elif resource.found.orig_role == PROMOTED:
            self._add("Demote", self._demote)
        elif resource.placement.next_role == PROMOTED:
            self._add("Promote", self._promote)
        elif resource.found.orig_role == STOPPED and resource.placement.next_role > STOPPED:
            self._add("Start", start)

    def _write_stops(self, start: Action | None) -> None:
        resource = self._resource
        for node in resource.found.running_on:
            stop = newest_action(resource, "stop", node)
            if stop is None:
                continue
            reason = stop if stop.reason is not None or start is None else start
            self._append("Stop", node, None, stop, reason)
