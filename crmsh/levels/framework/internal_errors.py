"""Report unexpected exceptions and save their tracebacks, without ending the session."""

from __future__ import annotations

import os
import traceback
from pathlib import Path

from crmsh.levels.framework.command_framework import ShellSession
from ipc.files.permissions import make_directory
from ipc.tool_error import Failure
from ipc.version import VERSION
from manage.common.atomic_files import write_atomically


def cache_directory() -> Path:
    """Return the shell's cache directory, creating it if necessary. Raise OSError on failure."""
    path = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "crm"
    make_directory(path, 0o700)
    return path


def report_unexpected(session: ShellSession, line: str, error: Exception) -> None:
    """Report an unexpected exception in one line and save its traceback. With `--debug`, print the traceback."""
    what = " ".join(f"{type(error).__name__}: {error}".split())[:200]
    details = "".join(traceback.format_exception(error))
    if session.debug:
        session.error(f"unexpected error: {what}", details.splitlines())
        return
    session.error(f"unexpected error: {what}; this is a bug in crm: {_save_traceback(line, details)}")


def _save_traceback(line: str, details: str) -> str:
    """Save a traceback to a file, and return a message that says where it is.

    The file has mode 0600, because it includes the user's command line.
    """
    try:
        path = cache_directory() / "last-error.txt"
        write_atomically(path, f"Pacekeeper {VERSION}\n{line}\n\n{details}".encode(errors="replace"), 0o600)
    except Failure, OSError:
        return "'crm --debug' shows the details"
    return f"the details are in {path}"
