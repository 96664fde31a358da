"""Finds the entries of /etc/fstab that would mount the disk of a `Filesystem` resource."""

import os
from collections.abc import Iterator, Sequence
from functools import cache

from lrmd.systemd.guard_list import GuardedDisk
from ocf.lib import block_devices
from ocf.lib.fstab import FstabEntry
from ocf.lib.mounts import mounted_at, read_mounts
from ocf.lib.system_mounts import SYSTEM_DIRECTORIES


def entries_to_guard(disks: Sequence[GuardedDisk], fstab: Sequence[FstabEntry]) -> Iterator[FstabEntry]:
    """Yield the entries that systemd must skip, because another node may have the disk mounted.

    An entry that is mounted on another directory than the resource's may be the machine's own, named by mistake. It is
    not guarded, and the agent's probe keeps the resource from starting.
    """
    numbers, mounts = cache(_numbers), read_mounts()

    def is_entry_of(disk: GuardedDisk, entry: FstabEntry) -> bool:
        if block_devices.link_of(entry.device) == block_devices.link_of(disk.device):
            return True
        if numbers(entry.device):
            return bool(numbers(entry.device) & numbers(disk.device))
        # A logical volume or DRBD device is missing on a passive node.
        return _is_disk(entry.device) and entry.directory == os.path.normpath(disk.directory)

    for disk in disks:
        entries = [each for each in fstab if is_entry_of(disk, each)]
        if any(each.directory in SYSTEM_DIRECTORIES for each in entries):
            continue
        for entry in entries:
            is_elsewhere = entry.directory != os.path.normpath(disk.directory)
            if not (is_elsewhere and entry.is_mounted_at_boot and mounted_at(mounts, entry.directory)):
                yield entry


def _is_disk(device: str) -> bool:
    return block_devices.link_of(device).startswith("/dev/")


def _numbers(device: str) -> frozenset[block_devices.Number]:
    """Return a disk's device numbers. The disks are scanned for a UUID or label only on a machine without udev."""
    found = block_devices.numbers_of(device, search=not os.path.isdir("/dev/disk")) if _is_disk(device) else None
    return found or frozenset()
