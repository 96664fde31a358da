"""`heartbeat after-exit`, the unit's ExecStopPost: stops the resources of a node whose processes were all killed.

After a clean stop or a failed start there is no saved plan, so resources left running in maintenance are not touched.
"""

import os
import sys

from heartbeat.corosync.last_words import GroupSender
from heartbeat.daemon.crash_plan_file import load_plan
from heartbeat.last_words import CrashAnnouncer
from heartbeat.lock_file import is_locked, take_lock
from heartbeat.supervision.child_processes import CRASH_ANNOUNCER_LOCK, LOCK_POLL_S
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.log.rotation import reopen_output
from ipc.system.waiting import FOREVER, wait_for


def run(directories: NodeDirectories) -> int:
    """Ensure that resources are stopped after the heartbeat daemon has crashed, and return the exit code.

    A helper process, the crash announcer, normally has them stopped. Wait for that helper if it is still running.
    Otherwise, stop the resources from here.
    """
    code = exit_codes.OK

    def has_finished() -> bool:
        nonlocal code
        if load_plan(directories.run) is None or is_locked(directories.run / "heartbeat.lock"):
            return True
        if (lock := take_lock(directories.run / CRASH_ANNOUNCER_LOCK)) is None:
            return False
        with open(lock, "rb"):
            code = _take_over(directories)
        return True

    try:
        wait_for(has_finished, FOREVER, LOCK_POLL_S)
    except OSError as error:
        sys.stderr.write(f"heartbeat: cannot check for resources left by a crash: {error}\n")
        return exit_codes.ERROR
    return code


def _take_over(directories: NodeDirectories) -> int:
    saved = load_plan(directories.run)
    if saved is None:
        return exit_codes.OK
    os.environb.clear()
    os.environb.update(saved.environment)
    reopen_output()
    is_empty = CrashAnnouncer(saved.plan, directories, GroupSender().send if saved.on_corosync else None).announce()
    return exit_codes.OK if is_empty else exit_codes.ERROR
