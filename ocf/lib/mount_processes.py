"""Find the processes, in any namespace, that keep a mount busy."""

import contextlib
import os
import re
import signal
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ocf.lib import call_timeouts
from ocf.lib.mount_sources import is_network
from ocf.lib.mounts import Mount, mount_of

_LIMIT_S = 5.0
_MOUNT_NUMBER = re.compile(r"^mnt_id:\s*(\d+)$", re.MULTILINE)
_MAPPED = re.compile(r"^(\S+) \S+ \S+ \S+ \d+ +(/.*)$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class BusyMounts:
    """The mounts to search for when looking for the processes that keep a filesystem busy."""

    numbers: frozenset[int]
    """The mount ids. Open files are matched by mount id, because paths differ between namespaces."""
    filesystems: frozenset[tuple[int, int]]
    """Filesystems for which any use counts, even through a mount that was detached with `umount -l`."""
    known: frozenset[int]
    """The ids of all mounts in all namespaces."""
    namespaces: frozenset[str]
    """Other mount namespaces in which unmounting is impossible, so that all their processes must exit."""
    table: tuple[Mount, ...]
    """The agent's own mount table, used to avoid accessing paths on network filesystems."""


def users_of(busy: BusyMounts) -> list[int]:
    """Return the processes whose working directory, root, executable, open files or mapped files are on the given
    mounts.

    The agent and its ancestors are excluded. If the search hangs on an unresponsive file server, it is repeated without
    accessing any file. This second search can miss processes, but never returns an unrelated one.
    """
    spared = {1, *_own_ancestry()}
    said = call_timeouts.call_in_child(lambda: " ".join(map(str, _search(busy, spared, touch=True))), _LIMIT_S)
    if said is None:
        return list(_search(busy, spared, touch=False))
    return [int(pid) for pid in said.split()]


def signal_all(pids: list[int], number: signal.Signals) -> None:
    """Send a signal to the processes, ignoring those that have already exited."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def is_alive(pid: int) -> bool:
    """Return whether a process exists and is not a zombie."""
    return _state(pid)[0] not in ("Z", "X")


def parent_of(pid: int) -> int:
    """Return the pid of a process's parent, or 0 if the process no longer exists."""
    return int(_state(pid)[1])


def _state(pid: int) -> tuple[str, str]:
    """Return a process's state and parent pid from /proc, or ("X", "0") if it no longer exists."""
    try:
        text = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return "X", "0"
    state, parent = text.rpartition(")")[2].split()[:2]
    return state, parent


def _own_ancestry() -> Iterator[int]:
    """Yield the pids of this process and its ancestors, such as the executor or the administrator's shell."""
    pid = os.getpid()
    while pid > 0:
        yield pid
        pid = parent_of(pid)


def _search(busy: BusyMounts, spared: set[int], *, touch: bool) -> Iterator[int]:
    for name in os.listdir("/proc"):
        if not name.isdigit() or int(name) in spared:
            continue
        if _is_in(name, busy.namespaces):
            yield int(name)
            continue
        links = [f"/proc/{name}/cwd", f"/proc/{name}/root", *_mapped(name)]
        if any(_link_is_on_mounts(busy, name, link, touch) for link in links) or _has_open_file(busy, name, touch):
            yield int(name)


def _mapped(process: str) -> list[str]:
    """Return a /proc link for each file that a process has mapped, including its executable."""
    try:
        text = Path(f"/proc/{process}/maps").read_text(encoding="utf-8", errors="surrogateescape")
    except OSError:
        return []
    files = {found[2]: f"/proc/{process}/map_files/{found[1]}" for found in _MAPPED.finditer(text)}
    return list(files.values())


def _link_is_on_mounts(busy: BusyMounts, process: str, link: str, touch: bool) -> bool:
    try:
        holder = mount_of(busy.table, os.readlink(link))
        if not touch or (holder is not None and is_network(holder.fstype)):
            # Match by path. That is valid only in our own namespace, and not for files hidden under a mount point.
            return holder is not None and holder.number in busy.numbers and _is_in(process, {_namespace("self")})
        descriptor = os.open(link, os.O_PATH)
    except OSError:
        return False
    try:
        return _is_on_mounts(busy, _mount_number(f"/proc/self/fdinfo/{descriptor}"), lambda: os.fstat(descriptor))
    finally:
        os.close(descriptor)


def _has_open_file(busy: BusyMounts, process: str, touch: bool) -> bool:
    try:
        files = os.listdir(f"/proc/{process}/fd")
    except OSError:
        return False
    for number in files:
        link = f"/proc/{process}/fd/{number}"
        with contextlib.suppress(OSError):
            # Skip pipes and sockets.
            if os.readlink(link).startswith("/"):
                mount = _mount_number(f"/proc/{process}/fdinfo/{number}")
                if _is_on_mounts(busy, mount, partial(os.stat, link) if touch else None):
                    return True
    return False


def _is_on_mounts(busy: BusyMounts, mount: int, look: Callable[[], os.stat_result] | None) -> bool:
    if mount in busy.known or look is None or not busy.filesystems:
        return mount in busy.numbers
    device = look().st_dev
    return (os.major(device), os.minor(device)) in busy.filesystems


def _is_in(process: str, namespaces: Collection[str]) -> bool:
    try:
        return bool(namespaces) and _namespace(process) in namespaces
    except OSError:
        return False


def _namespace(process: str) -> str:
    return os.readlink(f"/proc/{process}/ns/mnt")


def _mount_number(path: str) -> int:
    found = _MOUNT_NUMBER.search(Path(path).read_text(encoding="ascii", errors="replace"))
    return int(found[1]) if found else -1
