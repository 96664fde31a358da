"""State files, in which an agent without a daemon records that its resource is running."""

import contextlib
import os
from pathlib import Path

from ocf.agent import AgentError, Call, Exit, fail

_MARKER_TEXTS = ("", "promoted", "unpromoted", "master", "slave")
"""The file contents that the built-in and upstream Dummy, Stateful and ping agents write."""
_HEAD_BYTES = 256


def state_path(call: Call, agent: str, parameter: str) -> Path:
    """Return the state file that a parameter specifies, or a default derived from the agent and resource names."""
    given = call.text(parameter)
    return Path(given) if given else call.state_directory / f"{agent}-{call.instance}.state"


def write_state(path: Path, text: str) -> None:
    """Write a state file, creating its directory if necessary. Raise AgentError on failure."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    except OSError as error:
        fail(Exit.GENERIC, f"cannot write state file {path}: {error.strerror}")


def try_write_state(path: Path, text: str) -> None:
    """Write a state file that the agent can work without. A full filesystem must not fail a monitor or a stop."""
    with contextlib.suppress(AgentError):
        write_state(path, text)


def discard_state(path: Path) -> None:
    """Delete a file that does not decide whether the resource runs. A read-only filesystem must not fail a stop."""
    with contextlib.suppress(OSError):
        path.unlink()


def read_state(path: Path) -> str | None:
    """Return the content of a state file, or None if it does not exist. Raise AgentError if it cannot be read."""
    try:
        return path.read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError:
        return None
    except OSError as error:
        fail(Exit.GENERIC, f"cannot read state file {path}: {error.strerror}")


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
    """A state file whose existence means that a resource is running.

    The path comes from a resource parameter and could name any file, so a file with unexpected content is never
    overwritten or removed.
    """

    def __init__(self, call: Call, agent: str, parameter: str) -> None:
        self._path = state_path(call, agent, parameter)
        self._parameter = parameter
        self._is_default = not call.text(parameter)

    def read(self) -> str | None:
        """Return the content of the state file, or None if the resource is not running."""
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
        """Remove the state file, unless its content shows that the agent did not write it."""
        if self.read() is not None:
            self._path.unlink(missing_ok=True)
