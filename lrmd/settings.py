"""The executor's timeouts and limits."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ExecutorSettings:
    """The executor's timeouts, in milliseconds, and its concurrency limit."""

    kill_grace_ms: int = 2_000
    """The delay between SIGTERM and SIGKILL."""
    stuck_ms: int = 2_000
    """The delay between SIGKILL and reporting an agent as unkillable."""
    self_stop_grace_ms: int = 5_000
    """How long an attached controller may take to stop everything after the messaging layer died."""
    self_stop_timeout_ms: int = 20_000
    """The timeout of a stop during a self-stop, unless an earlier stop request specified one."""
    doubt_ms: int = 20_000
    """How long a possibly active resource stays unknown before the executor probes it itself."""
    max_parallel: int = 64
    """The maximum number of concurrent resource operations. Fence agents and meta-data are not counted."""
