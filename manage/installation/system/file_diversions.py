"""Manages diversions, which move other packages' files to another path. Source: dpkg-divert(1).

dpkg supports diversions itself. With rpm, Pacekeeper keeps its own list, and an RPM trigger moves a file aside whenever
another package has installed it.
"""

from __future__ import annotations

import os
import re
import shutil
from pathlib import Path

from msgspec import Struct

from ipc.files.atomic_write import replace_file
from ipc.system.programs import run_program

PACKAGE = "pacekeeper"
OWN_LIST = Path("/usr/lib/pacekeeper/diversions")
"""The diversion list of the RPM package, with an original and a diverted path on each line.

It is under /usr like the files themselves, so that a system snapshot restores both together.
"""
_PROGRAM = "dpkg-divert"
_LINE = re.compile(r"(local )?diversion of (.*) to (.*?)(?: by (.*))?")


class Diversion(Struct, frozen=True):
    """A record that a file has been moved aside, as by dpkg-divert.

    It holds the file's new path and the package that moved it. `package` is empty if the administrator did.
    """

    aside: Path
    package: str


class Diversions:
    """Manages the records of files that were moved aside, as by dpkg-divert, on the system whose root directory is
    `root`.
    """

    def __init__(self, root: Path) -> None:
        self._root = root
        self._own = root / OWN_LIST.relative_to("/")
        self.are_heeded = not self._own.exists()
        """Whether the package manager honours diversions. rpm does not, and installs updates at the original path."""
        self.is_possible = not self.are_heeded or shutil.which(_PROGRAM) is not None
        """Whether diversions are available. Without them, another package could overwrite a path unnoticed."""

    def listed(self) -> dict[Path, Diversion]:
        """Return all diversions, keyed by the original path."""
        if not self.are_heeded:
            pairs = (line.split() for line in self._own.read_text(encoding="utf-8").splitlines())
            return {Path(pair[0]): Diversion(Path(pair[1]), PACKAGE) for pair in pairs if len(pair) == 2}
        if not self.is_possible:
            return {}
        lines = (_LINE.fullmatch(line) for line in self._dpkg_divert("--list").splitlines())
        return {Path(line[2]): Diversion(Path(line[3]), line[4] or "") for line in lines if line}

    def add(self, path: Path, aside: Path) -> None:
        """Register a diversion, without moving the file."""
        if self.are_heeded:
            self._dpkg_divert("--no-rename", "--divert", str(aside), "--add", str(path))
        else:
            self._write(self.listed() | {path: Diversion(aside, PACKAGE)})

    def remove(self, path: Path) -> None:
        """Remove a diversion, without moving the file."""
        if self.are_heeded:
            self._dpkg_divert("--no-rename", "--remove", str(path))
        else:
            self._write({place: each for place, each in self.listed().items() if place != path})

    def _write(self, listed: dict[Path, Diversion]) -> None:
        replace_file(self._own, "".join(f"{place} {each.aside}\n" for place, each in sorted(listed.items())).encode())

    def _dpkg_divert(self, *arguments: str) -> str:
        words = [_PROGRAM, "--root", str(self._root), "--package", PACKAGE, *arguments]
        return run_program(words, env=os.environ | {"LC_ALL": "C.UTF-8"}).output
