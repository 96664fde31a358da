"""Whether a mount is the one that a resource's parameters mean."""

from collections.abc import Sequence
from dataclasses import dataclass

from ocf import devices
from ocf.mount_sources import is_other_source, is_other_type
from ocf.mounts import Mount, is_within


@dataclass(frozen=True, slots=True)
class WantedMount:
    """What is to be mounted."""

    device: str
    fstype: str
    bind: bool
    """A directory, with what is mounted there, is to be seen at a second place."""


def is_surely_other(mount: Mount, wanted: WantedMount, mounts: Sequence[Mount]) -> bool:
    """Whether a mount is certainly not the wanted one; in doubt it is. `mounts` is the table that it is from."""
    if wanted.bind:
        return _is_other_tree(mount, wanted.device, mounts)
    if is_other_type(wanted.fstype, mount.fstype, devices.kernel_types()):
        return True
    if is_other_source(wanted.fstype, wanted.device, mount.source):
        return True
    ours = devices.numbers_of(wanted.device)
    if ours is None:
        return False
    theirs = devices.numbers_shown(mount)
    if theirs is None:
        # a node in /dev may be gone while its disk is still mounted
        return not mount.source.startswith("/")
    return ours.isdisjoint(theirs)


def _is_other_tree(mount: Mount, directory: str, mounts: Sequence[Mount]) -> bool:
    """Whether a whole filesystem is mounted that is none of those on the way to the directory that is to be bound.

    A part of a filesystem is a bind mount, perhaps of one that has been unmounted at its own place.
    """
    on_the_way = {each.filesystem for each in mounts if is_within(directory, each.directory)}
    return mount.root == "/" and mount.filesystem not in on_the_way
