"""Detects Pacemaker and Corosync processes on this machine."""

from __future__ import annotations

import os
from pathlib import Path

from host.install.installed_paths import directory_of_programs

_DAEMONS = ("corosync", "pacemaker")
"""The name prefixes of the processes to detect."""


def running() -> list[str]:
    """Return the sorted names of the running Pacemaker and Corosync daemons, excluding those in containers."""
    root = _file_identity("/proc/self/root")
    found = set()
    for entry in Path("/proc").iterdir():
        if not entry.name.isdecimal() or is_pacekeeper_tool(entry):
            continue
        if (name := _name(entry)).startswith(_DAEMONS) and _file_identity(f"{entry}/root") == root:
            found.add(name)
    return sorted(found)


def is_pacekeeper_tool(process: Path) -> bool:
    """Return whether a process with a daemon's name is really a Pacekeeper tool.

    `process` is its directory in /proc.
    """
    try:
        program = Path(os.readlink(process / "exe"))
    except OSError:
        return False
    return not program.name.startswith(_name(process)) or program.parent == directory_of_programs().resolve()


def _name(process: Path) -> str:
    try:
        return (process / "comm").read_text(encoding="utf-8", errors="replace").strip()
    except OSError:  # The process has exited.
        return ""


def _file_identity(path: str) -> tuple[int, int] | None:
    try:
        found = os.stat(path)
    except OSError:
        return None
    return found.st_dev, found.st_ino
