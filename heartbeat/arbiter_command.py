"""The `heartbeat arbiter` command, which runs the tiebreaker of a two-node cluster or installs its systemd unit."""

import os
import sys
from pathlib import Path

from heartbeat.config.links import UDP_PORT_DEFAULT
from ipc import entry_points
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.module_command import module_command
from ipc.system.programs import ProgramError, systemctl

OK, FAILED, NO_PERMISSION = 0, 1, 4
UNIT = "heartbeat-arbiter.service"
UNITS = Path("/etc/systemd/system")


def run(directories: NodeDirectories, node: str, port: int | None, bind: str | None) -> int:
    """Replace this process with the arbiter daemon. Return an exit code only on failure."""
    refused = _make_directories(directories)
    if refused == OK:
        command, environment = module_command(entry_points.ARBITER)
        command += ["--node", node, "--port", str(port or UDP_PORT_DEFAULT), *(["--bind", bind] if bind else [])]
        os.chdir("/")
        os.execve(command[0], command, {**os.environ, **environment, **directories.environment()})
    return refused


def _make_directories(directories: NodeDirectories) -> int:
    try:
        for directory, mode in ((directories.state, 0o750), (directories.run, 0o755)):
            make_directory(directory, mode)
    except OSError as error:
        sys.stderr.write(f"heartbeat: cannot create {error.filename}: {error.strerror}\n")
        return NO_PERMISSION if isinstance(error, PermissionError) else FAILED
    return OK


def enable(directories: NodeDirectories, command: list[str]) -> int:
    """Install, enable and start a systemd unit that runs the arbiter with `command`."""
    if not (directories.config / "authkeys").exists():
        sys.stderr.write(
            f"heartbeat: {directories.config / 'authkeys'} is missing: copy it from a node of the cluster first\n"
        )
        return 6
    text = Path(__file__).with_name(UNIT).read_text(encoding="utf-8")
    line = " ".join(_quoted(word) for word in command)
    try:
        (UNITS / UNIT).write_text(text.replace("/usr/bin/env heartbeat arbiter", line), encoding="utf-8")
        for order in (["daemon-reload"], ["enable", UNIT], ["restart", UNIT]):
            systemctl(*order)
    except PermissionError as error:
        sys.stderr.write(f"heartbeat: {error.filename}: {error.strerror}\n")
        return NO_PERMISSION
    except (OSError, ProgramError) as error:
        lines = (str(error), *error.details) if isinstance(error, ProgramError) else (str(error),)
        sys.stderr.write(f"heartbeat: cannot start the arbiter with systemd: {': '.join(lines)}\n")
        return FAILED
    sys.stdout.write(f"The arbiter is running and will start at boot. To check it, run 'systemctl status {UNIT}'.\n")
    return OK


def _quoted(word: str) -> str:
    """Quote an argument for a unit file, as described under "Command lines" in systemd.service(5)."""
    word = word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%").replace("$", "$$")
    return f'"{word}"' if any(each.isspace() for each in word) else word
