"""Check, start and stop the local Corosync daemon; see corosync(8).

Its systemd unit is used if there is one, because a process started directly would end with the user's login session.
"""

import contextlib
import os
import re
import select
import shutil
import subprocess
import time
from pathlib import Path

from heartbeat import systemd_unit
from heartbeat.config.corosync_conf import BadConf, encoded, parse
from heartbeat.corosync.config_files import CONF, read_conf, validation_errors
from heartbeat.corosync.library_bindings import Cfg, Cmap, CorosyncError, NotRunning, call_with_timeout, load_all
from heartbeat.corosync.network_wait import missing_prerequisite
from heartbeat.corosync.runtime_config import RingUnusable, check_file, query_ring
from ipc.system import syscalls
from ipc.system.programs import systemctl

UNIT = "corosync.service"
PID_FILE = Path("/run/corosync.pid")
START_S_MAX = 30.0
STOP_S_MAX = 30.0

_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_POLL_S = 0.02
_ROUTINE = re.compile(r"\b(notice|info|debug) +\[")
_LINES_SHOWN = 5


def is_running() -> bool:
    """Return whether Corosync is running. Raises CorosyncError if it is running but does not respond."""

    def ask() -> None:
        with Cmap():
            pass

    try:
        call_with_timeout(ask)
    except NotRunning:
        return False
    return True


def preflight_error(node: str, *, may_wait: bool = False, after_reboot: bool = False) -> str:
    """Return the reason why this node cannot use Corosync, or an empty string. This does not start Corosync.

    With `may_wait`, a missing address or host name is not an error. With `after_reboot`, corosync.conf is checked even
    if Corosync is running.
    """
    try:
        load_all()
        if os.geteuid() != 0:
            return ""  # only root can query Corosync
        if not after_reboot and is_running():
            query_ring(node)
            return ""
        _program()
        text = read_conf(CONF)
        check_file(parse(text), node)
        if missing := missing_prerequisite(node):
            return "" if may_wait else missing
        said = validation_errors(encoded(text))
    except BadConf as error:
        return error.at(CONF)
    except FileNotFoundError:
        return f"{CONF} is missing: create it with 'crm cluster init --engine corosync' or 'crm cluster join'"
    except (OSError, RingUnusable) as error:
        return str(error)
    return f"Corosync rejects {CONF}: {'; '.join(said)}" if said else ""


def start_for(node: str) -> None:
    """Start Corosync if necessary and check that this node can use its configuration.

    If the check fails and this call started Corosync, stop it again. Raises CorosyncError or RingUnusable.
    """
    was_running = is_running()
    if not was_running:
        start()
    try:
        query_ring(node)
    except RingUnusable:
        if not was_running:
            stop()
        raise


def start() -> None:
    """Start Corosync and wait until it responds. Raises CorosyncError."""
    if systemd_unit.has_unit(UNIT):
        if reason := systemctl("start", UNIT, check=False).problem:
            raise CorosyncError(f"Corosync failed to start: {reason}")
        if is_running():
            return
        if systemd_unit.query_unit(UNIT).sub == "exited":
            raise CorosyncError(
                f"{UNIT} is a compatibility unit that does not start Corosync. If you added 'engine corosync' to "
                "ha.cf by hand, run 'pacekeeper place' to restore Corosync's own unit"
            )
        raise CorosyncError(f"Corosync was started but is not running; run 'systemctl status {UNIT}' for details")
    # Use -f, because in the background Corosync reports success before it has opened anything. Keep SIGPIPE ignored,
    # because Corosync still writes to standard error after this process closes the pipe.
    process = subprocess.Popen(
        [_program(), "-f"],
        env={"PATH": _PATH},
        cwd="/",
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        start_new_session=True,
        restore_signals=False,
    )
    assert process.stderr is not None
    with process.stderr as said:
        _await_answer(process, said.fileno())
    process.returncode = 0  # Corosync outlives this process, so Popen must not wait for it


def _await_answer(process: subprocess.Popen[bytes], said: int) -> None:
    until, text = time.monotonic() + START_S_MAX, b""
    while time.monotonic() < until:
        has_ended = process.poll() is not None
        if select.select([said], [], [], _POLL_S)[0] and (more := os.read(said, 65_536)):
            text = text[-65_536:] + more
        elif is_running():  # an instance started concurrently by another process also counts
            return
        elif has_ended:
            why = _error_summary(text.decode(errors="replace"))
            raise CorosyncError(f"Corosync failed to start (exit code {process.returncode}): {why}")
    process.kill()
    process.wait()
    raise CorosyncError(f"Corosync did not answer within {START_S_MAX:g} s and was killed; see its log")


def stop() -> None:
    """Stop Corosync and wait for it to exit. Pacekeeper must be stopped first. Raises CorosyncError."""
    unit = systemd_unit.query_unit(UNIT)
    if unit.main_pid or unit.control_pid:
        if reason := systemctl("stop", UNIT, check=False).problem:
            raise CorosyncError(f"Corosync failed to stop: {reason}")
        return

    def ask() -> None:
        with Cfg() as cfg:
            cfg.shut_down()

    process = None
    with contextlib.suppress(OSError, ValueError):
        process = syscalls.pidfd_open(int(PID_FILE.read_text(encoding="ascii")))
    try:
        call_with_timeout(ask)
        if process is not None and not select.select([process], [], [], STOP_S_MAX)[0]:
            raise CorosyncError(f"Corosync did not exit within {STOP_S_MAX:g} s; see its log")
    except NotRunning:
        pass
    finally:
        if process is not None:
            os.close(process)


def _program() -> str:
    program = shutil.which("corosync", path=_PATH)
    if program is None:
        raise CorosyncError("the program corosync is missing: install the package corosync")
    return program


def _error_summary(said: str) -> str:
    lines = [line.strip() for line in said.splitlines() if line.strip() and not _ROUTINE.search(line)]
    return "; ".join(lines[-_LINES_SHOWN:]) or "see its log"
