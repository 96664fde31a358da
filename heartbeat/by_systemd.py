"""A node that systemd runs: whoever types `heartbeat start` gets the same node as after a boot.

Started by hand it would belong to the login of whoever typed it, and end with that, or at a shutdown at the same moment
as its services.
"""

from __future__ import annotations

import contextlib
import os
import re
import socket
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from ipc.directories import NodeDirectories

UNIT = "heartbeat.service"
SYSTEMD = Path("/run/systemd/system")
"""Is there where systemd is process 1. Source: sd_booted(3)."""
OURS = "Pacekeeper"
"""Stands in the description of our unit, and not in that of a classic Heartbeat's."""
_LOOK_S = 0.1
_SECONDS = {"y": 31_557_600, "month": 2_629_800, "w": 604_800, "d": 86_400, "h": 3_600, "min": 60, "s": 1, "ms": 1e-3}
"""The units in which times are shown. Source: systemd.time(7)."""


@dataclass(frozen=True, slots=True)
class Unit:
    """What systemd says of a unit; all is empty where it did not answer."""

    active: str = ""
    sub: str = ""
    job: str = ""
    """`start`, `stop` or `restart`, which turns into `start` once the unit has stopped; empty: it has none."""
    job_waits: bool = False
    main_pid: int = 0
    control_pid: int = 0
    """The process of ExecStop and the like."""
    stop_s_max: float = 0.0
    """TimeoutStopSec; 0: none."""

    @property
    def is_stopping(self) -> bool:
        """Whether it is on its way down, or is to be."""
        return self.active == "deactivating" or self.job in ("stop", "restart")


def runs(directories: NodeDirectories, *, otherwise: bool) -> bool:
    """Whether systemd is to start this node: it has our unit, and nothing is asked for that the unit does not say.

    `otherwise`: an option says something of its own.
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
    return OURS in _systemctl("show", "--property=Description", UNIT).stdout


def has_unit(unit: str) -> bool:
    """Whether systemd runs this machine and knows it, if only as masked."""
    return SYSTEMD.is_dir() and _systemctl("show", "--value", "--property=LoadState", unit).stdout.strip() not in (
        "",
        "not-found",
    )


def look(unit: str = UNIT) -> Unit:
    """Ask systemd. The job comes first: what it was to bring about is there when it has ended."""
    if not SYSTEMD.is_dir():
        return Unit()
    jobs = _systemctl("list-jobs", "--no-legend", "--full", unit).stdout
    shown = _systemctl("show", "--property=ActiveState,SubState,MainPID,ControlPID,TimeoutStopUSec", unit).stdout
    return read_unit(jobs, shown)


def read_unit(jobs: str, shown: str) -> Unit:
    """From what `systemctl list-jobs` and `systemctl show` print of one unit."""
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


def wait_while(holds: Callable[[Unit], bool], unit: str = UNIT, *, seconds: float = float("inf")) -> None:
    """Return when it is not so with a unit any more, or the time is over."""
    until = time.monotonic() + seconds
    while holds(look(unit)) and time.monotonic() < until:
        time.sleep(_LOOK_S)


def order(*words: str) -> str:
    """Give `systemctl` an order. Returns what went wrong; empty: nothing."""
    done = _systemctl(*words)
    return done.stderr.strip() or f"exit code {done.returncode}" if done.returncode else ""


def machine_goes_down() -> bool:
    """Whether a poweroff or any kind of reboot has begun."""
    return _systemctl("is-system-running").stdout.strip() == "stopping"


def ask_for_time(seconds: float) -> None:
    """Have systemd wait so long from now on for this command of a unit, where it would give up before."""
    notify(os.environ.get("NOTIFY_SOCKET", ""), f"EXTEND_TIMEOUT_USEC={round(seconds * 1e6)}")


def notify(address: str, text: str) -> None:
    """Tell systemd something, if it listens. Source: sd_notify(3)."""
    if address:
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
            sock.connect("\0" + address[1:] if address.startswith("@") else address)
            sock.send(text.encode())


def _systemctl(*words: str) -> subprocess.CompletedProcess[str]:
    # systemctl would tell its own exit code at that socket, as if it were ours
    environment = {name: value for name, value in os.environ.items() if name != "NOTIFY_SOCKET"}
    try:
        return subprocess.run(["systemctl", *words], capture_output=True, text=True, check=False, env=environment)
    except OSError as error:
        return subprocess.CompletedProcess(words, 1, "", str(error))
