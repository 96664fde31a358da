"""Whether another cluster manager runs on this machine."""

from __future__ import annotations

import os
from pathlib import Path

from host.placing.installation import directory_of_programs

_DAEMONS = ("corosync", "pacemaker")
"""How the names of their processes begin."""


def running() -> list[str]:
    """The names of its daemons that run here, sorted; those in containers are not of this machine."""
    root = _place("/proc/self/root")
    found = set()
    for entry in Path("/proc").iterdir():
        if not entry.name.isdecimal() or is_call_of_ours(entry):
            continue
        if (name := _name(entry)).startswith(_DAEMONS) and _place(f"{entry}/root") == root:
            found.add(name)
    return sorted(found)


def is_call_of_ours(process: Path) -> bool:
    """Whether a process with a daemon's name is a tool of ours at work: a script, or a program from our directory.

    `process`: its directory in /proc.
    """
    try:
        program = Path(os.readlink(process / "exe"))
    except OSError:
        return False
    return not program.name.startswith(_name(process)) or program.parent == directory_of_programs().resolve()


def _name(process: Path) -> str:
    try:
        return (process / "comm").read_text(encoding="utf-8", errors="replace").strip()
    except OSError:  # it has ended
        return ""


def _place(path: str) -> tuple[int, int] | None:
    try:
        found = os.stat(path)
    except OSError:
        return None
    return found.st_dev, found.st_ino
