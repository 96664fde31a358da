"""Queries the package manager, which is dpkg or rpm. Functions raise OSError and SubprocessError."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from ipc.system.programs import ProgramNotFound, run_program
from ocf.lib.run_program import SYSTEM_PATH

_TIMEOUT_S = 5.0
_MERGED = re.compile(r"/usr(/(?:s?bin|lib(?:32|64)?)/.*)")
"""The package database may know these files by their paths without /usr."""


_DPKG_INFO = Path("/var/lib/dpkg/info")
_DPKG_FIELDS = (
    r"${db:Status-Status}\t${Package}\t${Version}\t${source:Package}\t${Provides}\t${Pre-Depends},${Depends}\n"
)
_RPM_FIELDS = r"installed\t%{NAME}\t%{EVR}\t%{SOURCERPM}\t[%{PROVIDENAME},]\t[%{REQUIRENAME},]\n"
_ALTERNATIVE = re.compile(r"(?:^|\|)\s*([^\s:|]+)")
_NOT_FOR_SERVERS = ("-doc", "-dev", "-devel", "-dbg", "-dbgsym", "-examples")


class Package(NamedTuple):
    """An installed package."""

    version: str
    source: str
    provides: list[str]
    requires: list[list[str]]
    """Each requirement with its alternatives."""


class PackageFile(NamedTuple):
    """A path that a package has installed."""

    path: str
    digest: str
    """The hexadecimal digest of a regular file, if the package manager has recorded one."""
    installed_at: float


class Owners:
    """Remembers the package of each path, because a query reads the whole package database."""

    def __init__(self) -> None:
        self._known: dict[str, str] = {}

    @cached_property
    def installed(self) -> dict[str, Package]:
        return installed()

    @cached_property
    def _providers(self) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for name, package in self.installed.items():
            for provided in (name, *package.provides):
                found.setdefault(provided, []).append(name)
        return found

    def with_dependencies(self, names: Iterable[str]) -> set[str]:
        """Return the installed packages among `names`, and all that they require."""
        pending = [each for each in set(names) if each in self.installed]
        found = set(pending)
        for name in pending:
            for choice in self.installed[name].requires:
                provider = next((one for each in choice for one in self._providers.get(each, ())), "")
                if provider and provider not in found:
                    found.add(provider)
                    pending.append(provider)
        return found

    def extensions(self, names: Collection[str]) -> set[str]:
        """Return the packages that may add modules to `names`: those that require them, or share their source."""
        own = [self.installed[each] for each in names if each in self.installed]
        sources = {each.source for each in own}
        # Several unrelated servers can provide a name such as httpd.
        provided = {*names, *(one for each in own for one in each.provides if any(name in one for name in names))}
        return {
            name
            for name, each in self.installed.items()
            if each.source in sources or any(len(one) == 1 and one[0] in provided for one in each.requires)
            if not name.endswith(_NOT_FOR_SERVERS)
        }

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


def installed(names: Collection[str] = ()) -> dict[str, Package]:
    """Return the installed packages, or only those among `names`."""
    if _uses_dpkg():
        lines = _query("dpkg-query", "-W", "-f", _DPKG_FIELDS, "--", *names)
    else:
        lines = _query("rpm", "-q" if names else "-qa", "--queryformat", _RPM_FIELDS, "--", *names)
    rows = (line.split("\t") for line in lines)
    return {
        row[1]: Package(row[2], row[3], [each[0] for each in _relations(row[4])], _relations(row[5]))
        for row in rows
        if len(row) == 6 and row[0] not in ("not-installed", "config-files")
    }


def _relations(text: str) -> list[list[str]]:
    """Parse a list such as `libc6 (>= 2.34), python3:any | pypy3` into the names of each item's alternatives."""
    return list(filter(None, map(_ALTERNATIVE.findall, text.split(","))))


def files_of(names: Collection[str]) -> Mapping[str, list[PackageFile]]:
    """Return the files, links and directories of each installed package among `names`."""
    found: dict[str, list[PackageFile]] = {}
    if not names:
        return found
    if _uses_dpkg():
        for listing in glob.iglob("*.list", root_dir=_DPKG_INFO):
            if (name := listing.removesuffix(".list").partition(":")[0]) in names:
                found.setdefault(name, []).extend(_dpkg_files(_DPKG_INFO / listing))
    else:
        fields = r"[%{=NAME}\t%{=INSTALLTIME}\t%{FILEDIGESTS}\t%{FILENAMES}\n]"
        for row in (line.split("\t", 3) for line in _query("rpm", "-q", "--queryformat", fields, "--", *names)):
            if len(row) == 4:
                found.setdefault(row[0], []).append(PackageFile(row[3], row[2], float(row[1])))
    return found


def _dpkg_files(listing: Path) -> Iterator[PackageFile]:
    """Read dpkg's files directly, because dpkg-query needs a process for each package's digests."""
    digests = {}
    with suppress(FileNotFoundError):
        for line in os.fsdecode(listing.with_suffix(".md5sums").read_bytes()).splitlines():
            digest, _, path = line.partition("  ")
            digests[f"/{path}"] = digest
    installed_at = listing.stat().st_ctime
    for path in os.fsdecode(listing.read_bytes()).splitlines():
        yield PackageFile(path, digests.get(path, ""), installed_at)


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
