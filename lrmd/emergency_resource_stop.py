"""The self-stop, in which the executor stops all resources on its node without requests from a DC."""

from enum import Enum

from ipc.operation_advice import parse_advice
from lrmd.messages import Operation, latest_advice
from lrmd.resource_state import ResourceQueue
from lrmd.stale_request_filter import Refusal

SELF_STOP_KEY = "0:0:0:stopped-by-the-executor"
"""A placeholder transition key with expected exit code 0. Without one, the result would count as a failure."""

SELF_PROBE_KEY = "0:0:7:probed-by-the-executor"
"""A placeholder transition key that expects "not running", like every probe."""


def stop_of(resource: ResourceQueue, default_timeout_ms: int) -> Operation:
    """Return the operation with which the executor stops a resource without a DC, built from the saved parameters."""
    advised_ms = parse_advice(latest_advice(resource.history.values()) or "").get("stop", 0) * 1000
    return _own(resource, "stop", resource.stop_timeout_ms or max(default_timeout_ms, advised_ms), SELF_STOP_KEY)


def probe_of(resource: ResourceQueue, timeout_ms: int) -> Operation:
    """Return a probe that the executor initiates itself."""
    return _own(resource, "monitor", timeout_ms, SELF_PROBE_KEY)


def _own(resource: ResourceQueue, action: str, timeout_ms: int, key: str) -> Operation:
    meta = {**resource.meta, "CRM_meta_name": action, "CRM_meta_timeout": str(timeout_ms)}
    meta.pop("CRM_meta_interval", None)
    started = resource.started
    agent, parameters = (started.agent, started.parameters) if started else (resource.agent, resource.parameters)
    return Operation(
        resource.name, agent, action, 0, timeout_ms, parameters, meta, transition_key=key, container=resource.container
    )


class Mode(Enum):
    """The phase of an emergency stop of all local resources, which determines the requests that the executor
    accepts.
    """

    NORMAL = "normal"
    """No self-stop is in progress, and the DC's requests are accepted."""
    GRACE = "grace"
    """The messaging layer died. The local controller has a grace period to stop all resources."""
    STOPPING = "stopping"
    """The executor is stopping all resources, one at a time in reverse start order."""


class SelfStop:
    """Tracks an emergency stop, in which the executor stops all local resources without a DC.

    The executor does not know the ordering constraints, so it stops resources one at a time, in reverse start order. A
    failed stop is not retried. The remaining resources are still stopped, to leave as few as possible that could end up
    running on two nodes.
    """

    def __init__(self) -> None:
        self.mode = Mode.NORMAL
        self.reason = ""
        self.failed: list[str] = []
        """Resources whose stop failed, in that order."""
        self.leave: frozenset[str] = frozenset()
        """Unmanaged resources, which are left running."""

    def grace(self, reason: str) -> None:
        """Begin the grace period of an emergency stop.

        During it, the controller may stop the resources before the executor stops them itself.
        """
        self.mode = Mode.GRACE
        self.reason = reason

    def begin(self, reason: str) -> None:
        """Begin stopping all resources."""
        self.mode = Mode.STOPPING
        self.reason = reason

    def refusal(self, *, stops: bool) -> Refusal | None:
        """Return the reason to reject a request during an emergency stop of all resources, or None to accept it.

        During the initial grace period, stop requests from any DC are accepted. The executor can no longer tell which
        DC is current, but stopping is always safe.
        """
        if self.mode is Mode.STOPPING:
            return Refusal(stale=False, reason=f"the executor is stopping all resources: {self.reason}")
        return None if stops else Refusal(stale=False, reason=f"only stop requests are accepted: {self.reason}")

    def next(self, active_order: list[str]) -> str | None:
        """Return the next resource to stop, or None if all have been attempted."""
        return next(
            (name for name in reversed(active_order) if name not in self.failed and name not in self.leave), None
        )
