"""The interface of all resource classes, and helpers for finding agent files."""

import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from ipc.files.optional_files import text_or_empty
from lrmd.messages import AgentName, OcfExit, Operation, OperationStatus

_NAME_BYTES_MAX = 255
_READ_BYTES = 64 * 1024


class AgentNotFound(LookupError):
    """The agent is not installed or cannot be executed. The message lists the locations searched."""

    def __init__(self, agent: AgentName, reason: str, exit_code: OcfExit = OcfExit.NOT_INSTALLED) -> None:
        super().__init__(f"{agent}: {reason}")
        self.agent = agent
        self.exit_code = exit_code
        self.status = OperationStatus.NOT_INSTALLED if exit_code == OcfExit.NOT_INSTALLED else OperationStatus.ERROR


@dataclass(frozen=True, slots=True)
class Launch:
    """The command, environment and input with which to run one operation."""

    argv: tuple[str, ...]
    environment: dict[str, str]
    module: str = ""
    """The built-in Python module to run in a warm process. If empty, `argv[0]` is executed."""
    standard_input: bytes = b""
    standard: str = ""
    """The resource class whose exit codes apply, if it differs from the requested class."""
    home: str = ""
    """If set, the module's `serve` runs in a dedicated process, which later calls with the same key can reuse."""


@dataclass(frozen=True, slots=True)
class ImmediateResult:
    """The result of an operation that needs no process."""

    exit_code: int
    output: str = ""


class AgentClass(Protocol):
    """A resource class, such as ocf or lsb. Nothing is cached, because packages can add and remove agents."""

    def find(self, provider: str, /) -> Iterator[AgentName]:
        """Yield the installed agents of this class, in any order and possibly with duplicates.

        `provider` is only a hint: all its agents are included, but other providers' agents may be too.
        """

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        """Return the command that performs a resource operation.

        If no process needs to run, return the operation's result directly. May raise `AgentNotFound`.
        """


def paths(variable: str | None) -> list[Path]:
    """Split a colon-separated list of directories."""
    return [Path(part) for part in (variable or "").split(":") if part]


def is_name(text: str) -> bool:
    """Return whether `text` is a safe file name for an agent."""
    fits = 0 < len(text.encode(errors="replace")) <= _NAME_BYTES_MAX  # `Path.is_file` raises for longer names.
    return fits and "/" not in text and not text.startswith(".") and "\0" not in text


def executable(agent: AgentName, path: Path) -> str:
    """Return an agent's path as a string. Raise `AgentNotFound` if the file is not executable."""
    if not os.access(path, os.X_OK):
        raise AgentNotFound(agent, f"{path} is not executable", OcfExit.PERMISSION)
    return str(path)


def executables(directory: Path) -> list[str]:
    """Return the sorted names of the executable files in a directory, or an empty list if it is unreadable."""
    return [
        each.name for each in entries(directory) if is_name(each.name) and each.is_file() and os.access(each, os.X_OK)
    ]


def entries(directory: Path) -> list[Path]:
    """Return the sorted entries of a directory, or an empty list if it is unreadable."""
    try:
        return sorted(directory.iterdir())
    except OSError:
        return []


def read_text(path: Path) -> str:
    """Return the beginning of a text file, or an empty string if it is unreadable."""
    return text_or_empty(path, limit=_READ_BYTES)
