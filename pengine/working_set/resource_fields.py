"""The fields of a resource, grouped by the scheduler stage that writes them. Later stages only read them.

tests/unit/pengine/test_stages.py enforces this rule and lists its exceptions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from pengine.constants import NEEDS_QUORUM, STOP_START, STOPPED, UNKNOWN
from pengine.working_set.action_types import Action, ChangeCount
from pengine.working_set.clone_instance_index import InstanceActions, MemberPlaces
from pengine.working_set.constraint_types import Notification
from pengine.working_set.score_table import empty_table

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Node, Resource


class Settings:
    """The settings from a resource's meta attributes. They are written only while the resource is built."""

    __slots__ = (
        "allow_migrate",
        "anonymous_class",
        "clone_max",
        "clone_node_max",
        "collocated",
        "critical",
        "failure_timeout_ms",
        "interleave",
        "internal",
        "multiple_active",
        "notify",
        "ordered",
        "promotable",
        "promoted_max",
        "promoted_node_max",
        "reconnect_interval_ms",
        "requires",
        "stickiness",
        "target_role",
        "threshold",
        "unique",
    )

    def __init__(self) -> None:
        self.anonymous_class = False
        self.interleave = False
        self.internal = False
        self.notify = False
        self.ordered = False
        self.collocated = False
        self.critical = True
        self.unique = True
        self.promotable = False
        self.clone_max = 0
        self.clone_node_max = 0
        self.promoted_max = 0
        self.promoted_node_max = 0
        self.multiple_active = STOP_START
        self.requires = NEEDS_QUORUM
        self.stickiness = 0
        self.threshold = 0
        self.target_role = UNKNOWN
        self.failure_timeout_ms = 0
        self.reconnect_interval_ms = 0
        self.allow_migrate = False


class CurrentState:
    """A resource's current state, which `pengine.status` derives from the operation history."""

    __slots__ = (
        "blocked",
        "dangling_sources",
        "failed",
        "failure_ignored",
        "known_on",
        "lock_node",
        "lock_time",
        "migration_source",
        "migration_target",
        "orig_role",
        "pending_node",
        "pending_task",
        "running_on",
        "start_pending",
        "stop_if_failed",
    )

    def __init__(self) -> None:
        self.running_on: list[Node] = []
        self.known_on: dict[int, Node] = {}
        self.orig_role = STOPPED
        self.failed = False
        self.failure_ignored = False
        self.stop_if_failed = False
        self.blocked = False
        self.start_pending = False
        self.dangling_sources: list[Node] = []
        self.migration_source: Node | None = None
        self.migration_target: Node | None = None
        self.pending_node: Node | None = None
        self.pending_task: str | None = None
        self.lock_node: Node | None = None
        self.lock_time = 0


class Assignment:
    """A resource's scores, assigned node and next role, which `pengine.placement` determines."""

    __slots__ = (
        "allowed",
        "approximated",
        "assigned",
        "assigned_score",
        "assigning",
        "exclusive_discovery",
        "guard",
        "in_order",
        "members",
        "next_role",
        "number",
        "placed",
        "placed_at",
        "postponed_to",
        "promotion_added",
        "promotion_ordered",
        "promotion_priority",
        "unassigned",
    )

    def __init__(self, size: int) -> None:
        self.allowed = empty_table(size)
        self.exclusive_discovery = False
        self.unassigned = True
        """True until assignment has finished, whether or not it found a node."""
        self.assigning = False
        self.guard = False
        """A recursion guard, set while the resource's preferences are being added to another resource."""
        self.approximated = False
        """Whether following every path of colocations through this resource has proved too expensive."""
        self.assigned: Node | None = None
        self.assigned_score = 0
        self.postponed_to: Node | None = None
        """The node on which a later transition will start the resource."""
        self.next_role = UNKNOWN
        self.promotion_priority = 0
        self.promotion_added = False
        self.promotion_ordered = False
        self.in_order = False
        """Whether a clone's instances are currently sorted by number."""
        self.number = -1
        """The cached clone instance number, or -1 if it has not been parsed yet."""
        self.members: dict[str, MemberPlaces] = {}
        """The cached locations of a promotable clone's instances or their members, by primitive name."""
        self.placed: list[dict[int, list[Resource]] | None] = [None, None]
        """Two cached indexes of a clone's or bundle's instances: by assigned node and by current node."""
        self.placed_at = -1
        """The resource's change count for which `placed` is valid."""


class ScheduledWork:
    """A resource's scheduled actions. `pengine.transition` and `pengine.incremental` write these fields."""

    __slots__ = (
        "actions",
        "actions_by_key",
        "actions_by_task",
        "changes",
        "must_stop",
        "notifications",
        "parts",
        "reload",
        "settled",
        "settled_tasks",
        "shrinking",
    )

    def __init__(self) -> None:
        self.actions: list[Action] = []
        self.actions_by_key: dict[str, list[Action]] = {}
        self.actions_by_task: dict[str, list[Action]] = {}
        self.changes = ChangeCount()
        """The number of changes to the actions of this resource and its descendants."""
        self.must_stop = False
        """For the launcher of a guest node: starts elsewhere rely on its stop, so it may not migrate live."""
        self.notifications: dict[str, Notification] = {}
        """A clone's notifications, by task."""
        self.parts: dict[tuple[str, bool], InstanceActions] = {}
        """The cached actions of a clone's or bundle's instances, by task."""
        self.reload = False
        self.settled = False
        """Whether the resource and all connected resources are in their desired state, so that it gets no actions."""
        self.settled_tasks: tuple[str, ...] = ()
        """The tasks for which a clone's skipped instances would have had optional actions."""
        self.shrinking = False
        """Whether a clone needs no actions other than stopping some of its instances."""
