"""Reads Corosync's log from its log file or from the journal."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from host.corosync import local_corosync
from ipc import exit_codes
from manage.common.tool_error import Failure

_BYTES_MAX = 4 << 20
_JOURNAL_LINES_MAX = 30_000
_JOURNAL_S = 120


def log_file() -> Path | None:
    """Return Corosync's log file, or None if Corosync has not logged to a file. Raises Failure."""
    root = local_corosync.read_root()
    name = root.get("logging.logfile")
    # Corosync creates an empty file even with `to_logfile: no`.
    is_used = root.get("logging.to_logfile") != "no" or (os.path.exists(name) and os.path.getsize(name))
    return Path(name) if name and is_used else None


def journal(*options: str) -> str:
    """Return Corosync's latest journal entries that match options of journalctl. Raises Failure."""
    command = ["journalctl", "-q", "--no-pager", "-o", "short-iso-precise", "-t", "corosync", f"-n{_JOURNAL_LINES_MAX}"]
    try:
        done = subprocess.run([*command, *options], capture_output=True, timeout=_JOURNAL_S, check=True)
    except (OSError, subprocess.SubprocessError) as error:
        raise Failure(exit_codes.ERROR, f"cannot read Corosync's log from the journal: {error}") from None
    return done.stdout.decode(errors="replace")


def recent_log() -> str:
    """Return the end of Corosync's log. Raises Failure."""
    path = log_file()
    if path is None or local_corosync.read_root().get("logging.to_logfile") == "no":
        return journal()
    try:
        with path.open("rb") as file:
            begin = file.seek(max(0, os.fstat(file.fileno()).st_size - _BYTES_MAX))
            data = file.read(_BYTES_MAX)
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"cannot read {path}: {error.strerror}") from None
    return (data.partition(b"\n")[2] if begin else data).decode(errors="replace")
