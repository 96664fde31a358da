"""The outcome of one agent run."""

from typing import NamedTuple

from lrmd.messages import AgentTraits, OperationStatus


class ExecutionOutcome(NamedTuple):
    """The exit code, status, output and timing of one agent run."""

    exit_code: int
    status: OperationStatus
    reason: str
    output: str
    exec_ms: int
    started_at: int
    """A Unix time."""
    traits: AgentTraits | None = None
    is_known: bool = True
    """False if the result was lost, which makes the other fields meaningless.

    Agents can use any exit code, so none can signal this.
    """
    error_lines: tuple[str, ...] = ()
    is_stuck: bool = False
    """Whether the agent survived SIGKILL, so that no further operation can run."""
    watch_lines: tuple[str, ...] = ()
