"""Reads Corosync's log from its log file or from the journal."""

from __future__ import annotations

import os
from pathlib import Path

from ipc import exit_codes
from ipc.system.programs import ProgramError, run_program
from ipc.tool_error import Failure
from manage.common.error_conversion import file_errors_as_failure
from manage.stack.corosync import local_corosync

_BYTES_MAX = 4 << 20
_JOURNAL_LINES_MAX = 30_000
_JOURNAL_S = 120


def log_file() -> tuple[Path | None, bool]:
    """Return the log file that corosync.conf names, and whether Corosync is set to write to it. Raises Failure.

    An unused file can still contain entries, for example from the distribution's example configuration.
    """
    root = local_corosync.read_root()
    name = root.get("logging.logfile")
    default = "yes" if "yes" in root.all("logging.logger_subsys.to_logfile") else "no"
    return (Path(name), root.get("logging.to_logfile", default) == "yes") if name else (None, False)


def journal(*options: str) -> str:
    """Return Corosync's latest journal entries that match options of journalctl. Raises Failure."""
    command = ["journalctl", "-q", "--no-pager", "-o", "short-iso-precise", "-t", "corosync", f"-n{_JOURNAL_LINES_MAX}"]
    try:
        return run_program([*command, *options], timeout_s=_JOURNAL_S).output
    except ProgramError as error:
        raise Failure(
            exit_codes.ERROR, f"cannot read Corosync's log from the journal: {error}", error.details
        ) from None


def recent_log() -> str:
    """Return the end of Corosync's log. Raises Failure."""
    path, is_used = log_file()
    if path is None or not is_used:
        return journal()
    with file_errors_as_failure(exit_codes.ERROR, "cannot read", path), path.open("rb") as file:
        begin = file.seek(max(0, os.fstat(file.fileno()).st_size - _BYTES_MAX))
        data = file.read(_BYTES_MAX)
    return (data.partition(b"\n")[2] if begin else data).decode(errors="replace")
