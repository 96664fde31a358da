"""Extracts a failure reason from the log, because most agents log the cause but set no exit reason."""

import os
import re
import stat

from ipc.access.secret_files import MARK
from ipc.text.control_characters import printable
from lrmd.messages import OcfExit, Operation

TAIL_BYTES = 256 * 1024
_LENGTH_MAX = 200
_STAMP = re.compile(
    r"\[?\d{4}[-/]\d\d[-/]\d\d[ T]\d\d:\d\d:\d\d[.,]?\d*(?: [A-Z]{3,4})?\]?\s*(?:\[\w+\]\s*)?(?:\d+#\d+:\s*)?"
)
"""Matches the timestamp and process prefix of a service's log line."""
_NO_FAILURES = (OcfExit.OK, OcfExit.NOT_RUNNING, OcfExit.RUNNING_PROMOTED)


def logged_reason(log: str, pid: int, operation: Operation, exit_code: int, *, too_late: bool) -> str:
    """Return the last error that the agent of a failed operation logged, or an empty string.

    `pid` is the agent's process. `too_late` means that it was killed for exceeding its timeout.
    """
    # The reason is visible to every reader of the CIB, and an agent could log a secret.
    if not (too_late or exit_code not in _NO_FAILURES) or MARK in operation.parameters.values():
        return ""
    words = _last_error(log, pid)
    if too_late and words.startswith("command failed:"):
        return ""  # This comes from the agent's retry loop and is not the cause.
    if words and too_late:
        return f"{operation.action} did not complete within {operation.timeout_ms} ms; its agent logged: {words}"
    return words


def logged_problems(log: str, pid: int) -> str:
    """Return the warnings and errors that the agent process `pid` wrote to the log.

    If the agent logged a service's multi-line output as one line, split it into the original lines.
    """
    return _STAMP.sub("\n", b"\n".join(_messages(log, pid, b"WARNING|ERROR|CRIT")).decode(errors="replace"))


def _messages(log: str, pid: int, levels: bytes) -> list[bytes]:
    # The form of the agents' shell library: `TYPE(RESOURCE)[PID]: ERROR: TEXT`.
    return re.findall(rb"\)\[%d\]:\s+(?:%s): (.*)" % (pid, levels), _read_tail(log))


def _last_error(log: str, pid: int) -> str:
    found = _messages(log, pid, b"ERROR|CRIT")
    if not found:
        return ""
    # The agent joined the service's log lines. Use the first, which is the cause, without its varying timestamp.
    said = [part.strip() for part in _STAMP.split(printable(found[-1].decode(errors="replace")))]
    return next((part for part in said if part), "")[:_LENGTH_MAX]


def _read_tail(log: str) -> bytes:
    """Return the end of a log file. Pipes and devices are skipped, as reading could block or consume their data."""
    try:
        descriptor = os.open(log, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC)
    except OSError:
        return b""
    try:
        kept = os.fstat(descriptor)
        if not stat.S_ISREG(kept.st_mode):
            return b""
        return os.pread(descriptor, TAIL_BYTES, max(0, kept.st_size - TAIL_BYTES))
    except OSError:
        return b""
    finally:
        os.close(descriptor)
