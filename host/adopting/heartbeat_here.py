"""The classic Heartbeat that runs on this machine, by its own tools.

Source: heartbeat(8), cl_status(1) and the unit of Debian's package, tried with 3.0.6.
"""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

from heartbeat.by_systemd import SYSTEMD
from host.joining.service import run_program
from ipc import exit_codes
from manage.ground.failure import Failure

UNIT = "heartbeat"
LOCAL, FOREIGN, ALL, CHANGING = "local", "foreign", "all", "transition"
"""What `held` answers, beside `none`: the lines of haresources that name this node, the other ones, or both."""
_PID_FILE = Path("/run/heartbeat.pid")
_STATUS = "/usr/bin/cl_status"
_ENDS_S_MAX = 30.0
_SETTLES_S_MAX = 900.0
"""It waits for `initdead` first, which is long where switches are slow, and starts services then."""
_LOOK_S = 0.2


def runs() -> bool:
    """Whether it runs here, started by systemd."""
    return bool(_processes()) and _PID_FILE.exists() and SYSTEMD.is_dir()


def held() -> str:
    """Which lines of haresources this node answers for; there may be none of that kind. Raises Failure."""
    return run_program([_STATUS, "rscstatus"]).strip()


def is_active(node: str) -> bool:
    """Whether it hears another node."""
    return _answer(_STATUS, "nodestatus", node) == "active"


def starts_at_boot() -> bool:
    """Whether it starts with the machine."""
    return _answer("systemctl", "is-enabled", UNIT) == "enabled"


def end(runs_services: bool) -> None:
    """End it, and let it not start with the machine. Services run on. Raises Failure.

    Asked to stop it would stop them first. So where there are any, it is killed: nobody is left who would take them
    over, and its processes end themselves.
    """
    run_program(["systemctl", "disable", UNIT])
    if runs_services:
        run_program(["systemctl", "kill", "--signal=KILL", "--kill-who=main", UNIT])
    else:
        run_program(["systemctl", "stop", UNIT])
    until = time.monotonic() + _ENDS_S_MAX
    while _processes():
        if time.monotonic() > until:
            raise Failure(exit_codes.TIMEOUT, f"processes of Heartbeat still run after {_ENDS_S_MAX:.0f} s")
        time.sleep(_LOOK_S)


def start(at_boot: bool) -> None:
    """Start it again. Raises Failure."""
    if at_boot:
        run_program(["systemctl", "enable", UNIT])
    run_program(["systemctl", "start", UNIT])


def wait_until_it_holds(wanted: str) -> None:
    """It was started beside services that run: wait until it knows them as its own. Raises Failure."""
    until = time.monotonic() + _SETTLES_S_MAX
    while (now := _answer(_STATUS, "rscstatus")) != wanted:
        if time.monotonic() > until:
            text = (
                f"Heartbeat was started, and has '{now}' of its services after {_SETTLES_S_MAX:.0f} s, not '{wanted}'"
            )
            raise Failure(exit_codes.TIMEOUT, text, ("  its log says why: see logfile in /etc/ha.d/ha.cf",))
        time.sleep(_LOOK_S)


def _answer(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()


def _processes() -> list[int]:
    """Its processes; ours are called after Python."""
    root, found = os.stat("/proc/self/root"), []
    for entry in Path("/proc").iterdir():
        try:
            if (
                entry.name.isdecimal()
                and (entry / "comm").read_text(errors="replace").strip() == UNIT
                and os.path.samestat(os.stat(entry / "root"), root)
            ):
                found.append(int(entry.name))
        except OSError:
            continue  # it has ended
    return found
