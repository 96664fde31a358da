"""Limits a lab node to a fraction of a CPU core, like a virtual machine on an overcommitted host."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from lab.namespaces.node import LabError, Node

PERIOD_US = 100_000
_V1 = Path("/sys/fs/cgroup/cpu")
_V2 = Path("/sys/fs/cgroup")


def cpu_hierarchy() -> Path | None:
    """Return the root of a writable cgroup hierarchy that can limit CPU time, or None."""
    if os.access(_V1 / "cpu.cfs_quota_us", os.W_OK):
        return _V1
    controllers = _V2 / "cgroup.subtree_control"
    return _V2 if os.access(controllers, os.W_OK) and "cpu" in controllers.read_text().split() else None


@contextmanager
def cpu_limit(node: Node, cores: float) -> Iterator[None]:
    """Limit a light node's running processes and their future children to `cores` in total. Raises LabError.

    The processes lose their real-time priority, which would exempt them from the limit.
    """
    root = cpu_hierarchy()
    if root is None:
        raise LabError("cannot limit CPU time: no writable cgroup hierarchy has the cpu controller")
    cgroup = root / f"pacekeeper-cpu-{node.pid}"
    quota_us = round(cores * PERIOD_US)
    cgroup.mkdir()
    try:
        if root == _V1:
            (cgroup / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (cgroup / "cpu.cfs_quota_us").write_text(str(quota_us))
        else:
            (cgroup / "cpu.max").write_text(f"{quota_us} {PERIOD_US}")
        for pid, _ in node.processes():
            with suppress(ProcessLookupError, FileNotFoundError):
                _drop_realtime_priority(pid)
                (cgroup / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        _remove(cgroup)


def _drop_realtime_priority(pid: int) -> None:
    for task in Path(f"/proc/{pid}/task").iterdir():
        if os.sched_getparam(int(task.name)).sched_priority:
            os.sched_setscheduler(int(task.name), os.SCHED_OTHER, os.sched_param(0))


def _remove(cgroup: Path) -> None:
    while pids := (cgroup / "cgroup.procs").read_text().split():
        for pid in pids:
            with suppress(ProcessLookupError):
                (cgroup.parent / "cgroup.procs").write_text(pid)
    cgroup.rmdir()
