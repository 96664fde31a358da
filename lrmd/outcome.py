"""How an execution ended."""

from typing import NamedTuple

from lrmd.messages import AgentTraits, OperationStatus


def printable(text: str) -> str:
    """What may go into a log or to a terminal: agents may say anything, escape sequences included."""
    return "".join(character if character.isprintable() else " " for character in text)


class ExecutionOutcome(NamedTuple):
    """How an execution ended, whoever asked for it."""

    exit_code: int
    status: OperationStatus
    reason: str
    output: str
    exec_ms: int
    started_at: int
    """Wall clock seconds."""
    traits: AgentTraits | None = None
    is_known: bool = True
    """False: it was lost, and the rest means nothing. No exit code says that: an agent may exit with any."""
    error_lines: tuple[str, ...] = ()
