"""Writes the persistent drop-ins that let only the cluster start a unit. See docs/design/executor.md.

Source: "Conditions and Asserts" in systemd.unit(5).
"""

import contextlib
import os
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from ipc.files.atomic_write import replace_file
from ipc.files.optional_files import text_or_empty
from ipc.files.permissions import make_directory
from ipc.system.programs import systemctl
from ipc.system.start_guard_files import guard_path, guarded_units
from lrmd.systemd import drop_in
from lrmd.systemd.guard_list import GuardedDisk, GuardList
from lrmd.systemd.resource_units import is_needed_by_machine
from lrmd.systemd.start_permits import permit_paths
from ocf.lib import block_devices
from ocf.lib.fstab import FstabEntry, read_fstab
from ocf.lib.mounts import mounted_at, read_mounts
from ocf.lib.system_mounts import SYSTEM_DIRECTORIES

_VALID_NAME = re.compile(r"(?=.{,230}$)[\w:.\\-]+(@[\w:.\\@-]+)?\.[a-z]+", re.ASCII)
_MOUNTS = (".mount", ".automount", ".swap")
_PROGRAM = Path("/usr/sbin/pacekeeper")
"""A link into the installation. If the installation is deleted without `pacekeeper uninstall`, the guards open."""
_DPKG_IS_RUNNING = "/var/lib/dpkg/updates/tmp.i"
_MAINTENANCE = ".maintenance"
_SYSTEMCTL_S = 60.0
_HEADER = """\
# Written by Pacekeeper, which removes this file when the cluster no longer manages the unit.
[Unit]
Description=%n is started only by the cluster. To override this: touch {}
"""


@dataclass(slots=True)
class _Guard:
    """The start guard of one unit."""

    owners: set[str] = field(default_factory=set)
    """The names under which resources start the unit: its own, an alias, its trigger, or its umbrella unit."""
    is_for_mount: bool = False


def install(wanted: GuardList, previous: GuardList | None = None) -> None:
    """Make this machine's start guards match `wanted`. Raise `OSError` or `ProgramError` on failure.

    The units that only `previous` lists may start at once, although the removal of their guards takes a reload.
    """
    in_maintenance = {each.name for each in wanted.units if each.in_maintenance}
    released = {each.name for each in (previous or wanted).units} - {each.name for each in wanted.units}
    _set_maintenance(in_maintenance | released)
    _write(_guards(wanted))
    _set_maintenance(in_maintenance)


def _write(guards: dict[str, _Guard]) -> None:
    texts = {unit: _text(unit, each) for unit, each in guards.items()}
    outdated = [unit for unit, text in texts.items() if text_or_empty(guard_path(unit)) != text]
    unwanted = [unit for unit in guarded_units() if unit not in texts]
    try:
        for unit in outdated:
            make_directory(guard_path(unit).parent, 0o755)
            replace_file(guard_path(unit), texts[unit].encode(), 0o644)
        for unit in unwanted:
            guard_path(unit).unlink(missing_ok=True)
            with contextlib.suppress(OSError):  # The directory has other drop-ins.
                guard_path(unit).parent.rmdir()
    finally:
        if (outdated or unwanted) and drop_in.UNITS.is_dir():
            with drop_in.reload_lock():
                systemctl("daemon-reload", timeout_s=_SYSTEMCTL_S)


def _guards(wanted: GuardList) -> dict[str, _Guard]:
    guards: dict[str, _Guard] = {}
    units = [each for each in wanted.units if _may_guard(each.name)]
    for each, shown in zip(units, _properties([each.name for each in units]), strict=True):
        own = shown.get("Id", [each.name])[0]
        if not _may_guard(own) or (not each.is_resource and shown.get("LoadState") == ["not-found"]):
            continue
        # systemd starts the dependencies of a unit even if it refuses the unit itself.
        parts = _named(shown, "Wants", "Requires") & _named(shown, "ConsistsOf", "BoundBy")
        # A triggered unit with another name may also have triggers that belong to the node.
        triggered = [name for name in shown.get("Triggers", ()) if Path(name).stem == Path(own).stem]
        for unit in filter(_may_guard, (own, *parts, *triggered)):
            guards.setdefault(unit, _Guard(is_for_mount=unit.endswith(_MOUNTS))).owners.add(each.name)
    fstab = read_fstab()
    of_units = [each for each in fstab if each.mount_unit in guards]
    for entry in (*of_units, *fstab_entries_to_guard(wanted.disks, fstab)):
        for unit in filter(_may_guard, entry.units):
            guards.setdefault(unit, _Guard(is_for_mount=True)).owners.add(entry.mount_unit)
    return guards


def _may_guard(unit: str) -> bool:
    return bool(_VALID_NAME.fullmatch(unit)) and not is_needed_by_machine(unit)


def _properties(units: Sequence[str]) -> list[dict[str, list[str]]]:
    """Return the words of each unit's properties. They are empty for a name that systemd rejects."""
    if not units:
        return []
    names = "--property=Id,LoadState,Wants,Requires,ConsistsOf,BoundBy,Triggers"
    blocks = systemctl("show", names, "--", *units, check=False, timeout_s=_SYSTEMCTL_S).output.split("\n\n")
    if len(blocks) != len(units):
        return [each for unit in units for each in _properties([unit])] if len(units) > 1 else [{}]
    pairs = ((line.partition("=") for line in block.splitlines()) for block in blocks)
    # systemctl quotes a name in a list if the name has a backslash.
    return [{key: value.replace('"', "").replace("\\\\", "\\").split() for key, _, value in each} for each in pairs]


def _named(shown: dict[str, list[str]], *keys: str) -> set[str]:
    return {name for key in keys for name in shown.get(key, ())}


def _text(unit: str, guard: _Guard) -> str:
    """Return a drop-in that allows a start if any one of several files exists."""
    names = sorted(guard.owners)
    header = _HEADER.format(permit_paths(names[0])[0])
    paths = [str(path) for name in names for path in permit_paths(name)]
    paths += [str(drop_in.path_of(name)) for name in sorted({unit, *names})]
    if guard.is_for_mount:
        # A failed assertion would put the machine into emergency mode at boot. Maintenance does not open this guard,
        # because the start of any service pulls in the mounts of /etc/fstab.
        return header + _any_of("Condition", paths)
    paths += [*(str(_maintenance_path(name)) for name in names), *([f"!{_PROGRAM}"] if _PROGRAM.exists() else [])]
    # Some package scripts start an enabled unit, and fail if the start fails. The condition skips their start instead.
    return header + _any_of("Assert", paths) + _any_of("Condition", [*paths, f"!{_DPKG_IS_RUNNING}"])


def _any_of(kind: str, paths: Iterable[str]) -> str:
    return "".join(f"{kind}PathExists=|{path}\n" for path in paths)


def _maintenance_path(unit: str) -> Path:
    return drop_in.UNITS / f"{unit}{_MAINTENANCE}"


def _set_maintenance(units: Collection[str]) -> None:
    """Open the guards of exactly these units until the next boot, at which they must not start beside another copy."""
    present = {path.stem for path in drop_in.UNITS.glob(f"*{_MAINTENANCE}")}
    with contextlib.suppress(OSError):  # A read-only /run must not keep the guards from being written.
        for unit in present.difference(units):
            _maintenance_path(unit).unlink()
        for unit in filter(_may_guard, set(units) - present):
            _maintenance_path(unit).touch(0o644)


def fstab_entries_to_guard(disks: Sequence[GuardedDisk], fstab: Sequence[FstabEntry]) -> Iterator[FstabEntry]:
    """Yield the fstab entries that systemd must skip, because another node may have the disk mounted.

    An entry that is mounted on another directory than the resource's may be the machine's own, named by mistake. It is
    not guarded, and the agent's probe keeps the resource from starting.
    """
    numbers, mounts = cache(_device_numbers), read_mounts()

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


def _device_numbers(device: str) -> frozenset[block_devices.Number]:
    """Return a disk's device numbers. The disks are scanned for a UUID or label only on a machine without udev."""
    found = block_devices.numbers_of(device, search=not os.path.isdir("/dev/disk")) if _is_disk(device) else None
    return found or frozenset()
