"""What is mounted in every mount namespace of this machine, and unmounting in one that is not ours.

Containers, and services with mounts of their own, keep a copy of what was mounted when they began: it outlives the
unmounting here, and keeps the device in use.
"""

import ctypes
import os
from dataclasses import dataclass
from pathlib import Path

from ocf import patience
from ocf.mounts import Mount, read_mounts

_OURSELVES = "self"
_CLONE_NEWNS = 0x00020000
_UMOUNT_NOFOLLOW = 8
_LIMIT_S = 10.0
_libc = ctypes.CDLL(None, use_errno=True)


@dataclass(frozen=True, slots=True)
class MountTable:
    """A table of mounts, and a process that sees it."""

    process: str
    """Its id; `self` for our own table."""
    namespace: str
    """The name of its mount namespace, as its link in /proc has it."""
    mounts: tuple[Mount, ...]

    @property
    def is_ours(self) -> bool:
        """Whether it is our own namespace."""
        return self.process == _OURSELVES

    @property
    def may_end(self) -> bool:
        """Whether all its processes may be ended to free its mounts: it is neither ours nor the machine's own."""
        try:
            return not self.is_ours and self.namespace != os.readlink("/proc/1/ns/mnt")
        except OSError:
            return False

    def follows(self, mount: Mount) -> bool:
        """Whether the mount goes when the one that it is a copy of is unmounted."""
        return any(parent.number == mount.parent and parent.passes_on for parent in self.mounts)

    def __str__(self) -> str:
        """Where it is, to be appended to a directory's name."""
        return "" if self.is_ours else f" in the mount namespace of process {describe(int(self.process))}"


def all_views() -> list[MountTable]:
    """Our own view first, then one for each other namespace, and for each root directory that is used in it."""
    own = os.readlink("/proc/self/ns/mnt")
    views = [MountTable(_OURSELVES, own, tuple(read_mounts()))]
    seen = set()
    for pid in sorted(int(name) for name in os.listdir("/proc") if name.isdigit()):
        try:
            namespace = os.readlink(f"/proc/{pid}/ns/mnt")
            if namespace == own:
                continue
            place = namespace, os.readlink(f"/proc/{pid}/root")
            if place not in seen:
                views.append(MountTable(str(pid), namespace, tuple(read_mounts(str(pid)))))
                seen.add(place)
        except OSError:
            continue  # it has ended, or is a kernel thread's
    return views


def unmount_there(view: MountTable, directory: str) -> str:
    """Unmount what this process sees at the directory; why that failed, empty when it is done.

    By the system call: a container need not have the command.
    """
    said = patience.answer(lambda: _unmount_in(view.process, directory), _LIMIT_S)
    return "the kernel did not answer" if said is None else said


def _unmount_in(process: str, directory: str) -> str:
    """Only for a process that ends after it: it stays in the other namespace."""
    namespace = os.open(f"/proc/{process}/ns/mnt", os.O_RDONLY)
    root = os.open(f"/proc/{process}/root", os.O_PATH)
    if _libc.setns(namespace, _CLONE_NEWNS) != 0:
        return os.strerror(ctypes.get_errno())
    os.fchdir(root)
    os.chroot(".")
    if _libc.umount2(os.fsencode(directory), _UMOUNT_NOFOLLOW) != 0:
        return os.strerror(ctypes.get_errno())
    return ""


def describe(pid: int) -> str:
    """A process as people look for it: id and name."""
    try:
        return f"{pid} ({Path(f'/proc/{pid}/comm').read_text(encoding='utf-8', errors='replace').strip()})"
    except OSError:
        return str(pid)
