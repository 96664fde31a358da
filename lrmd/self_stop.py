"""When the node must not run anything any more and nobody orders the stops: which mode holds, and what is next."""

from enum import Enum

from lrmd.messages import Operation
from lrmd.order_checks import Refusal
from lrmd.resource import ResourceQueue

SELF_STOP_KEY = "0:0:0:stopped-by-the-executor"
"""No transition's, but it tells what was expected (0), without which a result counts as a failure in the CIB."""

SELF_PROBE_KEY = "0:0:7:probed-by-the-executor"
"""As that of every probe: what is expected is that nothing runs."""


def stop_of(resource: ResourceQueue, default_timeout_ms: int) -> Operation:
    """The stop that the executor orders itself, with what it learnt from the last operation."""
    return _own(resource, "stop", resource.stop_timeout_ms or default_timeout_ms, SELF_STOP_KEY)


def probe_of(resource: ResourceQueue, timeout_ms: int) -> Operation:
    """The probe that the executor orders itself."""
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
    """Who stops what."""

    NORMAL = "normal"
    """The DC orders."""
    GRACE = "grace"
    """The messaging layer died; the controller that is attached may stop everything itself, within a bound."""
    STOPPING = "stopping"
    """The executor stops everything itself, in reverse order of start, one resource at a time."""


class SelfStop:
    """Owns the sequence of stops that nobody orders.

    One at a time, newest first: what was started later may depend on what was started earlier, and the executor knows
    no constraints. A stop that fails is not repeated; the rest is stopped all the same, because every resource that
    is down makes the peers' takeover safer.
    """

    def __init__(self) -> None:
        self.mode = Mode.NORMAL
        self.reason = ""
        self.failed: list[str] = []
        """Resources whose stop failed, in that order."""
        self.leave: frozenset[str] = frozenset()
        """Resources that go on running because nobody manages them now."""

    def grace(self, reason: str) -> None:
        """Let the controller try first."""
        self.mode = Mode.GRACE
        self.reason = reason

    def begin(self, reason: str) -> None:
        """Stop everything from here on."""
        self.mode = Mode.STOPPING
        self.reason = reason

    def refusal(self, *, stops: bool) -> Refusal | None:
        """Why an order is not taken while a stop of everything is due or goes on; None for one that is.

        In the grace a stop is taken whoever ordered it: the view is gone with the messaging layer, and it harms nobody.
        """
        if self.mode is Mode.STOPPING:
            return Refusal(stale=False, reason=f"the executor stops everything itself: {self.reason}")
        return None if stops else Refusal(stale=False, reason=f"only stops are taken: {self.reason}")

    def next(self, active_order: list[str]) -> str | None:
        """The resource to stop now; None when there is nothing left that was not tried."""
        return next(
            (name for name in reversed(active_order) if name not in self.failed and name not in self.leave), None
        )
