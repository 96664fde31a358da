"""dpkg's list of files that packages may not put into their place. Source: dpkg-divert(1)."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

from msgspec import Struct

from host.placing.errors import PlacingError

PACKAGE = "pacekeeper"
_PROGRAM = "dpkg-divert"
_LINE = re.compile(r"(local )?diversion of (.*) to (.*?)(?: by (.*))?")


class Diversion(Struct, frozen=True):
    """Where dpkg puts a file instead, and on whose behalf (empty: the administrator's)."""

    aside: Path
    package: str


class Diversions:
    """Those of a machine whose files begin at `root`."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self.is_possible = shutil.which(_PROGRAM) is not None
        """False where packages are installed by something else."""

    def listed(self) -> dict[Path, Diversion]:
        """All of them, by the place that is kept free."""
        if not self.is_possible:
            return {}
        lines = (_LINE.fullmatch(line) for line in self._run("--list").splitlines())
        return {Path(line[2]): Diversion(Path(line[3]), line[4] or "") for line in lines if line}

    def add(self, path: Path, aside: Path) -> None:
        """From now on packages put this file aside. No file is moved."""
        self._run("--no-rename", "--divert", str(aside), "--add", str(path))

    def remove(self, path: Path) -> None:
        """From now on packages put this file into its place. No file is moved."""
        self._run("--no-rename", "--remove", str(path))

    def _run(self, *arguments: str) -> str:
        words = [_PROGRAM, "--root", str(self._root), "--package", PACKAGE, *arguments]
        done = subprocess.run(["env", "LC_ALL=C.UTF-8", *words], capture_output=True, text=True, check=False)
        if done.returncode:
            raise PlacingError(f"'{' '.join(words)}' failed: {done.stderr.strip()}")
        return done.stdout
