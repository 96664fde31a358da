"""What each stage of a decision finds out about a resource: written by that stage alone, and read by later ones.

tests/unit/pengine/test_stages.py holds them to it, and names the exceptions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from pengine.run.action import Action, ChangeCount
from pengine.run.instance_index import InstanceActions, MemberPlaces
from pengine.run.relations import Notification
from pengine.run.score_table import empty_table
from pengine.vocabulary import NEEDS_QUORUM, STOP_START, STOPPED, UNKNOWN

if TYPE_CHECKING:
    from pengine.run.working import Node, Resource


class Settings:
    """What meta attributes say of a resource. Written while it is built (`run.resources`), and read from then on."""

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


class Found:
    """What the status says of a resource. Written by `status`, and read by all later stages."""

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
    """Where a resource goes, and how that was found. Written by `placement`, and read by `transition`."""

    __slots__ = (
        "allowed",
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
        """True until its node has been decided (also when the decision is "nowhere")."""
        self.assigning = False
        self.guard = False
        """Set while its preferences are being added to another resource."""
        self.assigned: Node | None = None
        self.assigned_score = 0
        self.postponed_to: Node | None = None
        """The node on which a later transition will start the resource."""
        self.next_role = UNKNOWN
        self.promotion_priority = 0
        self.promotion_added = False
        self.promotion_ordered = False
        self.in_order = False
        """For a clone: that its instances are in the order of their numbers."""
        self.number = -1
        """Of an instance, as soon as somebody has asked for it (see `placement.instances`)."""
        self.members: dict[str, MemberPlaces] = {}
        """For a promotable clone: by name where its instances, or their members, are (see `placement.promotion`)."""
        self.placed: list[dict[int, list[Resource]] | None] = [None, None]
        """For a clone or bundle: by node index the instances that will be there, and those that are there now."""
        self.placed_at = -1
        """The count of `changes` for which `placed` holds."""


class Work:
    """What is done about a resource. Written by `transition`, and by `resting` for what needs nothing."""

    __slots__ = (
        "actions",
        "actions_by_key",
        "actions_by_task",
        "changes",
        "must_stop",
        "notifications",
        "parts",
        "reload",
        "resting",
        "resting_tasks",
        "shrinking",
    )

    def __init__(self) -> None:
        self.actions: list[Action] = []
        self.actions_by_key: dict[str, list[Action]] = {}
        self.actions_by_task: dict[str, list[Action]] = {}
        self.changes = ChangeCount()
        """How often actions of this resource, or of anything below it, have changed."""
        self.must_stop = False
        """For the launcher of a guest node: starts elsewhere rely on its stop, so it may not migrate live."""
        self.notifications: dict[str, Notification] = {}
        """For a clone by task: what tells its instances before and after."""
        self.parts: dict[tuple[str, bool], InstanceActions] = {}
        """For a clone or bundle by task: the actions of its instances (see `transition.effective_flags`)."""
        self.reload = False
        self.resting = False
        """Nothing has to be done for it, nor for anything that it is tied to: it gets no actions (see `resting`)."""
        self.resting_tasks: tuple[str, ...] = ()
        """For a clone of which only some instances rest: the tasks of which these have no actions, but could."""
        self.shrinking = False
        """For a clone: some instances have to be stopped, and nothing else has to be done for it (see `resting`)."""
