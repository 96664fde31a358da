"""Starts and stops pacekeeper-remoted, through systemd if its unit is installed and directly otherwise."""

from __future__ import annotations

import contextlib
import os
import select
import signal
import socket
import struct
import subprocess

from crmd.remote_access.remote_node_certificates import DEFAULT_PORT, DIRECTORY, machine_context
from heartbeat.command import KEPT_VARIABLES
from ipc import entry_points, exit_codes
from ipc.files.descriptors import closing_descriptor
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.module_command import module_command
from ipc.system import syscalls
from ipc.system.programs import systemctl
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.installation.system.system_files import REMOTE
from manage.nodes.joining.messages import File
from manage.nodes.joining.node_service_control import STOP_S_MAX, TIMEOUT_S, has_unit

SETTINGS = f"{DIRECTORY}/settings"
"""The file with the daemon's environment variables, which its systemd unit also reads."""
START_S_MAX = 30.0
_PORT = "PCMK_remote_port"
_OUTPUT = "remoted.log"
_CREDENTIALS = struct.Struct("3i")
"""The PID, UID and GID that SO_PEERCRED returns. Source: unix(7)."""


def settings_for(port: int) -> list[File]:
    """Return the files needed to make the remote node daemon listen on `port`: one settings file, or none for the
    default port.
    """
    return [] if port == DEFAULT_PORT else [File("config", SETTINGS, f"{_PORT}={port}\n".encode(), 0o644)]


def running_pid(directories: NodeDirectories) -> int:
    """Return the PID of the daemon that listens on this machine's socket for command-line tools, or 0 if none does."""
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as asking:
        asking.settimeout(START_S_MAX)
        asking.connect(os.fspath(directories.crmd_socket))
        return int(_CREDENTIALS.unpack(asking.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size))[0])
    return 0


def start(directories: NodeDirectories) -> None:
    """Start the remote daemon and wait until it accepts connections. Raises Failure."""
    if running_pid(directories):
        return
    machine_context(directories.config)  # Check first, since systemd would not report the cause.
    child, log = None, f"journalctl -u {REMOTE}"
    if has_unit(REMOTE):
        try:
            systemctl("start", REMOTE, timeout_s=TIMEOUT_S)
        except Failure:
            raise _no_start(log) from None
    else:
        child, log = _start_without_systemd(directories), str(directories.log / _OUTPUT)
    wait_for(lambda: running_pid(directories) or (child is not None and child.poll() is not None), START_S_MAX, 0.05)
    if not running_pid(directories):
        raise _no_start(log)
    if child is not None:
        child.returncode = 0  # The process is detached, so Popen must not wait for it.


def _no_start(log: str) -> Failure:
    return Failure(exit_codes.ERROR, "pacekeeper-remoted failed to start", (f"For details, see: {log}",))


def _start_without_systemd(directories: NodeDirectories) -> subprocess.Popen[bytes]:
    """Start the daemon directly, with a filtered environment so that services do not depend on the caller's shell."""
    command, environment = module_command(entry_points.REMOTE_DAEMON)
    kept = {
        name: value for name, value in os.environ.items() if name in KEPT_VARIABLES or name.startswith("PACEKEEPER_")
    }
    kept.pop("NOTIFY_SOCKET", None)
    try:
        if (directories.config / SETTINGS).exists():
            lines = (directories.config / SETTINGS).read_text(encoding="utf-8", errors="replace").splitlines()
            kept |= dict(line.partition("=")[::2] for line in lines if line.partition("=")[0].isidentifier())
        make_directory(directories.log, 0o755)
        with open(os.open(directories.log / _OUTPUT, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o640), "ab") as output:
            return subprocess.Popen(
                command,
                cwd="/",
                env=kept | environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
                umask=0o022,
            )
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"cannot start pacekeeper-remoted: {error}") from None


def stop(directories: NodeDirectories) -> None:
    """Stop the remote node daemon and wait for it to exit.

    It exits only after the cluster has moved this node's resources away. Raises Failure.
    """
    if has_unit(REMOTE):
        systemctl("stop", REMOTE, timeout_s=STOP_S_MAX)
    if not (number := running_pid(directories)):
        return
    try:
        with closing_descriptor(syscalls.pidfd_open(number)) as handle:
            syscalls.pidfd_send_signal(handle, signal.SIGTERM)
            has_ended = select.select([handle], [], [], STOP_S_MAX)[0]
    except ProcessLookupError:
        return
    except PermissionError:
        raise Failure(exit_codes.NO_PERMISSION, "only root can stop pacekeeper-remoted") from None
    if not has_ended:
        raise Failure(exit_codes.TIMEOUT, f"timed out waiting for pacekeeper-remoted to stop (process {number})")


def enable(wanted: bool) -> bool:
    """Enable or disable the remote daemon at boot. Return False if there is no systemd unit. Raises Failure."""
    if not has_unit(REMOTE):
        return False
    systemctl("enable" if wanted else "disable", REMOTE, timeout_s=TIMEOUT_S)
    return True
