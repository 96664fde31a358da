"""The messages between the controller (crmd) and the executor (lrmd)."""

from collections.abc import Iterable
from enum import IntEnum

import msgspec

from ipc.tolerated_failures import ToleratedFailures


class OcfExit(IntEnum):
    """Exit codes of the OCF resource agent API, with Pacemaker's extensions."""

    OK = 0
    GENERIC = 1
    ARGS = 2
    UNIMPLEMENTED = 3
    PERMISSION = 4
    NOT_INSTALLED = 5
    NOT_CONFIGURED = 6
    NOT_RUNNING = 7
    RUNNING_PROMOTED = 8
    FAILED_PROMOTED = 9
    DEGRADED = 190
    DEGRADED_PROMOTED = 191
    UNKNOWN = 193
    """No result yet: the operation is in flight or was lost."""


class OperationStatus(IntEnum):
    """Pacemaker's `op-status`: how an execution ended, apart from the agent's exit code."""

    PENDING = -1
    DONE = 0
    CANCELLED = 1
    TIMEOUT = 2
    NOT_SUPPORTED = 3
    ERROR = 4
    ERROR_HARD = 5
    ERROR_FATAL = 6
    NOT_INSTALLED = 7
    NOT_CONNECTED = 8
    INVALID = 9
    NO_FENCE_DEVICE = 10
    NO_SECRETS = 11


class OrderStamp(msgspec.Struct, frozen=True, order=True):
    """Identifies which DC and transition a request comes from, so that the executor can reject outdated requests.

    Stamps are ordered field by field, starting with `view`, the sequence number of the cluster membership. `round`
    counts DC elections within one membership, because the DC also changes when its crmd dies. A `view` of 0 marks a
    request that the local controller makes without a DC. Only stops and cancellations may use 0, and they are accepted
    even while the node is not a member.
    """

    view: int
    round: int
    dc: str
    transition: int


class AgentName(msgspec.Struct, frozen=True, order=True):
    """Class, provider (ocf only, else empty) and type, as in a primitive."""

    standard: str
    provider: str
    type: str

    def __str__(self) -> str:
        return ":".join(part for part in (self.standard, self.provider, self.type) if part)


class Operation(msgspec.Struct, frozen=True):
    """One operation on one resource, with all the information needed to run it."""

    resource: str
    agent: AgentName
    action: str
    """start, stop, monitor, promote, demote, notify, reload, reload-agent, migrate_to, migrate_from, meta-data,
    validate-all, reload-service."""
    interval_ms: int
    """0 for a single execution; otherwise repeated every so many milliseconds until cancelled."""
    timeout_ms: int
    parameters: dict[str, str]
    """The resource's instance attributes, names as in the CIB (OCF_RESKEY_ is added by lrmd)."""
    meta: dict[str, str] = {}
    """The CRM_meta_* values, under their full names."""
    start_delay_ms: int = 0
    transition_key: str = ""
    """`action:transition:expected-rc:uuid`; kept with the result."""
    secrets_of: str = ""
    """The resource whose stashed secrets to use. Empty means `resource`."""
    container: str = ""
    """The id of the container resource in which the agent runs, if any. See `outer_name`."""


def outer_name(resource: str, node: str) -> str:
    """Return the executor's name for a resource inside a bundle, `RESOURCE@NODE`.

    The bundle node's name is included because one host can run several replicas of the same resource.
    """
    return f"{resource}@{node}"


def inner_name(name: str) -> tuple[str, str]:
    """Split `RESOURCE@NODE` into its parts. The node is empty for a resource outside a bundle."""
    resource, _, node = name.partition("@")
    return resource, node


class AgentTraits(msgspec.Struct, frozen=True):
    """The parameters that an agent's meta-data declares as non-reloadable, private or unique, and its advice."""

    restart_parameters: tuple[str, ...] | None = None
    """The parameters whose change requires a restart. None if the agent cannot reload at all."""
    private_parameters: tuple[str, ...] = ()
    """The parameters that hold secrets."""
    unique_parameters: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The parameters that identify the object that the resource controls. Omitted if there are none."""
    advice: str | msgspec.UnsetType = msgspec.UNSET
    """The advised timeouts and intervals, as in `ipc.operation_advice`. Release 1.2 omits the field."""


# crmd -> lrmd


class Hello(msgspec.Struct, frozen=True, tag=True):
    """The controller's first message to the executor.

    The executor replies with the state of all resources (`ResourceTable`), then resends each operation result
    (`Finished`) that has not been acknowledged.
    """

    client: str
    generation: int = 0
    """The node's current incarnation, which the executor may not have received from the supervisor yet. 0 if
    unknown.
    """


class Execute(msgspec.Struct, frozen=True, tag=True):
    """Queue an operation for its resource. The reply is `Refused`, or `Accepted` and later `Finished`.

    A recurring operation replaces an existing one with the same resource, action and interval.
    """

    request: int
    stamp: OrderStamp
    operation: Operation


class Cancel(msgspec.Struct, frozen=True, tag=True):
    """A request to cancel a recurring operation.

    The reply is `Finished` with the status CANCELLED. If there is no such operation, that reply is sent immediately.
    """

    request: int
    stamp: OrderStamp
    resource: str
    action: str
    interval_ms: int
    transition_key: str = ""


class Forget(msgspec.Struct, frozen=True, tag=True):
    """A request to delete a resource's operation history (lrm_delete).

    If the resource is known to be stopped, the executor forgets it completely. The reply is `Forgotten`.
    """

    request: int
    stamp: OrderStamp
    resource: str
    for_good: bool = False
    """Delete the state even if the resource may be active. The executor then never stops it."""


class RunOnce(msgspec.Struct, frozen=True, tag=True):
    """Run a fence agent or meta-data action without recording it in any resource's history. The reply is `Ran`.

    The request need not come from a DC, so it has no `OrderStamp`. Parameters of the stonith class go to the agent's
    standard input as name=value lines.
    """

    request: int
    agent: AgentName
    action: str
    timeout_ms: int
    parameters: dict[str, str] = {}
    secrets_of: str = ""
    """The fence device whose stashed secrets to use."""


class KillOnce(msgspec.Struct, frozen=True, tag=True):
    """A request to abort an agent action that was started with `RunOnce`, by killing its process group."""

    request: int


class Acknowledge(msgspec.Struct, frozen=True, tag=True):
    """The controller's confirmation that a call's result is in the CIB, so that lrmd need not resend it to a
    new crmd.
    """

    call_id: int


class ListAgents(msgspec.Struct, frozen=True, tag=True):
    """List the installed agents. An empty filter matches all. The reply is `Agents`."""

    request: int
    standard: str = ""
    provider: str = ""


ControllerToExecutor = Hello | Execute | Cancel | Forget | RunOnce | KillOnce | Acknowledge | ListAgents

# lrmd -> crmd

ERROR_LINES_MAX = 8
ERROR_LINE_LENGTH = 300


class Finished(msgspec.Struct, frozen=True, tag=True):
    """The result of an operation. A recurring operation reports its first result and then only changes."""

    request: int
    """The number of the original request, or 0 if it did not come from this controller."""
    call_id: int
    operation: Operation
    stamp: OrderStamp | None
    exit_code: int
    status: OperationStatus
    exit_reason: str
    output: str
    """stdout and stderr, the last 4096 bytes."""
    started_at: int
    """Wall clock seconds: `last-run` of a single operation; 0 for recurring ones."""
    changed_at: int
    """Wall clock seconds: `last-rc-change`."""
    exec_ms: int
    queue_ms: int
    traits: AgentTraits | None = None
    """None if the operation needs no traits, or the agent's meta-data was not available in time."""
    outdated: bool = False
    """Whether the result is from an earlier incarnation. A failure still counts, but the state may have changed."""
    error_lines: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The last output of a failed agent, container or unit, with secrets masked. Other results omit the field."""
    tolerated: ToleratedFailures | msgspec.UnsetType = msgspec.UNSET
    """Set if a monitor has tolerated failures. The exit code and status are then those of its last success."""
    immediate: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether events trigger this monitor. Set only if the monitor is healthy and its agent names targets to watch."""
    is_early: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if an immediate monitor produced this result ahead of the monitor's schedule."""

    def answered(self, *codes: int) -> bool:
        """Return whether the agent ran to completion and exited with one of these codes."""
        return self.status is OperationStatus.DONE and self.exit_code in codes

    @property
    def advice(self) -> str | None:
        """The advice of the agent or unit, or None if this result does not report it."""
        return self.traits.advice if self.traits is not None and isinstance(self.traits.advice, str) else None

    @property
    def succeeded(self) -> bool:
        """Whether the agent completed with exit code 0."""
        return self.answered(OcfExit.OK)

    @property
    def says_stopped(self) -> bool:
        """Whether this result shows that the resource is stopped."""
        action = self.operation.action
        return (action == "stop" and self.succeeded) or (action == "monitor" and self.answered(OcfExit.NOT_RUNNING))

    @property
    def was_cancelled(self) -> bool:
        """Whether the operation was cancelled instead of being run."""
        return self.status is OperationStatus.CANCELLED


def latest_advice(results: Iterable[Finished]) -> str | None:
    """Return the advice of the newest result that reports any, or None."""
    reporting = [each for each in results if each.advice is not None]
    return max(reporting, key=lambda each: (each.changed_at, each.call_id)).advice if reporting else None


class Accepted(msgspec.Struct, frozen=True, tag=True):
    """The request was accepted and queued under this call id."""

    request: int
    call_id: int


class Refused(msgspec.Struct, frozen=True, tag=True):
    """The executor rejected a request, for example because it came from a former DC or the node is leaving
    the cluster.
    """

    request: int
    reason: str


class Forgotten(msgspec.Struct, frozen=True, tag=True):
    """The reply to `Forget`, which deletes a resource's history. `error` is empty on success."""

    request: int
    resource: str
    error: str = ""


class Ran(msgspec.Struct, frozen=True, tag=True):
    """The result of an agent action that was requested with `RunOnce`."""

    request: int
    exit_code: int
    status: OperationStatus
    output: str
    errors: str
    exec_ms: int


class Agents(msgspec.Struct, frozen=True, tag=True):
    """The sorted list of installed agents, in reply to `ListAgents`."""

    request: int
    names: tuple[AgentName, ...]


class RecurringState(msgspec.Struct, frozen=True):
    """An active recurring operation and its last result."""

    call_id: int
    operation: Operation
    last_exit_code: int
    last_status: OperationStatus


class ResourceState(msgspec.Struct, frozen=True):
    """The executor's state and history of one resource, as sent to the DC during a join."""

    resource: str
    agent: AgentName
    history: tuple[Finished, ...]
    """The last expected and the last failed result of each action and interval, sorted by call id."""
    recurring: tuple[RecurringState, ...]
    in_flight: tuple[Operation, ...]
    unknown: bool
    """Whether a probe is needed to determine the state, as after an executor died during an operation."""


class ResourceTable(msgspec.Struct, frozen=True, tag=True):
    """The reply to `Hello`, with the state of all resources. `active_order` lists the active ones in start order."""

    resources: tuple[ResourceState, ...]
    active_order: tuple[str, ...]
    newest_stamp: OrderStamp | None
    has_predecessor: bool = False
    """Whether an earlier executor has accepted a DC's requests since the machine booted."""


ExecutorToController = Finished | Accepted | Refused | Forgotten | Ran | Agents | ResourceTable
