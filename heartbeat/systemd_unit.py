"""Query and control heartbeat.service, so that `heartbeat start` starts the daemon in the same way as a boot.

A daemon started directly would belong to the user's login session. It would be killed when that session ends, or at the
same time as its resources during a shutdown.
"""

from __future__ import annotations

import contextlib
import os
import re
import socket
from collections.abc import Callable
from pathlib import Path

import msgspec

from ipc.files.node_directories import NodeDirectories
from ipc.system.programs import ProgramError, systemctl
from ipc.system.waiting import FOREVER, wait_for

UNIT = "heartbeat.service"
SYSTEMD = Path("/run/systemd/system")
"""This directory exists if systemd is PID 1; see sd_booted(3)."""
OURS = "Pacekeeper"
"""The word in the unit's description that distinguishes it from classic Heartbeat's unit."""
_SECONDS = {"y": 31_557_600, "month": 2_629_800, "w": 604_800, "d": 86_400, "h": 3_600, "min": 60, "s": 1, "ms": 1e-3}
"""The length in seconds of each time unit that systemd prints; see systemd.time(7)."""


class Unit(msgspec.Struct, frozen=True):
    """The state of a systemd unit. All fields are empty if systemd did not respond."""

    active: str = ""
    sub: str = ""
    job: str = ""
    """The pending job: `start`, `stop`, `restart` or empty. A restart becomes a start once the unit has stopped."""
    job_waits: bool = False
    main_pid: int = 0
    control_pid: int = 0
    """The PID of the running control command, such as ExecStop."""
    stop_s_max: float = 0.0
    """TimeoutStopSec, or 0 if there is no timeout."""

    @property
    def is_stopping(self) -> bool:
        """Whether the unit is stopping or has a pending stop or restart job."""
        return self.active == "deactivating" or self.job in ("stop", "restart")


def manages_node(directories: NodeDirectories, *, otherwise: bool) -> bool:
    """Return whether the heartbeat daemon should be started through systemd.

    This is so only if Pacekeeper's unit is installed and the node uses the default settings. Pass `otherwise=True` if a
    command-line option overrides one of those settings.
    """
    own = any(name.startswith("PACEKEEPER_") for name in os.environ)
    if (
        otherwise
        or own
        or directories != NodeDirectories.from_environment({})
        or os.geteuid() != 0
        or not SYSTEMD.is_dir()
    ):
        return False
    return OURS in _query("show", "--property=Description", UNIT)


def has_unit(unit: str) -> bool:
    """Return whether systemd is running and the unit exists, even if it is masked."""
    return SYSTEMD.is_dir() and _query("show", "--value", "--property=LoadState", unit).strip() not in (
        "",
        "not-found",
    )


def environment_settings() -> tuple[list[str], list[str]]:
    """Return the unit's `Environment=` assignments and `EnvironmentFile=` patterns, including those of drop-ins."""
    shown = _query("show", "--property=Environment,EnvironmentFiles", UNIT) if SYSTEMD.is_dir() else ""
    words = re.findall(r'"((?:\\.|[^"\\])*)"|(\S+)', " ".join(re.findall(r"(?m)^Environment=(.*)", shown)))
    return [quoted or plain for quoted, plain in words], re.findall(r"(?m)^EnvironmentFiles=(.*) \(", shown)


def query_unit(unit: str = UNIT) -> Unit:
    """Query the state and the pending job of a systemd unit.

    The job is queried first, so that the state already shows the result of a job that has just finished.
    """
    if not SYSTEMD.is_dir():
        return Unit()
    jobs = _query("list-jobs", "--no-legend", "--full", unit)
    shown = _query("show", "--property=ActiveState,SubState,MainPID,ControlPID,TimeoutStopUSec", unit)
    return read_unit(jobs, shown)


def read_unit(jobs: str, shown: str) -> Unit:
    """Parse the output of `systemctl list-jobs` and `systemctl show` for one unit."""
    _number, _name, job, state = (jobs.split() or [""] * 4)[:4]
    values = dict(line.partition("=")[::2] for line in shown.splitlines())
    parts = re.findall(r"([\d.]+)([a-z]+)", values.get("TimeoutStopUSec", ""))
    return Unit(
        active=values.get("ActiveState", ""),
        sub=values.get("SubState", ""),
        job=job,
        job_waits=state == "waiting",
        main_pid=int(values.get("MainPID", 0)),
        control_pid=int(values.get("ControlPID", 0)),
        stop_s_max=sum(float(number) * _SECONDS.get(name, 0) for number, name in parts),
    )


def wait_while(holds: Callable[[Unit], bool], unit: str = UNIT, *, seconds: float = FOREVER) -> None:
    """Poll a unit until the condition `holds` becomes false or the timeout expires."""
    wait_for(lambda: not holds(query_unit(unit)), seconds)


def is_shutting_down() -> bool:
    """Return whether a system shutdown or reboot has begun."""
    return _query("is-system-running").strip() == "stopping"


def extend_timeout(seconds: float) -> None:
    """Ask systemd to allow the unit's current start or stop at least `seconds` more before it times out."""
    notify(os.environ.get("NOTIFY_SOCKET", ""), f"EXTEND_TIMEOUT_USEC={round(seconds * 1e6)}")


def notify(address: str, text: str, *, wait: bool = True) -> None:
    """Send an sd_notify(3) message, unless `address` is empty. Without `wait`, drop it if systemd is stuck."""
    if address:
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
            sock.settimeout(None if wait else 0)
            sock.connect("\0" + address[1:] if address.startswith("@") else address)
            sock.send(text.encode())


def _query(*words: str) -> str:
    """Return the output of a query. It is empty if systemctl cannot run, which must not abort a node's stop."""
    with contextlib.suppress(ProgramError):
        return systemctl(*words, check=False).output
    return ""
