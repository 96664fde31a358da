"""Determine whether an existing mount matches the parameters of a Filesystem resource."""

from collections.abc import Sequence
from dataclasses import dataclass

from ocf.lib import block_devices
from ocf.lib.mount_sources import is_other_source, is_other_type
from ocf.lib.mounts import Mount, is_within


@dataclass(frozen=True, slots=True)
class WantedMount:
    """The mount that a Filesystem resource is configured to create."""

    device: str
    fstype: str
    bind: bool
    """Whether the resource is a bind mount."""


def is_surely_other(mount: Mount, wanted: WantedMount, mounts: Sequence[Mount]) -> bool:
    """Return whether a mount is certainly not the configured one.

    If in doubt, return False. `mounts` is the mount table that contains `mount`.
    """
    if wanted.bind:
        return _is_other_tree(mount, wanted.device, mounts)
    if is_other_type(wanted.fstype, mount.fstype, block_devices.kernel_types()):
        return True
    if is_other_source(wanted.fstype, wanted.device, mount.source):
        return True
    ours = block_devices.numbers_of(wanted.device)
    if ours is None:
        return False
    theirs = block_devices.numbers_of_mount(mount)
    if theirs is None:
        # The device node may have disappeared while the disk is still mounted.
        return not mount.source.startswith("/")
    return ours.isdisjoint(theirs)


def _is_other_tree(mount: Mount, directory: str, mounts: Sequence[Mount]) -> bool:
    """Return True only if `mount` cannot be a bind mount of `directory`.

    Two conditions must hold. First, neither `directory` nor any of its parents is on the mounted filesystem. Second,
    the whole filesystem is mounted, not a subdirectory. A mounted subdirectory could be a bind mount whose source has
    since been unmounted.
    """
    on_the_way = {each.filesystem for each in mounts if is_within(directory, each.directory)}
    return mount.root == "/" and mount.filesystem not in on_the_way
