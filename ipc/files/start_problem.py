"""The reason why the node's last start failed or is still waiting, kept for commands that find the node stopped."""

import contextlib
import os
from pathlib import Path

_NAME = "start-problem"


def record_start_problem(run: Path, text: str) -> None:
    """Store the reason if the run directory is writable. Only the owner can read it, because it may quote ha.cf."""
    with (
        contextlib.suppress(OSError),
        open(os.open(run / _NAME, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file,
    ):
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
    try:
        return (run / _NAME).read_text(encoding="utf-8", errors="replace").strip()
    except OSError:
        return ""
