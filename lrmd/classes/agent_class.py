"""What every class of agents can do, how it says so, and how files of agents are found."""

import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from lrmd.messages import AgentName, OcfExit, Operation, OperationStatus

_NAME_BYTES_MAX = 255
_READ_BYTES = 64 * 1024


class AgentNotFound(LookupError):
    """No such agent is installed, or it can't be executed; the text says where it was looked for."""

    def __init__(self, agent: AgentName, reason: str, exit_code: OcfExit = OcfExit.NOT_INSTALLED) -> None:
        super().__init__(f"{agent}: {reason}")
        self.agent = agent
        self.exit_code = exit_code
        self.status = OperationStatus.NOT_INSTALLED if exit_code == OcfExit.NOT_INSTALLED else OperationStatus.ERROR


@dataclass(frozen=True, slots=True)
class Launch:
    """How to run one operation."""

    argv: tuple[str, ...]
    environment: dict[str, str]
    module: str = ""
    """Our module to run in a warm process; empty: execute argv[0]."""
    standard_input: bytes = b""
    standard: str = ""
    """The class whose exit codes it speaks, where that is not the one that was ordered."""
    home: str = ""
    """With it the module's `serve` has a process of its own, which may stay for later calls with the same home."""


@dataclass(frozen=True, slots=True)
class ImmediateResult:
    """An operation that needs no process."""

    exit_code: int
    output: str = ""


class AgentClass(Protocol):
    """One class of agents. Files are read each time, because agents come and go with packages."""

    def find(self, provider: str, /) -> Iterator[AgentName]:
        """Give the agents that are installed, in any order, and perhaps twice; at least those of a provider."""

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        """How to run it, or its answer; `meta-data` included. Raises AgentNotFound."""


def paths(variable: str | None) -> list[Path]:
    """The directories that an environment variable names, with colons between them."""
    return [Path(part) for part in (variable or "").split(":") if part]


def is_name(text: str) -> bool:
    """Whether this may be the name of an agent's file."""
    fits = 0 < len(text.encode(errors="replace")) <= _NAME_BYTES_MAX  # for a longer one `Path.is_file` raises
    return fits and "/" not in text and not text.startswith(".") and "\0" not in text


def executable(agent: AgentName, path: Path) -> str:
    """The file of an agent, which has to be executable. Raises AgentNotFound."""
    if not os.access(path, os.X_OK):
        raise AgentNotFound(agent, f"{path} may not be executed", OcfExit.PERMISSION)
    return str(path)


def executables(directory: Path) -> list[str]:
    """Names of the agents in a directory, sorted; none where it can't be read."""
    return [
        each.name for each in entries(directory) if is_name(each.name) and each.is_file() and os.access(each, os.X_OK)
    ]


def entries(directory: Path) -> list[Path]:
    """What is in a directory, sorted; nothing where it can't be read."""
    try:
        return sorted(directory.iterdir())
    except OSError:
        return []


def read_text(path: Path) -> str:
    """The beginning of a file, empty where it can't be read."""
    try:
        with path.open(encoding="utf-8", errors="replace") as file:
            return file.read(_READ_BYTES)
    except OSError:
        return ""
