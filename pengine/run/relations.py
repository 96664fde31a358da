"""What joins resources and actions with each other: constraints, wishes for an order, notifications, failures."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from pengine.document.state import HistoryEntry
from pengine.vocabulary import BUNDLE, UNKNOWN

if TYPE_CHECKING:
    from cib.values.rules import Rule
    from pengine.run.working import Action, Node, Resource


class Notification(msgspec.Struct, eq=False):
    """The pseudo actions around a task of a clone, and what the instances are told.

    Before a fencing nobody can be told: then there is no `pre`.
    """

    task: str
    pre: Action | None
    pre_done: Action | None
    post: Action
    post_done: Action
    entries: dict[str, str] = {}


class OrderingRequest(msgspec.Struct, eq=False):
    """A wish that one thing come before another; resolved into edges once all actions exist.

    Each side is an action, or a resource with the key of an action.
    """

    first_resource: Resource | None
    first_key: str
    first: Action | None
    then_resource: Resource | None
    then_key: str
    then: Action | None
    marks: int


class Colocation:
    """One pair of a colocation constraint: `dependent` is placed relative to `primary`."""

    __slots__ = (
        "dependent",
        "dependent_role",
        "explicit",
        "id",
        "influence",
        "node_attribute",
        "primary",
        "primary_role",
        "score",
    )

    def __init__(
        self,
        identifier: str,
        dependent: Resource,
        primary: Resource,
        score: int,
        dependent_role: int = UNKNOWN,
        primary_role: int = UNKNOWN,
        node_attribute: str = "#uname",
        influence: bool = True,
        explicit: bool = True,
    ) -> None:
        self.id = identifier
        self.dependent = dependent
        self.primary = primary
        self.score = score
        self.dependent_role = dependent_role
        self.primary_role = primary_role
        self.node_attribute = node_attribute
        self.influence = influence
        self.explicit = explicit

    def has_influence(self, tested: Resource | None = None) -> bool:
        """Say whether the dependent's preferences may move the primary (or the resource named)."""
        target = tested if tested is not None else self.primary
        if (
            self.dependent.is_connection
            and self.dependent.settings.internal
            and self.dependent.parent is not None
            and self.dependent.parent.kind == BUNDLE
            and not target.found.failed
            and len(target.found.running_on) == 1
        ):
            return False
        return self.influence or not target.found.running_on


class Location:
    """A location constraint for one resource: scores by node index."""

    __slots__ = ("id", "mode", "resource", "role", "rule", "scores", "submatches")

    def __init__(self, identifier: str, resource: Resource, role: int, mode: int) -> None:
        self.id = identifier
        self.resource = resource
        self.role = role
        """UNKNOWN: for any role."""
        self.mode = mode
        self.scores: dict[int, int] = {}
        self.rule: Rule | None = None
        self.submatches: tuple[str, ...] = ()
        """The groups that the constraint's pattern matched in the resource id."""


class TicketConstraint:
    """A resource that needs a ticket."""

    __slots__ = ("id", "loss_policy", "resource", "role", "ticket")

    def __init__(self, identifier: str, resource: Resource, ticket: str, policy: str, role: int) -> None:
        self.id = identifier
        self.resource = resource
        self.ticket = ticket
        self.loss_policy = policy
        self.role = role


class FailedOperation(msgspec.Struct, eq=False):
    """A recorded failure, for people to see."""

    resource_id: str
    node: Node
    entry: HistoryEntry


class OperationDigests(msgspec.Struct):
    """The digests that an operation would have now.

    They are calculated once for each operation of a resource on a node, for the first result that asks: that one
    decides which parameters the restart digest covers, and whether there is any.
    """

    full: str
    restart: str | None
    own: bool
