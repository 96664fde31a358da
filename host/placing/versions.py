"""Versions that the Debian package has replaced.

Each lies in a folder of its own, `versions/VERSION`, and `current` is a link to the newest. So a node that runs, its
agents, a daemon that it starts anew, and a shell that somebody left open go on with the files they began with.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path


def remove_unused(home: Path) -> list[str]:
    """Remove versions that are not the newest and that no process uses; returns their names."""
    kept = {(home / "current").resolve(), *_used(home / "versions")}
    gone = [version for version in sorted((home / "versions").iterdir()) if version not in kept]
    for version in gone:
        shutil.rmtree(version)
    return [version.name for version in gone]


def _used(versions: Path) -> set[Path]:
    """What processes run or have loaded: each of ours has at least one library from its folder."""
    beginning = os.fsencode(f"{versions}/")
    found = set()
    for process in Path("/proc").iterdir():
        if process.name.isdecimal():
            seen = _read(process / "cmdline") + b"\n" + _read(process / "maps")
            found |= {part.partition(b"/")[0] for part in seen.split(beginning)[1:]}
    return {versions / os.fsdecode(name) for name in found}


def _read(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError:  # it has ended
        return b""
