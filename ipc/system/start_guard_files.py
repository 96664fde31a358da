"""The location of start guards, the systemd drop-ins that let only the cluster start a unit."""

import os
from pathlib import Path

DIRECTORY = Path("/etc/systemd/system")
NAME = "50-pacekeeper-guard.conf"
"""This name sorts before the drop-in of a running unit, and before the file of `systemctl edit`."""


def guard_path(unit: str) -> Path:
    return DIRECTORY / f"{unit}.d" / NAME


def is_guarded(unit: str) -> bool:
    return os.path.exists(guard_path(unit))  # Unlike Path.exists, this accepts overlong names.


def guarded_units() -> list[str]:
    """Return the units that have a start guard on this machine."""
    return sorted(path.parent.stem for path in DIRECTORY.glob(f"*.d/{NAME}"))
