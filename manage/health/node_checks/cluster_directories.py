"""Checks that this node's state, log and run directories accept writes, without hanging on a stalled disk."""

from __future__ import annotations

import errno
import fcntl
import os
import select
import signal
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Literal

from ipc.files.descriptors import closing_descriptor
from ipc.system import syscalls
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.health.node_checks.filesystem_checks import FREE_SPACE, shortage_of

ALSO_REPORTED_BY_DAEMON = ("surroundings.cib-disk-full", "surroundings.cib-disk-read-only")
STALLED_S = 10.0
Condition = Literal["full", "read-only", "failed", "stalled"]
_AMPLE_BYTES = 256 << 20
CONSEQUENCES = {
    "cib": "the node may fail to save configuration changes",
    "log": "log messages may be lost",
    "run": "resources may fail to start on the node",
}
_REPAIR = advise("Read the kernel log on that node, and repair the disk or remount it writable")


def about_cluster_disks(cib: Path, log: Path, run: Path) -> Iterator[Finding]:
    """Yield a finding for each directory that is full, read-only or stalled. `{}` stands for this node's name."""
    directories = {
        "cib": cib if os.path.exists(cib) else cib.parent,  # A remote node stores no CIB.
        "log": log,
        "run": run,
    }
    probes = {kind: _start_probe(directory) for kind, directory in directories.items()}
    deadline = time.monotonic() + STALLED_S
    errors = {kind: _await_probe(pid, deadline) for kind, pid in probes.items()}
    for kind, directory in directories.items():
        if problem := _problem(directory, errors[kind]):
            condition, text = problem
            level = WRONG if errors[kind] and kind != "log" else RISK
            remedy = FREE_SPACE if condition == "full" else _REPAIR
            code = f"surroundings.{kind}-disk-{condition}"
            yield Finding.of(level, code, f"{directory} on {{}} {text}", CONSEQUENCES[kind], remedy=remedy)


def _problem(directory: Path, error: int) -> tuple[Condition, str] | None:
    """Return the directory's condition and its description, given the error number of a test write."""
    if error == errno.ETIMEDOUT:
        return "stalled", f"is stalled (a write did not finish within {STALLED_S:g} s)"
    if error in (errno.EROFS, errno.EPERM):
        return "read-only", "is read-only"
    if error in (errno.EIO, errno.ESTALE, errno.ENOTCONN):
        return "failed", f"cannot be written ({os.strerror(error)})"
    with suppress(OSError):
        disk = os.statvfs(directory)
        has_room = disk.f_bavail * disk.f_frsize >= _AMPLE_BYTES and disk.f_favail
        if not has_room and (shortage := shortage_of(disk)):
            return "full", shortage
    return ("full", "is full") if error in (errno.ENOSPC, errno.EDQUOT) else None


def _start_probe(directory: Path) -> int:
    """Fork a process that exits with the error number of a test write. A stuck thread would prevent our own exit."""
    if pid := os.fork():
        return pid
    code = 0
    try:
        os.closerange(0, os.sysconf("SC_OPEN_MAX"))
        # A stalled write cannot be killed, but a wait for this lock can. At most one probe therefore stays behind.
        fcntl.flock(os.open(directory, os.O_RDONLY), fcntl.LOCK_EX)
        with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
            file.write(bytes(4096))
            os.fsync(file.fileno())
    except OSError as error:
        code = error.errno or errno.EIO
    finally:
        os._exit(code)


def _await_probe(pid: int, deadline: float) -> int:
    with closing_descriptor(syscalls.pidfd_open(pid)) as process:
        if select.select([process], [], [], max(0, deadline - time.monotonic()))[0]:
            return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        os.kill(pid, signal.SIGKILL)
        return errno.ETIMEDOUT
