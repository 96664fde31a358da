"""The compatibility level, which decides between released behaviours that contradict each other.

`Conflict` lists everything that depends on the level. Add an entry only if no single behaviour can serve the programs
written for both releases. The level is read at each use, so that the tool server and the console need no restart.
"""

from __future__ import annotations

import os
from enum import Enum, unique
from pathlib import Path

from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.compatibility_variable import VARIABLE, level_environment
from ipc.text.encodings import as_utf8
from ipc.tool_error import Failure

LEVELS = ("0.1a", "0.1b", "0.1", "1.0")
"""The levels, oldest first. Three releases had the version 0.1.0, and level 0.1 stands for the last one."""
DEFAULT = "1.0"
_BYTES_READ = 64


@unique
class Conflict(Enum):
    """The last level with the old behaviour, the interface, and both behaviours. The manual has the same table."""

    MISSING_ATTRIBUTE = ("0.1", "`attrd_updater -Q`, if no node has the attribute", "Exits with 105", "Exits with 78")
    FAILED_FENCING = (
        "0.1",
        "`stonith_admin`, without a device or after a timeout",
        "Exits with 1",
        "Exits with 105 or 124",
    )
    FENCING_XML = (
        "0.1",
        "XML of `stonith_admin --history`, `--last` and `--validate`",
        "Has `fence_history/fence_event` and `validate/@class`",
        "Follows Pacemaker's schema, with `list/fence_event`",
    )
    SERVICE_PARTS = (
        "0.1",
        "`services[].parts[]` in JSON and the REST API",
        "Has five elements",
        "Has a sixth element, which lists a bundle's containers",
    )
    STOPPED_NODE = ("0.1", "`crm configure show` on a stopped node", "Exits with 1", "Prints the stored configuration")
    FAIL_COUNT = (
        "0.1",
        "`crm resource failcount RSC show NODE`",
        "Prints one line for each operation",
        "Prints the total",
    )
    QUIET_HEALTH = (
        "0.1",
        "`crm cluster health --quiet`",
        "Omits unmonitored resources, untested fence devices and node stalls",
        "Prints these findings",
    )
    BUSY_NODE = (
        "0.1",
        "`crm cluster remove` and `hb_delnode`, if the node runs resources",
        "Fail, unless you add `-F` or `--if-needed`",
        "Move the resources if that is safe",
    )
    LOCAL_NODE = ("0.1", "`crm cluster remove -F` for the local node", "Fails", "Removes the node")
    RESOURCE_XML = (
        "0.1b",
        "XML of `crm_resource` for IDs, definitions, parameters, agents and options",
        "Has the text in `output`",
        "Follows Pacemaker's schema",
    )
    NOT_RUNNING = (
        "0.1b",
        "The message of `crm_resource -W` for a stopped resource",
        "Goes to standard output",
        "Goes to standard error",
    )
    INVALID_INJECTION = (
        "0.1b",
        "`crm_simulate` with a malformed operation result",
        "Exits with 64",
        "Skips the result",
    )
    EMPTY_LIST = ("0.1a", "`stonith_admin`, if it finds no device, agent or target", "Exits with 105", "Exits with 0")
    STATUS_TIMES = ("0.1a", "`updated`, `exec_ms` and `queue_ms` in the JSON status", "Are strings", "Are numbers")

    def is_old(self) -> bool:
        """Return whether the old behaviour applies. Raises Failure if the level is invalid."""
        return LEVELS.index(level()) <= LEVELS.index(self.value[0])


def level_file() -> Path:
    """Return the file that stores this machine's level. Every user must be able to read it."""
    return NodeDirectories.from_environment().config / "compatibility"


def level() -> str:
    """Return the level from the environment or the file, or the default. Raises Failure if it is invalid."""
    if value := level_environment().get(VARIABLE):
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
        expected = f"one of {', '.join(LEVELS)}"
        raise Failure(exit_codes.CONFIG, f"invalid compatibility level {value!r} in {source}: expected {expected}")
    return value
