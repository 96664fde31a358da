"""Finds the processes of systemd units in the cgroup filesystem.

systemd's state does not show them: with `KillMode=process` or `SendSIGKILL=no`, they outlive their unit.

Source: cgroups(7), and "Three Different Tree Setups" in systemd's CGROUP_DELEGATION.md.
"""

import contextlib
import errno
import os
from collections.abc import Iterator
from pathlib import Path

MOUNT = Path("/sys/fs/cgroup")
_NO_PROCESSES = (errno.ENOENT, errno.ENODEV, errno.EOPNOTSUPP)
"""The errors for a cgroup that was just removed, or that holds only threads of its parent's processes."""


class Cgroups:
    """The cgroups of all units at one moment. `root` is systemd's own `ControlGroup`."""

    def __init__(self, root: str) -> None:
        # With cgroup v1, alone or in the hybrid layout, systemd tracks processes in a hierarchy of its own.
        hierarchy = MOUNT if (MOUNT / "cgroup.controllers").exists() else MOUNT / "systemd"
        self.units: dict[str, list[str]] = {}
        """The directories of each unit. A unit whose `Slice=` has changed can have several."""
        self._scan(f"{hierarchy}{root}")

    def processes(self, unit: str) -> list[int]:
        """Return the pids in a unit's cgroup and below it. Raise `OSError` if they cannot be read."""
        return [pid for top in self.units.get(unit, ()) for group, _, _ in os.walk(top) for pid in _pids(group)]

    def _scan(self, directory: str) -> None:
        for entry in [each for each in os.scandir(directory) if each.is_dir()]:
            if entry.name.endswith(".slice"):
                with contextlib.suppress(FileNotFoundError):
                    self._scan(entry.path)
            else:  # systemd prefixes a name that could clash with the kernel's files, such as memory.service.
                self.units.setdefault(entry.name.removeprefix("_"), []).append(entry.path)


def _pids(group: str) -> Iterator[int]:
    try:
        # A process of another pid namespace appears as 0, which kill(2) would take for the caller's process group.
        yield from filter(None, map(int, Path(group, "cgroup.procs").read_bytes().split()))
    except OSError as error:
        if error.errno not in _NO_PROCESSES:
            raise
