"""Find a resource's processes in the kernel's process table, without a state file or pid file.

A file can be deleted, and cannot be written to a full filesystem. An agent therefore marks a program before it runs.
The mark is the soft value of RLIMIT_LOCKS, a limit that Linux stores but does not enforce. Descendants inherit it
across fork, exec and setuid. An environment variable would not suffice, because programs such as nginx overwrite their
environment with a process title.

Any user can set the same limit. A mark therefore does not count in the cgroup of another unit or of a login session.

Running services keep their marks during an upgrade, so the format must not change. From the highest bit down, it is a
zero, a one, a 40-bit hash of the resource's identity, and the 22-bit pid of the process that the agent launched.
"""

import contextlib
import hashlib
import os
import re
import resource
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from signal import SIGKILL, SIGTERM

from ocf import processes
from ocf.agent import Call, Exit, fail
from ocf.lib import process_table
from ocf.lib.process_table import ProcessInfo
from ocf.processes import Process

_RLIMIT_LOCKS = 10
_LIMIT = re.compile(r"Max file locks +(\d+)")
_PID_BITS, _HASH_BITS = 22, 40
_UNIT = re.compile(r"(?m)^\d+:(?:name=systemd)?:(/(?:system|user)\.slice/.*)")
_CLUSTER_UNITS = {f"/system.slice/{name}.service" for name in ("heartbeat", "pacekeeper-remoted", "pacemaker")}


@dataclass(frozen=True, slots=True)
class Entry(ProcessInfo):
    """A running process, with the mark that relates it to a resource."""

    owner: int
    """The `owner_id` in the process's mark, or 0 if it has no mark."""
    launched_pid: int
    """The pid in the process's mark, or 0 if it has no mark."""

    @property
    def process(self) -> Process:
        return processes.identity(self)

    def is_foreign(self) -> bool:
        """Return whether another user runs the process in a systemd unit in which no agent has started it."""
        if self.uid() in (0, os.getuid()) or not (units := set(_UNIT.findall(self.read("cgroup")))):
            return False
        return units.isdisjoint(_CLUSTER_UNITS | set(_UNIT.findall(Path("/proc/self/cgroup").read_text())))


def owner_id(call: Call, agent: str) -> int:
    """Return the number that identifies a resource in marks. It differs between a host and its containers."""
    identity = f"{agent}\0{call.instance}\0{call.state_directory}\0{os.readlink('/proc/self/ns/pid')}"
    return 1 << _HASH_BITS | int.from_bytes(hashlib.sha256(os.fsencode(identity)).digest()[: _HASH_BITS // 8])


def marker(call: Call, agent: str) -> Callable[[], None]:
    """Return a function that marks the calling process as the resource's. Run it between fork and exec."""
    owner = owner_id(call, agent)

    def mark() -> None:
        with contextlib.suppress(OSError, ValueError):  # an administrator has set a hard limit
            resource.setrlimit(_RLIMIT_LOCKS, (owner << _PID_BITS | os.getpid(), resource.getrlimit(_RLIMIT_LOCKS)[1]))

    return mark


def entry(pid: int) -> Entry | None:
    """Return the process with this pid, or None if it is not running or is a kernel thread."""
    found = process_table.find(pid)
    return None if found is None or found.is_kernel_thread else _with_mark(found)


def _with_mark(found: ProcessInfo) -> Entry:
    limit = _LIMIT.search(found.read("limits"))
    mark = int(limit[1]) if limit and int(limit[1]) >> (_HASH_BITS + _PID_BITS) == 1 else 0
    if mark == resource.getrlimit(_RLIMIT_LOCKS)[0]:
        mark = 0  # The cluster was started from within the service, so unrelated processes have inherited this mark.
    owner, launched_pid = divmod(mark, 1 << _PID_BITS)
    inherited = {each.name: getattr(found, each.name) for each in fields(found)}
    return Entry(**inherited, owner=owner, launched_pid=launched_pid)


def entries() -> list[Entry]:
    """Return all running processes except the agent, oldest first. This is too slow for a routine monitor."""
    found = (_with_mark(each) for each in process_table.scan() if not each.is_kernel_thread and each.pid != os.getpid())
    return sorted(found, key=lambda each: (each.started, each.pid))


def marked(call: Call, agent: str) -> list[Entry]:
    """Return the processes that have the resource's mark, oldest first."""
    owner = owner_id(call, agent)
    return [each for each in entries() if each.owner == owner and not each.is_foreign()]


def terminate(find: Callable[[], Sequence[Process]], term_s: float, kill_s: float) -> None:
    """Terminate processes until `find` returns none, with SIGTERM and then SIGKILL. Raise AgentError on failure.

    The search is repeated because a process can fork before it exits.
    """
    if not (found := find()):
        return
    processes.end(found, [(SIGTERM, term_s)])
    deadline = time.monotonic() + kill_s
    while found := list(dict.fromkeys([*filter(processes.lives, found), *find()])):
        is_late = time.monotonic() > deadline
        if processes.end(found, [(SIGKILL, kill_s)]) or is_late:
            fail(Exit.GENERIC, f"process {found[0].pid} is still running after SIGKILL")


def reject_leftovers(found: Sequence[Process]) -> None:
    """Fail a probe if processes have outlived the main process. After "not running", no stop would end them."""
    if found:
        fail(Exit.GENERIC, f"the main process is missing, but process {found[0].pid} of the service is still running")
