"""Identify the mounts that belong to the machine, which no stop may unmount."""

from ocf.lib import block_devices
from ocf.lib.fstab import read_fstab
from ocf.lib.mount_sources import is_network
from ocf.lib.mounts import Mount

SYSTEM_DIRECTORIES = frozenset(
    {"/", "//", "/bin", "/boot", "/boot/efi", "/dev", "/dev/mqueue", "/dev/pts", "/dev/shm", "/efi", "/etc", "/lib"}
    | {"/proc", "/proc/sys", "/run", "/run/lock", "/sbin", "/sys", "/sys/fs/cgroup", "/usr", "/var"}
)
"""The operating system needs these directories, so a resource cannot use them as mount points."""


def boot_devices(directory: str) -> list[str]:
    """Return the devices that /etc/fstab mounts on a directory at boot."""
    return [each.device for each in read_fstab() if each.directory == directory and each.is_mounted_at_boot]


def is_system_mount(mount: Mount) -> bool:
    """Return whether the operating system needs this mount."""
    if mount.directory == "/tmp":
        return mount.fstype == "tmpfs" or is_mounted_at_boot(mount)
    return mount.directory in SYSTEM_DIRECTORIES


def is_mounted_at_boot(mount: Mount) -> bool:
    """Return whether /etc/fstab mounts this device on this directory at boot."""
    return any(_is_device_of(mount, device) for device in boot_devices(mount.directory))


def belongs_to_machine(mount: Mount, device: str) -> bool:
    """Return whether the mount on a Filesystem resource's directory belongs to the operating system, not the resource.

    `device` is the resource's device parameter. A mount of that device belongs to the resource even if /etc/fstab also
    lists it. Otherwise a stop would leave a shared disk mounted, and the disk would be corrupted when the next node
    mounts it.
    """
    if is_system_mount(mount):
        return True
    if not is_mounted_at_boot(mount) or device in boot_devices(mount.directory):
        return False
    may_be_same_share = is_network(mount.fstype) and (":" in device or device.startswith(("//", "\\\\")))
    return not may_be_same_share and not _is_device_of(mount, device)


def _is_device_of(mount: Mount, device: str) -> bool:
    if device == mount.source:
        return True
    numbers = block_devices.numbers_of(device, search=True) or frozenset()
    return not numbers.isdisjoint(block_devices.numbers_of_mount(mount) or ())
