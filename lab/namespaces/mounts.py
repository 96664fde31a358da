"""Sets up the private file systems of a lab node.

/etc, /usr, /var, the home directories and the usual data directories are overlays on the host's files. Their upper
layers are in the lab's directory and survive power cuts. /run and /dev/shm are empty after each boot. /proc and /sys
show only the node's processes and interfaces. /tmp and the temporary directory that contains the lab are shared with
the host. The host's disks cannot be opened. Everything else is read-only.
"""

import contextlib
import ctypes
import os
import re
import socket
import stat
from pathlib import Path

import msgspec

from ocf.lib.mounts import is_within

OVERLAID = ("etc", "usr", "var")
OVERLAID_IF_POSSIBLE = ("root", "home", "srv", "opt", "mnt", "media")
"""Directories that are overlaid unless they contain a mount point or the lab's own directory."""
OWN_STATE = ("var/lib/pacekeeper", "var/log/pacekeeper")
"""Host directories that are hidden from lab nodes, in case the host is itself a cluster node."""
CONFIGURATION = "etc/ha.d"
"""The host writes here while the node runs. The overlay shows those writes only if the directory existed at boot."""
HOME = "/root"
SHARED = "/tmp"

_SYSRQ = Path("/proc/sysrq-trigger")
_OWN = ("/proc", "/sys", "/dev", "/run")
_MS_RDONLY, _MS_REMOUNT, _MS_BIND = 0x1, 0x20, 0x1000
_MOUNT_OPTIONS = {
    "nosuid": 0x2, "nodev": 0x4, "noexec": 0x8, "noatime": 0x400, "nodiratime": 0x800, "relatime": 1 << 21,
}  # fmt: skip
"""The mount flags that a remount must repeat to preserve them."""
_MS_REC = 0x4000
_MS_PRIVATE = 1 << 18
_MS_NOSUID_NODEV = 0x2 | 0x4
_LOOP_MAJOR = 7


class RootPlan(msgspec.Struct, frozen=True):
    """The host name and mounts that the lab passes to a node's init process."""

    hostname: str
    directory: str
    """The node's directory in the lab: holds `etc`, `usr`, `var` (upper layers) and `work`."""
    directories: tuple[str, ...] = ()
    """Directories to create on the node, such as mount points and document roots."""


class MountFailed(OSError):
    """Raised if the mount system call fails."""

    def __init__(self, source: str, target: str, kind: str, code: int) -> None:
        super().__init__(code, f"cannot mount {source} ({kind}) on {target}: {os.strerror(code)}")


def prepare(plan: RootPlan) -> None:
    """Set up the node's mounts and host name in the current namespaces. Raises MountFailed."""
    _mount("none", "/", "", _MS_REC | _MS_PRIVATE)
    base = Path(plan.directory)
    overlaid = [*OVERLAID, *(name for name in OVERLAID_IF_POSSIBLE if _can_be_overlaid(f"/{name}", base))]
    for state in (base / name for name in OWN_STATE if Path("/", name).exists()):
        state.mkdir(parents=True, exist_ok=True, mode=0o750)
        hide_host_directory(state)
    (base / CONFIGURATION).mkdir(parents=True, exist_ok=True)
    for name in overlaid:
        upper, work = base / name, base / "work" / name
        upper.mkdir(parents=True, exist_ok=True)
        work.mkdir(parents=True, exist_ok=True)
        _mount("overlay", f"/{name}", "overlay", 0, f"lowerdir=/{name},upperdir={upper},workdir={work}")
    _mount("tmpfs", "/run", "tmpfs", _MS_NOSUID_NODEV, "mode=755")
    _mount("proc", "/proc", "proc", 0)
    if _SYSRQ.exists():  # Programs such as sbd use this file to reboot, which would reboot the host.
        _mount("/dev/null", str(_SYSRQ), "", _MS_BIND)
    _mount("sysfs", "/sys", "sysfs", 0)
    if Path("/dev/shm").is_dir():
        _mount("tmpfs", "/dev/shm", "tmpfs", _MS_NOSUID_NODEV, "mode=1777")
    _block_host_disks()
    socket.sethostname(plan.hostname)
    for directory in ("/run/lock", *plan.directories):
        Path(directory).mkdir(parents=True, exist_ok=True)
    _remount_read_only({f"/{name}" for name in overlaid}, {SHARED, str(base.parent.parent)})
    # Commands on the node inherit the working directory of its init process.
    os.chdir(HOME)


def hide_host_directory(upper: Path) -> None:
    """Make a directory in a node's upper layer hide the host's directory of the same name, from the next boot on."""
    os.setxattr(upper, "trusted.overlay.opaque", b"y")  # source: overlayfs.rst, "whiteouts and opaque directories"


def _block_host_disks() -> None:
    """Make the block devices in /dev unusable, except for loop devices.

    /dev itself stays shared, because the kernel creates new loop devices only there.
    """
    for path in (*Path("/dev").iterdir(), *Path("/dev/mapper").glob("*")):
        with contextlib.suppress(FileNotFoundError):
            found = path.lstat()
            if stat.S_ISBLK(found.st_mode) and os.major(found.st_rdev) != _LOOP_MAJOR:
                _mount(str(path), str(path), "", _MS_BIND)
                _mount("none", str(path), "", _MS_REMOUNT | _MS_BIND | _MS_NOSUID_NODEV)


def _can_be_overlaid(directory: str, base: Path) -> bool:
    path = Path(directory)
    below = any(is_within(point, directory) and point != directory for point, _ in _mounts())
    return path.is_dir() and not path.is_symlink() and not below and not base.is_relative_to(path)


def _remount_read_only(own: set[str], shared: set[str]) -> None:
    for place in sorted(shared):
        _mount(place, place, "", _MS_BIND | _MS_REC)
    for point, options in _mounts():
        if any(is_within(point, place) for place in (*own, *shared, *_OWN)):
            continue
        kept = sum(flag for name, flag in _MOUNT_OPTIONS.items() if name in options)
        # Some file systems, such as autofs, cannot be remounted.
        with contextlib.nullcontext() if point == "/" else contextlib.suppress(MountFailed):
            _mount("none", point, "", _MS_REMOUNT | _MS_BIND | _MS_RDONLY | kept)


def _mounts() -> list[tuple[str, list[str]]]:
    """Return each mount point with its options. Source: proc_pid_mountinfo(5)."""
    lines = [line.split(" ") for line in Path("/proc/self/mountinfo").read_text().splitlines()]
    return [(re.sub(r"\\(\d{3})", lambda code: chr(int(code[1], 8)), line[4]), line[5].split(",")) for line in lines]


def _mount(source: str, target: str, kind: str, flags: int, data: str = "") -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.mount(source.encode(), target.encode(), kind.encode(), flags, data.encode()) != 0:
        raise MountFailed(source, target, kind, ctypes.get_errno())
