"""Starts and stops this node, through systemd if its unit is installed and with `heartbeat` otherwise."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from heartbeat.systemd_unit import SYSTEMD
from host.install import compatibility_units
from host.install.system_setup import claim_unit
from ipc import entry_points, exit_codes
from ipc.module_command import module_command
from ipc.tool_error import Failure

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
    run_program(_heartbeat("check"))  # Check first, since systemd would not report the cause.
    run_program(["systemctl", "start", UNIT] if has_unit() else _heartbeat("start"))


def stop() -> None:
    """Stop this node. Raises Failure."""
    run_program(["systemctl", "stop", UNIT] if has_unit() else _heartbeat("stop"), seconds=STOP_S_MAX)


def enable(wanted: bool = True) -> bool:
    """Enable or disable the node at boot. Return False if no supported init system is available. Raises Failure."""
    if has_unit():
        others = compatibility_units.NAMES if compatibility_units.are_placed() and not wanted else ()
        run_program(["systemctl", "enable" if wanted else "disable", UNIT, *others])
    elif _SCRIPT.exists() and shutil.which("update-rc.d"):
        run_program(["update-rc.d", UNIT, "defaults" if wanted else "remove"])
    else:
        return False
    return True


def _heartbeat(action: str) -> list[str]:
    return [*own_command(entry_points.HEARTBEAT_COMMAND), action]


def has_unit(unit: str = UNIT) -> bool:
    """Return whether systemd is running and has the given unit."""
    return SYSTEMD.is_dir() and _run(["systemctl", "cat", unit]).returncode == 0


def run_program(command: list[str], given: str = "", seconds: float = TIMEOUT_S) -> str:
    """Run a command with `given` as its input, and return its output. Raises Failure with the error output."""
    done = _run(command, given, seconds)
    if done.returncode:
        raise Failure(exit_codes.ERROR, f"'{' '.join(command)}' failed", tuple(done.stderr.splitlines()))
    return done.stdout


def _run(command: list[str], given: str = "", seconds: float = TIMEOUT_S) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(command, input=given, capture_output=True, text=True, timeout=seconds, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(exit_codes.ERROR, f"'{' '.join(command)}' could not be run: {error}") from None
