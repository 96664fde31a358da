"""Starting and stopping the daemon of a remote machine, by systemd where that has its unit, else by itself."""

from __future__ import annotations

import contextlib
import os
import select
import signal
import socket
import struct
import subprocess
import time

from crmd.remote_access.files import UnusableFile
from crmd.remote_access.machines import DEFAULT_PORT, DIRECTORY, machine_context
from heartbeat.command import KEPT_VARIABLES
from host.joining.messages import File
from host.joining.service import STOP_S_MAX, has_unit, run_program
from host.placing.system_files import REMOTE
from ipc import exit_codes
from ipc.directories import NodeDirectories
from ipc.modes import make_directory
from ipc.module_command import module_command
from manage.ground.failure import Failure

SETTINGS = f"{DIRECTORY}/settings"
"""Variables for the daemon; its unit reads them, too."""
START_S_MAX = 30.0
_PORT = "PCMK_remote_port"
_OUTPUT = "remoted.log"
_CREDENTIALS = struct.Struct("3i")
"""Process, user and group. Source: unix(7), SO_PEERCRED."""


def settings_for(port: int) -> list[File]:
    """The files that let the daemon listen at this port."""
    return [] if port == DEFAULT_PORT else [File("config", SETTINGS, f"{_PORT}={port}\n".encode(), 0o644)]


def process(directories: NodeDirectories) -> int:
    """The number of the daemon that answers tools here; 0 where none does."""
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as asking:
        asking.settimeout(START_S_MAX)
        asking.connect(os.fspath(directories.crmd_socket))
        return int(_CREDENTIALS.unpack(asking.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size))[0])
    return 0


def start(directories: NodeDirectories) -> None:
    """Return when the daemon runs. Raises Failure."""
    if process(directories):
        return
    try:
        machine_context(directories.config)  # systemd would only say that it failed
    except UnusableFile as error:
        raise Failure(exit_codes.CONFIG, str(error)) from None
    child, log = None, f"journalctl -u {REMOTE}"
    if has_unit(REMOTE):
        try:
            run_program(["systemctl", "start", REMOTE])
        except Failure:
            raise _no_start(log) from None
    else:
        child, log = _start_alone(directories), str(directories.log / _OUTPUT)
    until = time.monotonic() + START_S_MAX
    while not process(directories):
        if time.monotonic() > until or (child is not None and child.poll() is not None):
            raise _no_start(log)
        time.sleep(0.05)
    if child is not None:
        child.returncode = 0  # it goes on without us: nobody is to wait for it


def _no_start(log: str) -> Failure:
    return Failure(exit_codes.ERROR, "pacekeeper-remoted does not start", (f"its log says why: {log}",))


def _start_alone(directories: NodeDirectories) -> subprocess.Popen[bytes]:
    """A service must not depend on the shell of whoever started the daemon."""
    command, environment = module_command("remoted")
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
        raise Failure(exit_codes.ERROR, f"pacekeeper-remoted can't be started: {error}") from None


def stop(directories: NodeDirectories) -> None:
    """Return when the daemon has ended, and so the services have moved away. Raises Failure."""
    if has_unit(REMOTE):
        run_program(["systemctl", "stop", REMOTE], seconds=STOP_S_MAX)
    if not (number := process(directories)):
        return
    try:
        handle = os.pidfd_open(number)
        try:
            signal.pidfd_send_signal(handle, signal.SIGTERM)
            has_ended = select.select([handle], [], [], STOP_S_MAX)[0]
        finally:
            os.close(handle)
    except ProcessLookupError:
        return
    except PermissionError:
        raise Failure(exit_codes.NO_PERMISSION, "only root can stop pacekeeper-remoted") from None
    if not has_ended:
        raise Failure(exit_codes.TIMEOUT, f"pacekeeper-remoted was told to stop, and still runs (process {number})")


def enable(wanted: bool) -> bool:
    """Let it start with the machine, or not; False where nothing here can do that. Raises Failure."""
    if not has_unit(REMOTE):
        return False
    run_program(["systemctl", "enable" if wanted else "disable", REMOTE])
    return True
