"""Starts and stops Corosync and corosync-qdevice on this machine."""

from __future__ import annotations

import os
import signal
from contextlib import suppress
from pathlib import Path

from heartbeat import systemd_unit
from heartbeat.corosync import service_control
from heartbeat.corosync.library_bindings import CorosyncError
from ipc import exit_codes
from ipc.files.permissions import make_directory
from ipc.system.programs import systemctl
from ipc.tool_error import Failure
from manage.common.error_conversion import file_errors_as_failure
from manage.stack.corosync import local_corosync

DEVICE = "corosync-qdevice"
_DEVICE_UNIT = f"{DEVICE}.service"
_DEVICE_RUN = Path("/run/corosync-qdevice")
_WANTED = Path("/etc/systemd/system", f"{service_control.UNIT}.wants", _DEVICE_UNIT)


def stop() -> None:
    """Stop Corosync and corosync-qdevice. Call this only after Pacekeeper has stopped. Raises Failure."""
    try:
        if local_corosync.is_installed() and service_control.is_running():
            service_control.stop()  # corosync-qdevice exits with Corosync.
    except CorosyncError as error:
        raise Failure(exit_codes.ERROR, str(error)) from None


def make_log_directory() -> None:
    """Create the directory of Corosync's log file, without which Corosync does not start. Raises Failure.

    The directory is missing if corosync.conf was written for another distribution.
    """
    directory = Path(local_corosync.read_root().get("logging.logfile")).parent
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot create", directory):
        if directory.is_absolute() and not directory.exists():
            make_directory(directory, 0o755)


def disable_units() -> None:
    """Disable the Corosync units after this machine has left its cluster."""
    for unit in filter(systemd_unit.has_unit, (service_control.UNIT, _DEVICE_UNIT)):
        systemctl("disable", unit, check=False)


def sync_qdevice() -> None:
    """Start and enable corosync-qdevice if corosync.conf has a quorum device, else stop it. Raises Failure."""
    is_wanted = bool(local_corosync.read_root().below("quorum.device"))
    if not systemd_unit.has_unit(_DEVICE_UNIT):
        _sync_qdevice_without_systemd(is_wanted=is_wanted)
        return
    orders: list[tuple[str, ...]] = [("start", _DEVICE_UNIT)] if is_wanted else []
    if is_wanted != _WANTED.is_symlink():
        first = ("add-wants", service_control.UNIT, _DEVICE_UNIT) if is_wanted else ("disable", "--now", _DEVICE_UNIT)
        orders.insert(0, first)
    for order in orders:
        systemctl(*order)


def _sync_qdevice_without_systemd(*, is_wanted: bool) -> None:
    process = 0
    with suppress(OSError, ValueError):
        number = int((_DEVICE_RUN / f"{DEVICE}.pid").read_text(encoding="ascii"))
        process = number if Path(f"/proc/{number}/comm").read_bytes().strip() == DEVICE[:15].encode() else 0
    if process and not is_wanted:
        os.kill(process, signal.SIGTERM)
    elif is_wanted and not process:
        done = local_corosync.run_tool(DEVICE, [])
        if done.code:
            raise Failure(exit_codes.ERROR, f"{DEVICE} failed to start", tuple(done.errors.splitlines()))
