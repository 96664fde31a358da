"""Data types for the availability of a service, as computed by `pengine.explain.service_availability`."""

from __future__ import annotations

from typing import Literal, get_args

from msgspec import Struct
from msgspec.structs import replace

from lrmd.exit_code_names import CODE_WORDS, STATUS_WORDS

State = Literal["runs", "troubled", "changing", "waits", "down", "unknown", "off"]
"""The availability of a service. These values are for programs. People see a `Condition`.

- runs: running normally.
- troubled: running, but with a problem.
- changing: being started, moved, restarted or stopped.
- waits: waiting for an event such as fencing, a ticket or quorum.
- down: down until an administrator intervenes, the retry of a failed start succeeds, or an agent allows a promotion.
- unknown: the cluster cannot determine the state.
- off: a stop was requested. The service may still be active.
"""
STATES: tuple[State, ...] = get_args(State)

Condition = Literal[
    "running", "degraded", "starting", "stopping", "promoting", "demoting", "migrating", "partial", "unpromoted",
    "duplicate", "failed", "blocked", "down", "stopped", "unknown",
]  # fmt: skip
"""The current state of a resource or service. The manual's page on crm_mon defines the words."""

_GENERIC_ERROR = 1


class ActualState(Struct, frozen=True):
    """The current state of a resource or service, regardless of its target role."""

    condition: Condition
    nodes: tuple[str, ...] = ()
    """The nodes on which any part is active, or was active when its state was last known."""
    promoted: tuple[str, ...] = ()
    """The nodes among `nodes` that have the Promoted role."""
    active: int = 0
    """The number of active members of a group, or instances of a clone."""
    total: int = 0
    """The number of configured members or instances."""
    is_lost: bool = False
    """Whether one of `nodes` is offline or must be fenced."""
    replicas: int | None = None
    """The number of running unpromoted instances, or null if the resource needs no promotion."""


class ServicePart(Struct, frozen=True, array_like=True):
    """A primitive that a service needs, and the nodes on which it is healthy in the required role."""

    # Programs unpack the JSON array, so never add a field.
    name: str
    nodes: tuple[str, ...]
    promoted: bool
    """Whether the service needs the primitive in the Promoted role."""
    single: bool
    """Whether the primitive may run on only one node at a time."""
    interval_ms: int
    """The monitor interval, or 0 if the primitive is not monitored."""
    containers: tuple[str, ...] = ()
    """The containers of the bundle `name`, if it has no primitive. One running container is sufficient."""

    @property
    def primitives(self) -> tuple[str, ...]:
        """The resource names under which the operations of this part of a service appear in the operation history."""
        return self.containers or (self.name,)


class Service(Struct, frozen=True):
    """The availability of a service, which is up if each primitive that it needs runs on some node.

    Times are in seconds since the epoch.
    """

    name: str
    state: State
    is_served: bool
    """Whether the service is known to be up. False if its state is unknown."""
    text: str
    """A description to follow the service's name, such as "is down and is being started on n2"."""
    resources: tuple[str, ...]
    """The ids of the top-level resources that make up the service."""
    parts: tuple[ServicePart, ...] = ()
    cause: str = ""
    """Why the service is not running normally, if the status shows a reason."""
    since: int = 0
    """The outage began at or before this time. 0 if the service is up or the time is unknown."""
    well_at: int = 0
    """A time at or after which each part last passed its monitor, or 0 if unknown."""
    targets: tuple[str, ...] = ()
    """The nodes on which the service is being started or promoted."""
    awaited: tuple[str, ...] = ()
    """The nodes that must be fenced before the service can be recovered."""
    is_found_down: bool = False
    """Whether agents have confirmed that a required part runs on no node.

    Otherwise the service may still be up although `is_served` is false, for example during a stop, on a lost node, or
    before a probe.
    """
    connecting: tuple[str, ...] = ()
    """The remote nodes whose connections the service is waiting for."""
    is_stop_complete: bool = False
    """Whether a service in the state `off` has finished stopping."""
    actual: ActualState = ActualState("unknown")
    """The actual state and nodes."""

    def as_unknown(self, cause: str) -> Service:
        """Return the service in the state `unknown`. Its last known nodes remain."""
        unknown = replace(self, state="unknown", is_served=False, text="is in an unknown state", cause=cause, since=0)
        return replace(unknown, actual=replace(self.actual, condition="unknown"))

    def with_actual(self, actual: ActualState) -> Service:
        """Return the service with the recorded state of its resources.

        If the service's state is unknown, that record may be outdated. Only `blocked` is certain to persist.
        """
        is_outdated = self.state == "unknown" and actual.condition != "blocked"
        return replace(self, actual=replace(actual, condition="unknown") if is_outdated else actual)

    @property
    def is_expected(self) -> bool:
        """Whether the service should be up, and the cluster can determine whether it is."""
        return self.state not in ("off", "unknown")

    @property
    def is_stalled(self) -> bool:
        """Whether the service is unavailable, and the cluster cannot start it at present."""
        return self.state in ("down", "waits")

    @property
    def is_presumed_up(self) -> bool:
        """Whether the service ran when its history was erased, and only the probes have yet to confirm that."""
        is_running = self.actual.condition in ("running", "degraded")
        return is_running and self.state == "changing" and not (self.is_served or self.is_found_down)

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that run the service. Empty if it is not up."""
        return tuple(dict.fromkeys(node for part in self.parts for node in part.nodes)) if self.is_served else ()


def failure_description(reason: str, rc: int, status: int) -> str:
    """Describe why an operation failed, using the agent's exit reason if there is one."""
    if reason:
        return reason
    if status > 0 and status in STATUS_WORDS:
        return STATUS_WORDS[status].lower()
    return CODE_WORDS[rc] if rc > _GENERIC_ERROR and rc in CODE_WORDS else f"exit code {rc}"
