"""`pacekeeper-remoted --after-exit`, the unit's ExecStopPost: stop the resources if no daemon will enforce
the lease.
"""

from __future__ import annotations

import os
import sys

from heartbeat import systemd_unit
from heartbeat.daemon.orphaned_resources import POLL_MS, OrphanedResources
from heartbeat.lock_file import take_lock
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note, render
from ipc.system.waiting import FOREVER, wait_for
from remoted.daemon import LOCK
from remoted.executor_process import kill_orphaned_executor
from remoted.lease import NO_LEASE, REVOKED_LEASE
from remoted.lease_file import LeaseFile

UNIT = "pacekeeper-remoted.service"


def run(directories: NodeDirectories) -> int:
    """Stop the resources that are left running after the remote node daemon has exited, and return the exit code.

    This is done only if the cluster relies on this node to stop its own resources, and the daemon is not about to be
    restarted.
    """
    file = LeaseFile(directories.run)
    if not file.load().is_binding or _restart_follows():
        return exit_codes.OK
    try:
        lock = take_lock(directories.run / LOCK)
        if lock is None:
            return exit_codes.OK  # a daemon runs, and enforces the lease
        with open(lock, "rb"):
            return _stop_resources(directories, file)
    except OSError as error:
        sys.stderr.write(f"pacekeeper-remoted: cannot stop the resources left by the daemon: {error}\n")
        return exit_codes.ERROR


def _restart_follows() -> bool:
    """Return whether the remote node daemon was killed and systemd will restart it.

    The cause of the exit is read from the environment variable SERVICE_RESULT; see systemd.exec(5).
    """
    was_killed = os.environ.get("SERVICE_RESULT") in ("signal", "watchdog", "oom-kill")
    return was_killed and systemd_unit.query_unit(UNIT).job != "stop"


def _stop_resources(directories: NodeDirectories, file: LeaseFile) -> int:
    kill_orphaned_executor(directories)
    resources = OrphanedResources(directories, _log)

    def outcome() -> str:
        remains = resources.poll()
        return "" if remains == "emptying" else remains

    is_empty = wait_for(outcome, FOREVER, POLL_MS / 1000) == "empty"
    file.save(NO_LEASE if is_empty else REVOKED_LEASE)
    return exit_codes.OK if is_empty else exit_codes.ERROR


def _log(note: Note) -> None:
    sys.stderr.write(f"pacekeeper-remoted: {render(note)}\n")
