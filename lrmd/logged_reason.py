"""What an agent wrote to the log: most of them name a cause there, and exit with nothing but a code."""

import os
import re
import stat

from ipc.secret_files import MARK
from lrmd.messages import OcfExit, Operation
from lrmd.outcome import printable

_LOOKED_AT = 256 * 1024
_LENGTH_MAX = 200
_STAMP = re.compile(
    r"\[?\d{4}[-/]\d\d[-/]\d\d[ T]\d\d:\d\d:\d\d[.,]?\d*(?: [A-Z]{3,4})?\]?\s*(?:\[\w+\]\s*)?(?:\d+#\d+:\s*)?"
)
"""When a service said it, and which of its processes did."""
_NO_FAILURES = (OcfExit.OK, OcfExit.NOT_RUNNING, OcfExit.RUNNING_PROMOTED)


def logged_reason(log: str, pid: int, operation: Operation, exit_code: int, *, too_late: bool) -> str:
    """The last error that the agent of a failed operation logged; empty where there is none.

    `pid`: its process, `too_late`: it was ended for that.
    """
    # Whoever may read the CIB sees it: an agent that has secrets could let one slip.
    if not (too_late or exit_code not in _NO_FAILURES) or MARK in operation.parameters.values():
        return ""
    words = _last_error(log, pid)
    if too_late and words.startswith("command failed:"):
        return ""  # what an agent tries again and again while it waits, and no cause
    if words and too_late:
        return f"{operation.action} did not complete within {operation.timeout_ms} ms; its agent logged: {words}"
    return words


def logged_problems(log: str, pid: int) -> str:
    """Return the warnings and errors that an agent's process logged. Joined lines of a service are split again."""
    return _STAMP.sub("\n", b"\n".join(_messages(log, pid, b"WARNING|ERROR|CRIT")).decode(errors="replace"))


def _messages(log: str, pid: int, levels: bytes) -> list[bytes]:
    # The form of the agents' shell library: `TYPE(RESOURCE)[PID]: ERROR: TEXT`.
    return re.findall(rb"\)\[%d\]:\s+(?:%s): (.*)" % (pid, levels), _end_of(log))


def _last_error(log: str, pid: int) -> str:
    found = _messages(log, pid, b"ERROR|CRIT")
    if not found:
        return ""
    # A service's own lines were made one by the agent. The first is the cause, and what differs at each attempt says
    # nothing.
    said = [part.strip() for part in _STAMP.split(printable(found[-1].decode(errors="replace")))]
    return next((part for part in said if part), "")[:_LENGTH_MAX]


def _end_of(log: str) -> bytes:
    """It may be a pipe or a device, which are not read: that could take what others wait for, or for ever."""
    try:
        descriptor = os.open(log, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC)
    except OSError:
        return b""
    try:
        kept = os.fstat(descriptor)
        if not stat.S_ISREG(kept.st_mode):
            return b""
        return os.pread(descriptor, _LOOKED_AT, max(0, kept.st_size - _LOOKED_AT))
    except OSError:
        return b""
    finally:
        os.close(descriptor)
