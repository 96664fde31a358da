"""Translates the exit codes of LSB, Heartbeat and fence agents to OCF exit codes.

A script without a `status` action prints its usage or, for Heartbeat version 1, succeeds silently. Both become
UNIMPLEMENTED, and the executor then relies on whether it started the resource.

Sources: LSB 5.0, "Init Script Actions"; for Heartbeat version 1 scripts, the parsing of `status` output in its
ResourceManager and in the lrmd of cluster-glue.
"""

import re

from lrmd.action_types import RELOAD_SERVICE
from lrmd.messages import OcfExit

_LSB_STATUS = {0: OcfExit.OK, 1: OcfExit.NOT_RUNNING, 2: OcfExit.NOT_RUNNING, 3: OcfExit.NOT_RUNNING}
"""LSB status codes. 1 and 2 (dead, with a pid or lock file) count as not running, and 4 is unknown."""
_LSB_INSTALLED = {150: OcfExit.NOT_INSTALLED, 151: OcfExit.PERMISSION}
"""Application-specific LSB status codes, with the meanings that Pacemaker gives them."""

_STOPPED = re.compile(r"\bnot\b.*running|stopped", re.IGNORECASE | re.DOTALL)
"""Allows text between the words, as in `not currently running`."""
_RUNNING = re.compile(r"(?i:running)|(?<![A-Z])OK(?:AY)?(?![A-Z])")
"""OK only in capitals, and not inside of a word like BROKEN."""


SCRIPTS = frozenset({"lsb", "service", "heartbeat"})
_USAGE = re.compile(r"^\s*usage\b.*\b(start|stop)\b", re.IGNORECASE | re.MULTILINE)


def to_ocf(standard: str, action: str, exit_code: int, output: str, errors: str = "") -> int:
    """Return the OCF exit code for an agent's result. Undefined codes become GENERIC."""
    if (
        standard in SCRIPTS
        and action in ("monitor", RELOAD_SERVICE)
        and (_USAGE.search(output) or _USAGE.search(errors))
    ):
        return OcfExit.UNIMPLEMENTED
    match standard:
        case "lsb" | "service":
            return _from_lsb(action, exit_code)
        case "heartbeat":
            return _from_heartbeat(action, exit_code, output)
        case "stonith":
            return OcfExit.OK if exit_code == 0 else OcfExit.GENERIC
        case _:
            return exit_code


def _from_lsb(action: str, exit_code: int) -> int:
    if action == "monitor":
        return _LSB_STATUS.get(exit_code, _LSB_INSTALLED.get(exit_code, OcfExit.GENERIC))
    # 1 to 7 mean the same in both standards
    return exit_code if 0 <= exit_code <= OcfExit.NOT_RUNNING else OcfExit.GENERIC


def _from_heartbeat(action: str, exit_code: int, output: str) -> int:
    """Translate the result of a Heartbeat version 1 script, whose `status` is read from its output."""
    if action != "monitor":
        return OcfExit.OK if exit_code == 0 else OcfExit.GENERIC
    if exit_code == 0 and not output.strip():
        return OcfExit.UNIMPLEMENTED
    if _STOPPED.search(output):
        return OcfExit.NOT_RUNNING
    return OcfExit.OK if _RUNNING.search(output) else OcfExit.NOT_RUNNING
