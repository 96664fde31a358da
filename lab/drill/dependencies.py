"""Infers dependencies between resources on the same node from their parameters.

The cluster knows only the dependencies that constraints declare. A missing constraint causes agent failures that are
often intermittent.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath
from typing import NamedTuple

from cib.configuration import ConfiguredResource

_VOLUME_GROUPS = {"LVM-activate": "vgname", "LVM": "volgrpname"}


class Dependency(NamedTuple):
    """A dependency of the resource `user` on the resource `base`."""

    user: str
    base: str
    promoted: bool
    """Whether `base` must be promoted."""
    why: str


def infer_dependencies(resources: Sequence[ConfiguredResource]) -> list[Dependency]:
    """Return the dependencies of paths on mounted file systems, and of file systems on volume groups or DRBD."""
    mounts: dict[PurePosixPath, list[str]] = {}
    for each in resources:
        if each.type == "Filesystem" and (directory := _path(each.parameters.get("directory", ""))) is not None:
            mounts.setdefault(directory, []).append(each.id)
    disks = [each for each in resources if each.type in ("drbd", *_VOLUME_GROUPS)]
    found = (need for each in resources for need in (*_on_mounts(each, mounts), *_on_disks(each, disks)))
    return list({(need.user, need.base): need for need in found if need.user != need.base}.values())


def _path(value: str) -> PurePosixPath | None:
    return PurePosixPath(value) if value.startswith("/") and value.strip("/") else None


def _on_mounts(user: ConfiguredResource, mounts: dict[PurePosixPath, list[str]]) -> Iterator[Dependency]:
    for name, value in user.parameters.items():
        if (path := _path(value)) is None:
            continue
        is_mounted_there = (user.type, name) == ("Filesystem", "directory")
        for above in path.parents if is_mounted_there else (path, *path.parents):
            for base in mounts.get(above, ()):
                yield Dependency(
                    user.id, base, False, f"its parameter {name} is a path under {above}, which {base} mounts"
                )


def _on_disks(user: ConfiguredResource, disks: list[ConfiguredResource]) -> Iterator[Dependency]:
    device = user.parameters.get("device", "") if user.type == "Filesystem" else ""
    replicated = [each for each in disks if each.type == "drbd"]
    for base in disks if device else ():
        if base.type == "drbd":
            by_name = f"{device}/".startswith(f"/dev/drbd/by-res/{base.parameters.get('drbd_resource')}/")
            # Only DRBD's own configuration maps device numbers to resources.
            is_meant = by_name or (len(replicated) == 1 and device.removeprefix("/dev/drbd").isdigit())
        else:
            group = base.parameters.get(_VOLUME_GROUPS[base.type], "")
            mapped = device.replace("--", "\0").startswith(f"/dev/mapper/{group.replace('-', chr(0))}-")
            is_meant = (mapped or device.startswith(f"/dev/{group}/")) and "lvname" not in base.parameters
            is_meant |= device == f"/dev/{group}/{base.parameters.get('lvname')}"
        if is_meant:
            yield Dependency(user.id, base.id, base.type == "drbd", f"its device {device} is provided by {base.id}")
