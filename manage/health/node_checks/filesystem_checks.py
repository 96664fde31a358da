"""Detects full, read-only or failing file systems that this node's services use."""

from __future__ import annotations

import errno
import os
from collections.abc import Iterable, Iterator

from lrmd.messages import Operation
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from ocf.lib.block_devices import numbers_of, tag_of
from ocf.lib.fstab import read_fstab
from ocf.lib.mounts import Mount, mount_of, read_mounts

FULL_PERCENT = 99
_DATA_DIRECTORIES = ("pgdata", "datadir", "rundir")
"""Parameters that name a directory to which the service must write."""
_ABORTED = frozenset({"emergency_ro", "shutdown", "abort"})
"""Mount options with which ext4 shows that it rejects writes after an error. The mount can still be listed as `rw`."""
_ALWAYS_READ_ONLY = ("iso9660", "squashfs", "erofs", "cramfs", "udf")
FREE_SPACE = advise("Delete files there, or enlarge the file system")
_FREE_DATABASE_SPACE = advise(
    "Enlarge the file system, or delete old copies and logs outside the data directory",
    risk="Deleting files in the data directory, including WAL files, destroys the database.",
)


def about_disks(probes: Iterable[Operation]) -> Iterator[Finding]:
    """Check the file systems that hold the resources' directories, and yield at most one finding for each.

    In a finding's text, `{}` is a placeholder for this node's name.
    """
    mounts = read_mounts()
    reported = set()
    for probe in probes:
        for path in _directories(probe):
            mount = mount_of(mounts, os.path.realpath(path))
            if mount is not None and mount.filesystem not in reported and (finding := _check(probe, path, mount)):
                reported.add(mount.filesystem)
                yield finding


def about_boot_mounts(probes: Iterable[Operation]) -> Iterator[Finding]:
    """Report the disks of single-node Filesystem resources that /etc/fstab mounts at boot without a start guard."""
    at_boot = [each.device for each in read_fstab() if each.is_mounted_at_boot]
    for probe in probes:
        device = probe.parameters.get("device", "")
        if probe.agent.type == "Filesystem" and (device.startswith("/dev/") or tag_of(device)):
            numbers = numbers_of(device, search=True) or frozenset()
            if any(each == device or numbers & (numbers_of(each, search=True) or set()) for each in at_boot):
                yield Finding.of(
                    RISK,
                    "surroundings.mounted-at-boot",
                    f"/etc/fstab on {{}} mounts {device}, the disk of {probe.resource}, at boot",
                    "two nodes that mount this filesystem at once corrupt it",
                    remedy=advise("Remove the line from /etc/fstab, or add the option noauto"),
                    resources=(probe.resource,),
                )


def _directories(probe: Operation) -> Iterator[str]:
    named = [probe.parameters.get(name, "") for name in ("directory", *_DATA_DIRECTORIES)]
    return filter(os.path.isabs, (*named, *probe.parameters.get("mount_points", "").split(",")))


def _check(probe: Operation, path: str, mount: Mount) -> Finding | None:
    subject, resources = f"{path} of {probe.resource} on {{}}", (probe.resource,)
    repair = advise(f"Read the kernel log on that node, and repair {mount.source} while the service is stopped")
    try:
        os.stat(path)
        disk = os.statvfs(path)
    except OSError as error:
        if error.errno not in (errno.EIO, errno.ESTALE, errno.ENOTCONN):
            return None
        summary, cause = f"{subject} is not accessible", os.strerror(error.errno)
        return Finding.of(WRONG, "surroundings.disk-failed", summary, cause, remedy=repair, resources=resources)
    is_aborted, is_read_only = not _ABORTED.isdisjoint(mount.options.split(",")), disk.f_flag & os.ST_RDONLY
    if is_aborted or (is_read_only and _must_be_writable(probe, path, mount)):
        summary, cause = f"{subject} is read-only", "the kernel stopped all writes after an error" if is_aborted else ""
        return Finding.of(WRONG, "surroundings.disk-read-only", summary, cause, remedy=repair, resources=resources)
    if is_read_only or not (shortage := shortage_of(disk)):
        return None
    level = RISK if disk.f_bavail * disk.f_frsize >> 20 and (disk.f_favail or not disk.f_files) else WRONG
    remedy = _FREE_DATABASE_SPACE if path in map(probe.parameters.get, ("pgdata", "datadir")) else FREE_SPACE
    return Finding.of(level, "surroundings.disk-full", f"{subject} {shortage}", remedy=remedy, resources=resources)


def _must_be_writable(probe: Operation, path: str, mount: Mount) -> bool:
    if probe.agent.type != "Filesystem":
        return path in map(probe.parameters.get, _DATA_DIRECTORIES)
    is_intended = "ro" in probe.parameters.get("options", "").split(",") or mount.fstype in _ALWAYS_READ_ONLY
    return mount.directory == os.path.realpath(path) and not is_intended


def shortage_of(disk: os.statvfs_result) -> str:
    """Describe a lack of space or inodes, or return an empty string."""
    used = disk.f_blocks - disk.f_bfree
    if disk.f_blocks and used * 100 >= FULL_PERCENT * (used + disk.f_bavail):
        return f"is full ({disk.f_bavail * disk.f_frsize >> 20} MiB are free)"
    return "has no free inodes" if disk.f_files and not disk.f_favail else ""
