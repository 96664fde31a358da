"""Check the nodes' watchdog devices, and load their driver."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from ipc import exit_codes
from ipc.files.optional_files import text_or_empty
from ipc.tool_error import Failure
from manage.fencing.sbd.inspection.shared_disks import TIMEOUT_S
from manage.nodes.remote_execution.run_on_nodes import put_file, require_success, run_everywhere, run_on

DEFAULT = "/dev/watchdog"
_DRIVER_FILE = Path("/etc/modules-load.d/pacekeeper-watchdog.conf")
_DRIVER = re.compile(r"\w[\w-]*")
_LOAD = """set -e
modprobe "$1"
[ ! -e /dev/watchdog1 ] || { echo "there are several watchdogs: name the device instead of its driver" >&2; exit 1; }
"""


def is_same_watchdog(first: str, second: str) -> bool:
    """Return whether two paths name one watchdog. /dev/watchdog is an alias of /dev/watchdog0."""
    return first == second or {first, second} == {DEFAULT, f"{DEFAULT}0"}


def require_watchdog(nodes: Sequence[str], path: str) -> None:
    """Raise Failure if a node lacks the watchdog device. The device is not opened, because that would arm it."""
    if missing := [ran.node for ran in run_on(nodes, ["test", "-c", path], TIMEOUT_S) if ran.code]:
        text = (
            "if the machine has no hardware watchdog, run 'modprobe softdog' and list the module in /etc/modules-load.d"
        )
        raise Failure(exit_codes.ERROR, f"there is no watchdog {path} on {', '.join(missing)}: {text}")


def require_driver(nodes: Sequence[str], driver: str) -> None:
    """Raise Failure if a node lacks the kernel module."""
    if not _DRIVER.fullmatch(driver):
        raise Failure(exit_codes.ERROR, f"invalid watchdog '{driver}': expected a device path or a kernel module")
    run_everywhere(nodes, ["modprobe", "--dry-run", driver], f"cannot find the watchdog driver {driver}")


def load_driver(nodes: Sequence[str], driver: str) -> None:
    """Load a watchdog driver now and at every boot. Raises Failure."""
    run_everywhere(nodes, ["sh", "-c", _LOAD, "sh", driver], f"cannot load the watchdog driver {driver}")
    require_success(f"cannot write {_DRIVER_FILE}", put_file(nodes, str(_DRIVER_FILE), f"{driver}\n".encode(), 0o644))
    require_watchdog(nodes, DEFAULT)


def recorded_driver() -> str:
    """Return the driver that `load_driver` has set up on this machine, or an empty string."""
    driver = text_or_empty(_DRIVER_FILE).strip()
    return driver if _DRIVER.fullmatch(driver) else ""
