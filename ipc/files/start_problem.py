"""The reason why the node's last start failed or is still waiting, kept for commands that find the node stopped."""

import contextlib
from pathlib import Path

from ipc.files.optional_files import text_or_empty
from ipc.files.permissions import private

_NAME = "start-problem"


def record_start_problem(run: Path, text: str) -> None:
    """Store the reason if the run directory is writable. Only the owner can read it, because it may quote ha.cf."""
    with contextlib.suppress(OSError), open(run / _NAME, "wb", opener=private) as file:
        file.write(text.encode(errors="replace"))


def record_start_failure(run: Path, errors: str) -> None:
    """Store the error messages of a failed start."""
    record_start_problem(run, f"the last start failed. Correct this problem, then run 'heartbeat start':\n{errors}")


def clear_start_problem(run: Path) -> None:
    """Delete the stored reason."""
    with contextlib.suppress(OSError):
        (run / _NAME).unlink()


def start_problem(run: Path) -> str:
    """Return the stored reason, or an empty string."""
    return text_or_empty(run / _NAME).strip()
