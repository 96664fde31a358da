"""Detects Pacemaker and Corosync processes on this machine."""

from __future__ import annotations

import os
from pathlib import Path

from manage.installation.system.installed_paths import directory_of_programs
from ocf.lib import process_table

_DAEMONS = ("corosync", "pacemaker")
"""The name prefixes of the processes to detect."""


def running_daemons() -> list[str]:
    """Return the sorted names of the running Pacemaker and Corosync daemons, excluding those in containers."""
    found = (each for each in process_table.scan() if each.name.startswith(_DAEMONS) and each.has_our_root())
    return sorted({each.name for each in found if not is_pacekeeper_tool(Path("/proc", str(each.thread)))})


def is_pacekeeper_tool(process: Path) -> bool:
    """Return whether a process with a daemon's name is really a Pacekeeper tool.

    `process` is its directory in /proc.
    """
    try:
        program = Path(os.readlink(process / "exe"))
        name = (process / "comm").read_text(encoding="utf-8", errors="replace").strip()
    except OSError:  # The process has exited.
        return False
    return not program.name.startswith(name) or program.parent == directory_of_programs().resolve()
