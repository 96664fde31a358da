"""The actions of a scheduler run and the ordering edges between them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pengine.constants import NEEDS_NOTHING
from pengine.document.cluster_state import OperationDefinition

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Node, Resource


class ChangeCount:
    """A modification counter. A cached result stays valid for as long as the count is unchanged."""

    __slots__ = ("count",)

    def __init__(self) -> None:
        self.count = 0


class Action:
    """An action that the scheduler is considering, with its flags and ordering edges."""

    __slots__ = (
        "after",
        "after_marks",
        "before",
        "blocked_by",
        "cancel_task",
        "changes",
        "deduplicated",
        "flags",
        "id",
        "interval_ms",
        "judged",
        "judged_at",
        "key",
        "meta",
        "needs",
        "node",
        "operation",
        "original_task",
        "parameters",
        "priority",
        "reason",
        "required_before",
        "required_by",
        "resource",
        "runnable_before",
        "task",
    )

    def __init__(self, identifier: int, key: str, task: str, resource: Resource | None) -> None:
        self.id = identifier
        self.key = key
        self.task = task
        self.resource = resource
        self.node: Node | None = None
        self.flags = 0
        """The action flags. Change them only through `set` and `clear`, which invalidate cached results."""
        self.changes = resource.work.changes if resource is not None else ChangeCount()
        self.judged: dict[int, int] | None = None
        """For a group, clone or bundle action, the cached flags derived from its members, by node index (-1: any)."""
        self.judged_at = -1
        """The value of `changes` for which `judged` is valid."""
        self.original_task: str | None = None
        """The cached result of `pengine.transition.effective_action_flags.original_task`."""
        self.interval_ms = 0
        self.reason: str | None = None
        self.priority = 0
        self.needs = NEEDS_NOTHING
        self.operation: OperationDefinition | None = None
        self.meta: dict[str, str] = {}
        self.parameters: dict[str, str] | None = None
        self.before: list[Edge] = []
        self.after: list[Edge] = []
        self.after_marks: dict[int, int] = {}
        """The combined flags of all edges to each later action, by action id. Used to detect duplicate edges."""
        self.required_before = 0
        self.runnable_before = 0
        self.cancel_task: str | None = None
        """For a cancel action, the task of the operation to cancel."""
        self.deduplicated = False
        self.required_by: Action | None = None
        """The first action that made this one required. `blocked_by` is the first that made it unrunnable."""
        self.blocked_by: Action | None = None

    def set(self, flags: int) -> None:
        """Set flags on the action, and invalidate cached results if any flag changed."""
        if self.flags & flags != flags:
            self.flags |= flags
            self.changed()

    def clear(self, flags: int) -> None:
        """Clear flags on the action, and invalidate cached results if any flag changed."""
        if self.flags & flags:
            self.flags &= ~flags
            self.changed()

    def place(self, node: Node) -> None:
        """Assign the action to a node."""
        self.node = node
        self.changed(structure=True)

    def changed(self, *, structure: bool = False) -> None:
        """Invalidate the cached results that depend on this action.

        Set `structure` if the action is new, or if its node or task has changed.
        """
        if self.resource is None:
            self.changes.count += 1
        else:
            self.resource.count_change(structure=structure)

    def __repr__(self) -> str:
        return f"<action {self.id} {self.key} on {self.node.name if self.node else '-'} {self.flags:x}>"


class Edge:
    """An ordering between two actions, as stored on one of them. It holds the other action and the ordering flags."""

    __slots__ = ("action", "in_graph", "marks", "settled")

    def __init__(self, action: Action, marks: int) -> None:
        self.action = action
        self.marks = marks
        self.in_graph = False
        self.settled = -1
        """The sum of both actions' change counts when the edge was last found to have no effect.

        If the later action is irrelevant, the value is -2 minus the change count of the earlier action.
        """
