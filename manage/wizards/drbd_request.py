"""Reads the wizard parameters that ask for a service's directories to be moved onto a new DRBD device."""

from __future__ import annotations

import posixpath
import re
import shlex
from collections.abc import Iterator
from itertools import permutations

from msgspec import Struct

from manage.wizards.arguments import FilledWizard, WizardError
from manage.wizards.parameter_types import pairs
from ocf.lib.mounts import is_within
from ocf.lib.system_mounts import SYSTEM_DIRECTORIES


class DrbdRequest(Struct, frozen=True, kw_only=True):
    """The replicated storage that the user has asked for."""

    name: str
    """The name of the resource in DRBD's configuration."""
    disk: str
    """A block device, or the name of a volume group if `size` is set."""
    size: str
    directories: tuple[str, ...]
    mount_point: str
    node: str
    peer: str
    addresses: dict[str, str]
    service: str

    @property
    def nodes(self) -> list[str]:
        return [self.node, self.peer]

    @property
    def backing_device(self) -> str:
        return f"/dev/{self.disk}/{self.name}" if self.size else self.disk

    @property
    def device(self) -> str:
        return f"/dev/drbd/by-res/{self.name}/0"

    @property
    def resource_file(self) -> str:
        return f"/etc/drbd.d/{self.name}.res"


def request_of(filled: FilledWizard) -> DrbdRequest | None:
    """Return the storage to set up, or None if the wizard only changes the configuration. Raises WizardError."""
    if not filled.prepares_disks:
        return None
    prefix = "" if filled.wizard.name == "drbd" else "drbd:"
    values = {name.removeprefix(prefix): text for name, text in filled.texts.items() if name.startswith(prefix)}
    if problems := [f"{prefix}{each}" for each in _problems(values)]:
        raise WizardError(problems)
    return DrbdRequest(
        name=values["drbd_resource"],
        disk=values["disk"],
        size=values.get("size", ""),
        directories=tuple(shlex.split(values["directories"])),
        mount_point=f"/srv/{values['id']}",
        node=values["node"],
        peer=values["peer"],
        addresses=dict(pairs(values.get("addresses", ""))),
        service=values["service"],
    )


def _problems(values: dict[str, str]) -> Iterator[str]:
    needed = {
        "disk": "name an empty disk or partition, or a volume group",
        "directories": "name the directories that hold the service's data",
        "service": "name the resource or group that uses the directories",
        "node": "run the wizard on the cluster member that has the data",
        "peer": "name the node that gets the second copy",
    }
    if missing := [f"{name} is missing: {advice}" for name, advice in needed.items() if not values.get(name)]:
        yield from missing
        return
    disk, name = values["disk"], values["drbd_resource"]
    if "filesystem:id" in values:
        yield "disk cannot be combined with the filesystem parameters, because the wizard mounts the new disk itself"
    if values["peer"] == values["node"]:
        yield f"peer={values['peer']}: name a node other than this one"
    if not re.fullmatch(r"\w[\w.-]*", name, re.ASCII) or name == "all":
        yield f"drbd_resource={name}: expected letters, digits, '_', '-' and '.', and a name other than 'all'"
    if not re.fullmatch(r"\w[\w.+-]*" if "size" in values else r"/[\w./:+@=-]+", disk, re.ASCII):
        yield f"disk={disk}: expected a device such as /dev/sdb1 without size, or a volume group such as vg0 with size"
    directories = shlex.split(values["directories"])
    for each in directories:
        if each != posixpath.normpath(each) or each in SYSTEM_DIRECTORIES:
            yield f"directories: {each} must be a service's own directory, written without '..' or a trailing '/'"
    for inner, outer in permutations([*directories, f"/srv/{values['id']}"], 2):
        if is_within(inner, outer):
            yield f"directories: {inner} is within {outer}, so the two cannot be mounted separately"
