"""Resolve configured device names to block devices, and check whether a filesystem is active on a device."""

import errno
import fcntl
import os
import stat
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from ocf.lib import call_timeouts
from ocf.lib.mounts import Mount

Number = tuple[int, int]
"""A device's major and minor number."""

_LIMIT_S = 5.0
_BLKFLSBUF = 0x1261
_TAGS = {"-U": "UUID", "--uuid": "UUID", "-L": "LABEL", "--label": "LABEL"}
_LINKS = {"UUID": "by-uuid", "LABEL": "by-label", "PARTUUID": "by-partuuid", "PARTLABEL": "by-partlabel"}
INITIAL_PID_NAMESPACE = "pid:[4026531836]"
"""The kernel's initial PID namespace (linux/proc_ns.h). A process in any other namespace is in a container."""
_SYSFS_DIRECTORIES = {"ext2": "ext4", "ext3": "ext4", "ext4": "ext4", "xfs": "xfs", "btrfs": "btrfs", "f2fs": "f2fs"}
"""For each filesystem type that lists its active filesystems in /sys/fs, the name of its subdirectory there."""


def disk_types() -> frozenset[str]:
    """Return the kernel's filesystem types that use a block device."""
    return frozenset(line[1:] for line in _known_types() if line.startswith("\t"))


def kernel_types() -> frozenset[str]:
    """Return all filesystem types that the kernel supports."""
    return frozenset(line.partition("\t")[2] for line in _known_types())


def _known_types() -> list[str]:
    return Path("/proc/filesystems").read_text(encoding="ascii").splitlines()


def tag_of(device: str) -> tuple[str, str] | None:
    """Parse a device given as `-U …`, `--label=…` or `UUID=…` into a tag and a value. Return None for other forms."""
    name, separator, value = device.partition("=")
    if not separator or " " in name:
        name, separator, value = device.partition(" ")
    if not separator and device[:2] in ("-U", "-L"):
        name, value = device[:2], device[2:]
    name = _TAGS.get(name, name)
    return (name, value.strip().strip('"')) if name in _LINKS else None


def numbers_of(device: str, *, search: bool = False) -> frozenset[Number] | None:
    """Return the (major, minor) numbers of the block devices that a `device` parameter refers to, or None if unknown.

    For an image file, return the loop devices that are attached to it. If `search` is true, a UUID or label that has no
    link in /dev is looked up by scanning all disks.
    """
    path = path_of(device, search=search)
    if path is None or not path.startswith("/"):
        return None
    status = _status(path)
    if status is None:
        return None
    if stat.S_ISBLK(status.mode):
        return frozenset({(os.major(status.rdev), os.minor(status.rdev))})
    return frozenset(_loops_of(status)) if stat.S_ISREG(status.mode) else None


def numbers_of_mount(mount: Mount) -> frozenset[Number] | None:
    """Return the (major, minor) numbers of a mount's block devices, or None if it has none or they are unknown."""
    if mount.major:
        return frozenset({mount.filesystem})
    if not mount.source.startswith("/dev/"):
        return None
    status = _status(mount.source)
    if status is None or not stat.S_ISBLK(status.mode):
        return None
    number = (os.major(status.rdev), os.minor(status.rdev))
    # A btrfs filesystem can span several devices, but the mount table shows only one.
    members = (_members(each) for each in Path("/sys/fs/btrfs").glob("*/devices"))
    return next((each for each in members if number in each), frozenset({number}))


def active(numbers: Iterable[Number], fstype: str) -> str | None:
    """Return the path of one of the given block devices whose filesystem the kernel is still using, or None.

    A filesystem can be in use although it is not in the mount table. In a container the result is always None, because
    another cluster node on the same kernel may legitimately use the disk.
    """
    if os.readlink("/proc/self/ns/pid") != INITIAL_PID_NAMESPACE:
        return None
    for major, minor in numbers:
        place = Path(f"/sys/dev/block/{major}:{minor}")
        name = place.resolve().name
        if place.exists() and _is_active(name, place, fstype):
            return f"/dev/{name.replace('!', '/')}"
    return None


def _is_active(name: str, place: Path, fstype: str) -> bool:
    kind = _SYSFS_DIRECTORIES.get(fstype)
    register = Path("/sys/fs", kind or "")
    if kind == "btrfs":
        return any(register.glob(f"*/devices/{name}"))
    if kind is not None and register.is_dir():
        return (register / name).is_dir()
    # LVM, RAID or multipath can hold a device exclusively although no filesystem is mounted.
    return not any((place / "holders").glob("*")) and _is_claimed(f"/dev/{name.replace('!', '/')}")


def _is_claimed(path: str) -> bool:
    """Return whether a block device is held exclusively, as by a mounted filesystem. See O_EXCL in open(2)."""
    try:
        os.close(os.open(path, os.O_RDONLY | os.O_EXCL | os.O_NONBLOCK))
    except OSError as error:
        return error.errno == errno.EBUSY
    return False


def link_of(device: str) -> str:
    """Return udev's link for a UUID or label, whether or not it exists. Return any other device unchanged."""
    tag = tag_of(device)
    return f"/dev/disk/{_LINKS[tag[0]]}/{_encoded(tag[1])}" if tag else device


def path_of(device: str, *, search: bool = False) -> str | None:
    """Return the path of a device, resolving a UUID or label. Return None if it cannot be resolved."""
    tag = tag_of(device)
    if tag is None:
        return device
    name, value = tag
    if os.path.exists(link := link_of(device)):
        return link
    if not search:
        return None
    try:
        # Bypass blkid's cache, which may be out of date.
        found = call_timeouts.run(["blkid", "-c", os.devnull, "-l", "-o", "device", "-t", f"{name}={value}"], _LIMIT_S)
    except FileNotFoundError:
        return None
    return found.output.strip() if found.code == 0 else None


def await_path(device: str, limit_s: float) -> str | None:
    """Return the path of a device, or None if it is still missing after udev has processed its pending events.

    The links to a disk appear some time after the disk itself, for example after an iSCSI login.
    """
    path = path_of(device, search=True)
    if path is None or not os.path.exists(path):
        with suppress(FileNotFoundError):
            call_timeouts.run(["udevadm", "settle", *([f"--exit-if-exists={path}"] if path else [])], limit_s)
        path = path_of(device, search=True)
    return path if path is not None and os.path.exists(path) else None


def drop_cache(path: str) -> None:
    """Discard the blocks that this node has cached of a device, which another node may have changed since.

    The kernel keeps them for as long as any program, such as multipathd, has the device open.
    """
    with suppress(OSError):
        if stat.S_ISBLK(os.stat(path).st_mode):
            with open(path, "rb", buffering=0) as device:
                fcntl.ioctl(device, _BLKFLSBUF)


def _encoded(value: str) -> str:
    """Escape a label as udev does for link names (blkid_encode_string in libblkid)."""
    return "".join(
        each if each.isalnum() or each in "#+-.:=@_" else "".join(f"\\x{byte:02x}" for byte in each.encode())
        for each in value
    )


@dataclass(frozen=True, slots=True)
class _Status:
    """The stat(2) data and real path of a file."""

    mode: int
    rdev: int
    identity: tuple[int, int]
    path: str
    """The path with symbolic links resolved."""


def _status(path: str) -> _Status | None:
    """Return a file's status, or None if it is missing or stat hangs, as on an unresponsive file server."""
    text = (
        _stat_text(path)
        if path.startswith("/dev/")
        else call_timeouts.call_in_child(lambda: _stat_text(path), _LIMIT_S)
    )
    if not text:
        return None
    mode, rdev, filesystem, inode, real = text.split(" ", 4)
    return _Status(int(mode), int(rdev), (int(filesystem), int(inode)), real)


def _stat_text(path: str) -> str:
    try:
        status = os.stat(path)
        return f"{status.st_mode} {status.st_rdev} {status.st_dev} {status.st_ino} {os.path.realpath(path)}"
    except OSError:
        return ""


def _loops_of(image: _Status) -> Iterator[Number]:
    for entry in Path("/sys/block").glob("loop*/loop/backing_file"):
        try:
            backing = entry.read_text(encoding="utf-8", errors="surrogateescape").rstrip("\n")
            number = _read_number(entry.parents[1] / "dev")
        except OSError:
            continue
        # If the image file was replaced, the loop device still uses the deleted file under the same name.
        if backing.removesuffix(" (deleted)") == image.path or _is_file(backing, image):
            yield number


def _is_file(path: str, image: _Status) -> bool:
    if os.path.basename(path) != os.path.basename(image.path):
        return False
    status = _status(path)
    return status is not None and status.identity == image.identity


def _read_number(entry: Path) -> Number:
    major, _, minor = entry.read_text(encoding="ascii").partition(":")
    return int(major), int(minor)


def _members(directory: Path) -> frozenset[Number]:
    """Return the device numbers of the disks of a btrfs filesystem."""
    numbers = set()
    for entry in directory.iterdir():
        try:
            numbers.add(_read_number(entry / "dev"))
        except OSError:
            continue
    return frozenset(numbers)
