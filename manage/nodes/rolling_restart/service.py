"""Runs the coordinator of a rolling restart in the background.

With systemd, the coordinator is a unit that exists only during a run. The unit is enabled, so the run continues after
the coordinating node has rebooted.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from heartbeat import systemd_unit
from ipc import entry_points
from ipc.files.node_directories import NodeDirectories
from ipc.system.programs import systemctl
from ipc.system.waiting import FOREVER, wait_for
from lrmd.agent_environment import base_environment
from manage.common.atomic_files import write_atomically
from manage.installation.system.installed_paths import interpreter
from manage.nodes.joining.node_service_control import own_command
from manage.nodes.rolling_restart import run_state

UNIT = "pacekeeper-rolling-restart.service"
_PATH = Path("/etc/systemd/system") / UNIT
_TEXT = """\
[Unit]
Description=Pacekeeper: coordinator of a rolling restart
After=network-online.target heartbeat.service
Wants=network-online.target

[Service]
Environment={path}
ExecStart=:/usr/bin/env {command}
KillMode=process

[Install]
WantedBy=multi-user.target
"""


def survives_reboot() -> bool:
    """Return whether the coordinator runs as a systemd unit."""
    is_default = NodeDirectories.from_environment() == NodeDirectories.from_environment({})
    return is_default and os.geteuid() == 0 and systemd_unit.SYSTEMD.is_dir()


def command() -> list[str]:
    """Return the command line of the coordinator. After a package upgrade, it runs the new version."""
    return [
        str(interpreter()) if word == sys.executable else word for word in own_command(entry_points.ROLLING_RESTART)
    ]


def start() -> None:
    """Start the coordinator. The caller must not hold the state's lock. Raises Failure and OSError."""
    directories = NodeDirectories.from_environment()
    if not survives_reboot():
        _start_detached(base_environment(os.environ, directories, directories.run / "commands"))
        return
    path = base_environment({}, directories, directories.run / "commands")["PATH"]
    text = _TEXT.format(path=_quoted(f"PATH={path}"), command=" ".join(map(_quoted, command())))
    write_atomically(_PATH, text.encode(), 0o644)
    systemctl("enable", UNIT)
    systemctl("restart", UNIT)


def _quoted(word: str) -> str:
    """Quote a word for a unit file. Source: systemd.syntax(7)."""
    return '"' + word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%") + '"'


def _start_detached(environment: dict[str, str]) -> None:
    with open(log_location(), "wb") as log:
        process = subprocess.Popen(
            command(), cwd="/", env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            start_new_session=True,
        )  # fmt: skip
    wait_for(lambda: process.poll() is not None or run_state.is_locked(), FOREVER)
    process.returncode = 0  # The process is detached, so Popen must not wait for it.


def log_location() -> str:
    """Return the file or command that shows the coordinator's error output."""
    return f"'journalctl -u {UNIT}'" if survives_reboot() else str(run_state.directory() / "coordinator.log")


def is_running() -> bool:
    """Return whether the coordinator is running or about to start."""
    if run_state.is_locked():
        return True
    unit = systemd_unit.query_unit(UNIT)
    return unit.active in ("active", "activating") or unit.job in ("start", "restart")


def remove() -> None:
    """Remove the unit, without stopping it."""
    if survives_reboot() and _PATH.exists():
        systemctl("disable", "--no-reload", UNIT, check=False)
        _PATH.unlink(missing_ok=True)
