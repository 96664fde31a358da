"""The compatibility level, which decides between released behaviours that contradict each other.

`Conflict` lists everything that depends on the level. Add an entry only if no single behaviour can serve the programs
written for both releases. The level is read at each use, so that the tool server and the console need no restart.
"""

from __future__ import annotations

import os
from enum import Enum, unique
from pathlib import Path

from ipc import exit_codes
from ipc.files.node_directories import CONFIG_VARIABLE, NodeDirectories
from ipc.text.encodings import as_utf8
from manage.common.tool_error import Failure

VARIABLE = "PACEKEEPER_COMPATIBILITY"
OLD, DEFAULT = "0.1", "1.0"
LEVELS = (OLD, DEFAULT)
_BYTES_READ = 64


@unique
class Conflict(Enum):
    """An interface, its behaviour at level 0.1, and its behaviour at level 1.0. The manual has the same table."""

    MISSING_ATTRIBUTE = ("`attrd_updater -Q`, if no node has the attribute", "Exits with 105", "Exits with 78")
    FAILED_FENCING = ("`stonith_admin`, without a device or after a timeout", "Exits with 1", "Exits with 105 or 124")
    FENCING_XML = (
        "XML of `stonith_admin --history`, `--last` and `--validate`",
        "Has `fence_history/fence_event` and `validate/@class`",
        "Follows Pacemaker's schema, with `list/fence_event`",
    )
    SERVICE_PARTS = (
        "`services[].parts[]` in JSON and the REST API",
        "Has five elements",
        "Has a sixth element, which lists a bundle's containers",
    )
    STOPPED_NODE = ("`crm configure show` on a stopped node", "Exits with 1", "Prints the stored configuration")
    FAIL_COUNT = ("`crm resource failcount RSC show NODE`", "Prints one line for each operation", "Prints the total")
    QUIET_HEALTH = (
        "`crm cluster health --quiet`",
        "Omits unmonitored resources, untested fence devices and node stalls",
        "Prints these findings",
    )
    BUSY_NODE = (
        "`crm cluster remove` and `hb_delnode`, if the node runs resources",
        "Fail, unless you add `-F` or `--if-needed`",
        "Move the resources if that is safe",
    )
    LOCAL_NODE = ("`crm cluster remove -F` for the local node", "Fails", "Removes the node")

    def is_old(self) -> bool:
        """Return whether the behaviour of 0.1.0 applies. Raises Failure if the level is invalid."""
        return level() == OLD


def level_file() -> Path:
    """Return the file that stores this machine's level. Every user must be able to read it."""
    return NodeDirectories.from_environment().config / "compatibility"


def level() -> str:
    """Return the level from the environment or the file, or the default. Raises Failure if it is invalid."""
    if value := os.environ.get(VARIABLE):
        return _checked(value, VARIABLE)
    path = level_file()
    try:
        with path.open("rb") as file:
            return _checked(as_utf8(file.read(_BYTES_READ)).decode(errors="replace").strip(), str(path))
    except OSError as error:
        if not os.path.exists(path):  # Also if this user may not search the directory.
            return DEFAULT
        raise Failure(exit_codes.CONFIG, f"cannot read the compatibility level in {path}: {error.strerror}") from None


def _checked(value: str, source: str) -> str:
    """Return `value` if it is a level. Otherwise raise a Failure that names its source."""
    if value not in LEVELS:
        expected = " or ".join(LEVELS)
        raise Failure(exit_codes.CONFIG, f"invalid compatibility level {value!r} in {source}: expected {expected}")
    return value


def level_environment() -> dict[str, str]:
    """Return the variables that give a child process with a clean environment the level of this process."""
    return {name: os.environ[name] for name in (VARIABLE, CONFIG_VARIABLE) if name in os.environ}
