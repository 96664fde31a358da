"""Describes this machine: its packages, accounts, units, firewall rules and a few system settings."""

from __future__ import annotations

import glob
import hashlib
import os
import re
import stat
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from ipc.files.optional_files import text_or_empty
from ipc.system import start_guard_files
from ipc.system.programs import ProgramNotFound, run_program
from lrmd.systemd import drop_in
from manage.resources.service_files import packages
from manage.resources.service_files.examination import access_of, hosts_entries
from manage.resources.service_files.items import MISSING, MODIFIED, UP
from manage.resources.service_files.path_rules import token_pattern
from ocf.lib.run_program import SYSTEM_PATH

_PROGRAM_S = 5.0
_FOR_THE_HARDWARE = re.compile(r"(linux|firmware|kernel|grub2?|shim)(-|$)|.*-(microcode|firmware)$")
_OF_THE_CLUSTER = re.compile(r"heartbeat|pacekeeper|pacemaker|corosync|sbd|booth|getty@|serial-getty@")
_LOCAL_SOFTWARE = (
    "/usr/local/bin/*", "/usr/local/lib/*.so*", "/usr/local/lib/node_modules/*",
    "/usr/local/lib*/python3*/*-packages/[!_]*",
)  # fmt: skip
_SYSTEM_FILES = (
    "/etc/ld.so.preload", "/etc/ld.so.conf.d/*.conf", "/etc/nsswitch.conf", "/etc/hosts.deny", "/etc/localtime",
    "/etc/locale.gen", "/etc/ssl/openssl.cnf", "/etc/ssl/certs/ca-certificates.crt", "/etc/systemd/system.conf",
    "/etc/systemd/system.conf.d/*.conf",
)  # fmt: skip
"""The files that the C library, OpenSSL and systemd apply to every service."""
_KERNEL_SETTINGS = ("net.ipv6.conf.all.disable_ipv6", "net.ipv4.ip_forward", "vm.max_map_count", "vm.overcommit_memory")
_COMMENT = re.compile(rb"^[ \t]*(#.*)?\n", re.MULTILINE)
_NOT_EXECUTED = re.compile(r"/usr/(share/(doc|man|info|locale|lintian|bug)|include)/|/(etc|var|run|srv)/|/[^/]*$")
_ALGORITHMS = {32: "md5", 40: "sha1", 64: "sha256", 128: "sha512"}


def machine_facts(identities: Collection[str]) -> dict[str, str]:
    """Return the facts by key. `identities` are the nodes' names and addresses. Raises OSError and ProgramError."""
    installed = packages.installed()
    identity = re.compile(token_pattern(identities))
    return {
        **{f"package {name}": each.version for name, each in installed.items() if not _FOR_THE_HARDWARE.match(name)},
        **{f"software {path}": "present" for path in local_software()},
        **dict(_accounts()),
        **dict(_units()),
        **{f"firewall {identity.sub('NODE', rule)}": "present" for rule in _firewall_rules()},
        **dict(_settings()),
    }


def local_software() -> list[str]:
    """Return the programs, libraries and modules that were installed without the package manager."""
    return [path for pattern in _LOCAL_SOFTWARE for path in glob.glob(pattern) if not path.endswith("-info")]


def _accounts() -> Iterator[tuple[str, str]]:
    """Yield the local groups, and the local users with their groups. A directory service may have millions."""
    users, groups = (
        [row for line in text_or_empty(path).splitlines() if len(row := line.split(":")) > 3]
        for path in ("/etc/passwd", "/etc/group")
    )
    names = {row[2]: row[0] for row in groups}
    memberships = {row[0]: {names.get(row[3], row[3])} for row in users}
    for name, _, _, members, *_ in groups:
        yield f"group {name}", "present"
        for member in members.split(","):
            memberships.get(member, set()).add(name)
    yield from ((f"user {name}", " ".join(sorted(each))) for name, each in memberships.items())


def _units() -> Iterator[tuple[str, str]]:
    """Yield the active and the masked units. The cluster decides where its own units run."""
    if not drop_in.UNITS.is_dir():
        return
    enabled = {path.name for path in Path("/etc/systemd/system").glob("*.target.wants/*")}
    managed = {*start_guard_files.guarded_units(), *drop_in.units()}
    enabled -= managed
    listing = (
        "systemctl",
        "list-units",
        "--plain",
        "--no-legend",
        "--state=active",
        "--type=service,socket,timer,path",
    )
    for name, _, _, state, *_ in map(str.split, _lines(*listing)):
        if not _OF_THE_CLUSTER.match(name):  # A unit that has exited, such as an umbrella unit, provides nothing.
            yield f"unit {name}", UP if name in enabled and state != "exited" else "active"
    for path in (*Path("/etc/systemd/system").iterdir(), *drop_in.UNITS.iterdir()):
        if path.is_symlink() and os.readlink(path) == os.devnull and path.name not in managed:
            yield f"unit {path.name}", "masked"


def _firewall_rules() -> Iterator[str]:
    """Yield each rule and chain policy with its chain. The elements of sets change too often to compare."""
    place: list[str] = []
    for line in map(str.strip, _lines("nft", "--stateless", "--terse", "--numeric-protocol", "list", "ruleset")):
        if line.endswith("{"):
            place.append(line.removesuffix(" {"))
        elif line == "}":
            del place[-1:]
        elif line and len(place) == 2 and place[1].startswith("chain ") and not line.endswith("policy accept;"):
            rule = re.sub(r' comment ".*"$|\bcounter ', "", line)
            yield f"{place[0].removeprefix('table ')} {place[1].removeprefix('chain ')}: {rule}"
    for program, tables in (("iptables", "ip_tables_names"), ("ip6tables", "ip6_tables_names")):
        # nft already shows the rules of iptables-nft. Asking for the legacy tables would load their modules.
        for line in _lines(f"{program}-legacy-save") if text_or_empty(f"/proc/net/{tables}") else ():
            if line.startswith("-A ") or re.match(r":\S+ DROP", line):
                yield f"{program}: {re.sub(r' \[\d+:\d+\]$', '', line)}"


def _settings() -> Iterator[tuple[str, str]]:
    for path in (path for pattern in _SYSTEM_FILES for path in glob.glob(pattern)):
        with suppress(OSError):
            if content := _COMMENT.sub(b"", Path(path).read_bytes()):
                yield f"file {path}", hashlib.sha256(content).hexdigest()[:16]
    for name in _KERNEL_SETTINGS:
        if value := text_or_empty(Path("/proc/sys", name.replace(".", "/"))).strip():
            yield f"setting {name}", value
    has_server = re.search(r"^\s*nameserver\s", text_or_empty("/etc/resolv.conf"), re.MULTILINE)
    yield "setting the name server in /etc/resolv.conf", "set" if has_server else "not set"
    yield "setting the address of localhost", hosts_entries(only_ipv4=True).get("localhost", "not set")


def _lines(*command: str) -> list[str]:
    try:
        done = run_program(command, check=False, timeout_s=_PROGRAM_S, env={"PATH": SYSTEM_PATH, "LC_ALL": "C"})
    except ProgramNotFound:
        return []
    return [line for line in done.output.splitlines() if line.strip()]


def damaged_files(names: Collection[str]) -> dict[str, tuple[str, str]]:
    """Return the package and state of each file that is missing, is modified or has unusual permissions.

    dpkg records no permissions, so the caller compares those with another node's.
    """
    found = {}
    for package, files in packages.files_of(frozenset(names)).items():
        for file in (each for each in files if each.path.isprintable() and not _NOT_EXECUTED.match(each.path)):
            with suppress(PermissionError):
                if state := _file_state(file):
                    found[file.path] = package, state
    return found


def _file_state(file: packages.PackageFile) -> str:
    try:
        status = os.lstat(file.path)
    except FileNotFoundError, NotADirectoryError:
        return MISSING
    if stat.S_ISLNK(status.st_mode):
        return "" if os.path.exists(file.path) else MISSING
    # Every write changes the ctime, so most files need not be read.
    if stat.S_ISREG(status.st_mode) and status.st_ctime > file.installed_at and len(file.digest) in _ALGORITHMS:
        with open(file.path, "rb") as content:
            digest = hashlib.new(_ALGORITHMS[len(file.digest)], usedforsecurity=False)
            if hashlib.file_digest(content, lambda: digest).hexdigest() != file.digest:
                return MODIFIED
    usual = 0o755 if stat.S_ISDIR(status.st_mode) or "bin/" in file.path else 0o644
    is_usual = (status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)) == (0, 0, usual)
    return "" if is_usual else access_of(file.path, status)
