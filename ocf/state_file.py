"""State files: how an agent without a process of its own remembers that it was started."""

import os
from pathlib import Path

from ocf.agent import Call, Exit, fail

_MARKER_TEXTS = ("", "promoted", "unpromoted", "master", "slave")
"""The contents that Dummy, Stateful, ping and their namesakes write."""
_HEAD_BYTES = 256


def state_path(call: Call, agent: str, parameter: str) -> Path:
    """The file that the parameter names, or one named after the agent and the instance."""
    given = call.text(parameter)
    return Path(given) if given else call.state_directory / f"{agent}-{call.instance}.state"


def write_state(path: Path, text: str) -> None:
    """Create it, with its directory. Raises AgentError when that is not possible."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    except OSError as error:
        fail(Exit.GENERIC, f"state file {path} can't be written: {error.strerror}")


def read_state(path: Path) -> str | None:
    """What it holds; None when it does not exist. Raises AgentError when it can't be read."""
    try:
        return path.read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError:
        return None
    except OSError as error:
        fail(Exit.GENERIC, f"state file {path} can't be read: {error.strerror}")


def head_of(path: Path) -> str | None:
    """Return the beginning of a regular file. Return None for a missing or unreadable file, a device or a FIFO."""
    if not os.path.isfile(path):
        return None
    try:
        with path.open("rb") as file:
            return file.read(_HEAD_BYTES).decode(errors="replace")
    except OSError:
        return None


class Marker:
    """A file whose existence means that a resource is running.

    A parameter can name any path. If the file there has other content, it is never overwritten or removed.
    """

    def __init__(self, call: Call, agent: str, parameter: str) -> None:
        self._path = state_path(call, agent, parameter)
        self._parameter = parameter
        self._is_default = not call.text(parameter)

    def read(self) -> str | None:
        """Return the content, or None if the resource is not running."""
        if self._is_default:
            return read_state(self._path)
        text = head_of(self._path)
        return text if text is not None and text.strip().lower() in _MARKER_TEXTS else None

    def write(self, text: str = "") -> None:
        """Create or update the file. Raises AgentError."""
        if os.path.exists(self._path) and self.read() is None:
            fail(Exit.GENERIC, f"parameter {self._parameter}: {self._path} is not a state file. Choose an unused path")
        write_state(self._path, text)

    def remove(self) -> None:
        """Remove the file if it is a marker."""
        if self.read() is not None:
            self._path.unlink(missing_ok=True)
