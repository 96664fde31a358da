"""Queries the package manager, which is dpkg or rpm. Functions raise OSError and SubprocessError."""

from __future__ import annotations

import os
import re
from collections.abc import Collection

from ipc.system.programs import ProgramNotFound, run_program
from ocf.lib.run_program import SYSTEM_PATH

_TIMEOUT_S = 5.0
_MERGED = re.compile(r"/usr(/(?:s?bin|lib(?:32|64)?)/.*)")
"""The package database may know these files by their paths without /usr."""


class Owners:
    """Remembers the package of each path, because a query reads the whole package database."""

    def __init__(self) -> None:
        self._known: dict[str, str] = {}

    def of(self, paths: Collection[str]) -> dict[str, str]:
        """Return the package of each path that belongs to exactly one package."""
        if unknown := [each for each in paths if each not in self._known]:
            self._known |= dict.fromkeys(unknown, "") | _owners(unknown)
        return {each: self._known[each] for each in paths if self._known[each]}


def _owners(paths: Collection[str]) -> dict[str, str]:
    if not _uses_dpkg():
        found = {path: _query("rpm", "-qf", "--queryformat", r"=%{NAME}\n", "--", path) for path in paths}
        return {path: lines[0][1:] for path, lines in found.items() if len(lines) == 1 and lines[0].startswith("=")}
    known_as = {path: path for path in paths if not re.search(r"[*?\[\\]", path)}
    known_as |= {merged[1]: path for path in known_as if (merged := _MERGED.fullmatch(path))}
    lines = (each.partition(": ") for each in (_query("dpkg-query", "-S", "--", *known_as) if known_as else ()))
    return {known_as[path]: name.partition(":")[0] for name, _, path in lines if path in known_as and " " not in name}


def versions(names: Collection[str]) -> dict[str, str]:
    """Return the versions of the installed packages among `names`."""
    if not names:
        return {}
    if _uses_dpkg():
        lines = _query("dpkg-query", "-W", "-f", r"${db:Status-Status} ${Package} ${Version}\n", "--", *names)
    else:
        lines = _query("rpm", "-q", "--queryformat", r"installed %{NAME} %{EVR}\n", "--", *names)
    rows = (line.split() for line in lines)
    return {row[1]: row[2] for row in rows if len(row) == 3 and row[0] not in ("not-installed", "config-files")}


def configuration_paths(name: str) -> list[str]:
    """Return the files and directories that a package installs in /etc."""
    lines = _query("dpkg-query", "-L", "--", name) if _uses_dpkg() else _query("rpm", "-ql", "--", name)
    return [each for each in lines if each.startswith("/etc/")]


def _uses_dpkg() -> bool:
    return os.path.exists("/var/lib/dpkg/status")


def _query(*command: str) -> list[str]:
    """Return a query's output. The exit code only shows that some argument is unknown."""
    environment = {"PATH": SYSTEM_PATH, "LC_ALL": "C"}
    try:
        done = run_program(command, check=False, timeout_s=_TIMEOUT_S, env=environment)
    except ProgramNotFound:
        return []
    return os.fsdecode(done.raw_output).splitlines()
