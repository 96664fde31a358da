"""Starts and stops this node, through systemd if its unit is installed and with `heartbeat` otherwise."""

from __future__ import annotations

import shutil
from pathlib import Path

from heartbeat.systemd_unit import SYSTEMD
from ipc import entry_points
from ipc.module_command import module_command
from ipc.system.programs import run_program, systemctl
from manage.installation.system import compatibility_units
from manage.installation.system.system_setup import claim_unit

UNIT = "heartbeat"
_SCRIPT = Path("/etc/init.d/heartbeat")
TIMEOUT_S = 300.0
STOP_S_MAX = 46 * 60.0
"""The timeout for stopping a node, which first stops its resources under its own timeouts."""


def own_command(module: str) -> list[str]:
    """Return the command line that runs a Pacekeeper module as a program."""
    command, environment = module_command(module)
    return ["env", *(f"{name}={value}" for name, value in environment.items()), *command] if environment else command


def start() -> None:
    """Start this node. Raises Failure with the error output."""
    claim_unit()
    run_program(_heartbeat("check"), timeout_s=TIMEOUT_S)  # Check first, since systemd would not report the cause.
    _control("start", TIMEOUT_S)


def stop() -> None:
    """Stop this node. Raises Failure."""
    _control("stop", STOP_S_MAX)


def _control(action: str, timeout_s: float) -> None:
    if has_unit():
        systemctl(action, UNIT, timeout_s=timeout_s)
    else:
        run_program(_heartbeat(action), timeout_s=timeout_s)


def enable(wanted: bool = True) -> bool:
    """Enable or disable the node at boot. Return False if no supported init system is available. Raises Failure."""
    if has_unit():
        others = compatibility_units.NAMES if compatibility_units.are_placed() and not wanted else ()
        systemctl("enable" if wanted else "disable", UNIT, *others, timeout_s=TIMEOUT_S)
    elif _SCRIPT.exists() and shutil.which("update-rc.d"):
        run_program(["update-rc.d", UNIT, "defaults" if wanted else "remove"], timeout_s=TIMEOUT_S)
    else:
        return False
    return True


def _heartbeat(action: str) -> list[str]:
    return [*own_command(entry_points.HEARTBEAT_COMMAND), action]


def has_unit(unit: str = UNIT) -> bool:
    """Return whether systemd is running and has the given unit."""
    return SYSTEMD.is_dir() and systemctl("cat", unit, check=False, timeout_s=TIMEOUT_S).code == 0
