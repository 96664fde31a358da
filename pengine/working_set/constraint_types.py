"""Data types for the constraints, orderings, notifications and failures of a scheduler run."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from pengine.constants import BUNDLE, UNKNOWN
from pengine.document.cluster_state import HistoryEntry

if TYPE_CHECKING:
    from cib.values.rules import Rule
    from pengine.working_set.cluster_model import Action, Node, Resource


class Notification(msgspec.Struct, eq=False):
    """The notifications for one clone action, such as start: the pre- and post-notify pseudo-actions, and the data to
    send.

    For a stop caused by fencing there is no pre-notification, so `pre` is None.
    """

    task: str
    pre: Action | None
    pre_done: Action | None
    post: Action
    post_done: Action
    entries: dict[str, str] = {}


class OrderingRequest(msgspec.Struct, eq=False):
    """An ordering that the scheduler applies after all actions have been created.

    Its `first` and `then` sides are each given either as an action, or as a resource and an operation key.
    """

    first_resource: Resource | None
    first_key: str
    first: Action | None
    then_resource: Resource | None
    then_key: str
    then: Action | None
    marks: int


class Colocation:
    """A colocation of two resources: `dependent` (`rsc`) is placed relative to `primary` (`with-rsc`)."""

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
        """Return whether the dependent resource's node preferences may influence where the colocation's primary is
        placed.

        To ask about one member or instance of the primary, pass it as `tested`.
        """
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

    __slots__ = ("id", "mode", "resource", "role", "rule", "scores", "sets_mode", "submatches")

    def __init__(self, identifier: str, resource: Resource, role: int, mode: int) -> None:
        self.id = identifier
        self.resource = resource
        self.role = role
        """The role that the constraint applies to, or UNKNOWN for all roles."""
        self.mode = mode
        self.sets_mode = False
        """Whether the constraint has the attribute `resource-discovery`."""
        self.scores: dict[int, int] = {}
        self.rule: Rule | None = None
        self.submatches: tuple[str, ...] = ()
        """The groups that the constraint's pattern matched in the resource id."""


class TicketConstraint:
    """A resource's dependency on a ticket."""

    __slots__ = ("id", "loss_policy", "resource", "role", "ticket")

    def __init__(self, identifier: str, resource: Resource, ticket: str, policy: str, role: int) -> None:
        self.id = identifier
        self.resource = resource
        self.ticket = ticket
        self.loss_policy = policy
        self.role = role


class FailedOperation(msgspec.Struct, eq=False):
    """A failed operation from the history, for status displays."""

    resource_id: str
    node: Node
    entry: HistoryEntry


class StartRetry(msgspec.Struct, frozen=True):
    """The next retry of a failed start (see the meta attribute `start-retry-delay`)."""

    node: str
    due: int
    """The time of the retry in seconds since the epoch, or 0 if a retry would interrupt a running resource."""
    text: str


class OperationDigests(msgspec.Struct):
    """The digests of an operation's configured parameters, for comparison with the operation history.

    They are calculated once per operation, resource and node, for the first history entry that is compared. That entry
    determines whether a restart digest is calculated, and which parameters it covers.
    """

    full: str
    restart: str | None
    own: bool
