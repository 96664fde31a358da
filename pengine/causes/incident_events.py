"""Typed events for incident reports. Codes and field names are stored and published, so they must not change."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct

from cib.typed_views.change_events import OperationRecorded
from cib.values.version import ConfigurationVersion


class Code(StrEnum):
    """The kinds of event that can appear in an incident. docs/user/incidents.md lists the fields of each."""

    OPERATION_FAILED = "operation_failed"
    MULTIPLY_ACTIVE = "multiply_active"
    NOT_RUNNING = "not_running"
    NODE_LOST = "node_lost"
    FENCING_REQUESTED = "fencing_requested"
    FENCING_FAILED = "fencing_failed"
    FENCED = "fenced"
    CONFIRMED_OFF = "confirmed_off"
    QUORUM_LOST = "quorum_lost"
    ATTRIBUTE = "attribute"
    TICKET = "ticket"
    SOFTWARE_STOPPED = "software_stopped"
    CONFIGURATION = "configuration"
    STANDBY = "standby"
    ONLINE = "online"
    SHUTDOWN = "shutdown"
    NODE_JOINED = "node_joined"
    FAILURES_CLEARED = "failures_cleared"
    TIME = "time"
    RESTARTED = "restarted"
    DRILL = "drill"
    PENDING = "pending"
    UNKNOWN = "unknown"


class Occurrence(Struct, frozen=True, omit_defaults=True):
    """An event in an incident: a fault, a request or another change.

    Fields that do not apply to its `code` are empty.
    """

    code: str = ""
    """A `Code`. The type is `str` so that the codes of a later version can be read."""
    node: str = ""
    resource: str = ""
    task: str = ""
    rc: int = 0
    status: int = 0
    user: str = ""
    program: str = ""
    attribute: str = ""
    value: str | None = None
    objects: tuple[str, ...] = ()
    detail: str = ""
    """Text from an agent or another component, for display only."""
    intent: str = ""
    """What the user did with a configuration change, such as `moved web to node2`. For display only."""


class Interruption(Struct, frozen=True):
    """A stop, demotion or fencing whose root cause is to be found. For the fencing of `node`, `resource` is empty."""

    resource: str
    node: str
    since: int
    until: int
    """The action began between `since` and `until`, in milliseconds since the epoch."""


class StopReason(Struct, frozen=True, omit_defaults=True):
    """The scheduler's immediate reason for stopping or demoting a resource."""

    resource: str
    node: str
    reason: str
    """The kind of a `pengine.explain.explanation_types.Reason`."""
    subject: str = ""
    constraint: str = ""


class Cause(Struct, frozen=True):
    """The root cause of a stop, demotion or fencing: the change without which the scheduler would not have
    planned it.
    """

    at: int
    event: Occurrence
    stop: StopReason | None = None
    by_drill: bool = False
    """Whether a drill of the event's node made the change."""
    versions: tuple[ConfigurationVersion, ConfigurationVersion] | None = None
    """The configuration versions before and after the change."""


class Result(Struct, frozen=True, array_like=True):
    """An operation result that is relevant to incident tracking.

    It is a failure, a change of a resource's state, a stop or demotion in progress, or the result of a probe.
    """

    at_ms: int
    entry: OperationRecorded
    bundle: str = ""
    """The bundle, if the resource is one of its containers, addresses or connections."""
    part: str = ""
    """The `ServicePart` that the resource provides, if that has another name."""
    guest: str = ""
    """The bundle node that depends on the resource."""
    has_sibling: bool = False
    """Whether another instance of the part kept running on the same node."""
    last_success: int = 0
    """When a monitor that tolerated the preceding failures last succeeded, in seconds on its node's clock."""
