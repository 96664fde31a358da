"""Reports the state of a service's files and other items on this node. No content leaves the node."""

from __future__ import annotations

import base64
import hashlib
import os
import re
import stat
import time
import zlib
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, cached_property
from itertools import islice
from pathlib import Path

import msgspec

from host.health.service_files import packages
from host.health.service_files.items import (
    DATABASE,
    DIRECTORY,
    FILES_MAX,
    LINK,
    MIB_MAX,
    Examined,
    Item,
    Question,
    State,
)
from host.health.service_files.path_rules import is_excluded, may_be_database, network_mounts, token_pattern, walk
from ipc.access.user_groups import find_user, group_name, user_name
from ipc.system.programs import ProgramError, run_program
from ocf.lib.block_devices import path_of
from ocf.lib.mounts import is_within
from ocf.lib.run_program import SYSTEM_PATH

SECONDS_MAX = 8.0
"""No examination begins later than this. The caller asks again for the remaining items."""
_PROGRAM_S = 5.0
_TEXT_BYTES_MAX = 1 << 20
_DATABASE_HEADER_BYTES = 4096
_IDENTITIES_MAX = 200
_DATA_FILES_MAX = 200
_TOO_LARGE = f"it has more than {FILES_MAX} files or {MIB_MAX} MiB"


def answer(question: Question, bytes_max: int) -> Iterator[bytes]:
    """Yield one line for each item in turn, until the time limit or `bytes_max` is reached."""
    examiner = Examiner(question)
    deadline = time.monotonic() + SECONDS_MAX
    left = bytes_max
    for item in question.items:
        line = _encoded(examiner.examine(item))
        if len(line) > bytes_max:
            line = _encoded(Examined(not_checked="its list of files is too long"))
        if (left := left - len(line)) < 0:
            return
        yield line
        if time.monotonic() > deadline:
            return


def _encoded(examined: Examined) -> bytes:
    return base64.b64encode(zlib.compress(msgspec.msgpack.encode(examined))) + b"\n"


def hosts_entries(path: Path = Path("/etc/hosts"), *, only_ipv4: bool = False) -> dict[str, str]:
    """Return the first address that /etc/hosts gives for each name."""
    found: dict[str, str] = {}
    with suppress(OSError):
        for line in path.read_text(encoding="utf-8", errors="replace").splitlines():
            address, *names = line.partition("#")[0].split() or [""]
            for name in () if only_ipv4 and ":" in address else names:
                found.setdefault(name, address)
    return found


class Examiner:
    """Examines the items of one question."""

    def __init__(self, question: Question) -> None:
        self._question = question
        self._node_name = re.compile(token_pattern(question.names))
        self._identity = re.compile(token_pattern([*question.names, *question.addresses]).encode())
        self._network_mounts = network_mounts()

    def examine(self, item: Item) -> Examined:
        try:
            if item.kind in ("content", "directory", "data"):
                return self._examine_path(item)
            state = self._state_of(item)
        except OSError as error:
            return Examined(not_checked=error.strerror or "it cannot be read")
        except ProgramError as error:
            return Examined(not_checked=error.text)
        return Examined({os.fsencode(item.name): state} if state else {})

    def _examine_path(self, item: Item) -> Examined:
        if any(is_within(item.name, each) for each in self._network_mounts):
            return Examined({os.fsencode(item.name): State("network filesystem")})
        if item.kind == "content":
            return self._examine_tree(item)
        if not os.path.exists(item.name):
            return Examined()
        states = {item.name: State(DIRECTORY, _access(item.name, os.stat(item.name)))}
        if item.kind == "data":
            states[item.name] = State(_write_problem(item.name) or DIRECTORY, states[item.name].access)
            with os.scandir(item.name) as entries:
                for entry in islice(entries, _DATA_FILES_MAX if item.user else 0):
                    with suppress(FileNotFoundError):
                        states[entry.path] = State("", _user_name(entry.stat(follow_symlinks=False).st_uid))
        return Examined({os.fsencode(path): state for path, state in states.items()})

    def _examine_tree(self, item: Item) -> Examined:
        def is_skipped(path: str) -> bool:
            return is_excluded(path, item.excluded) or self._node_name.search(os.path.basename(path)) is not None

        entries = list(islice(walk(item.name, is_skipped, list(self._network_mounts)), FILES_MAX + 1))
        size = sum(status.st_size for path, status in entries if not may_be_database(path))
        if len(entries) > FILES_MAX or size > MIB_MAX << 20:
            return Examined(not_checked=_TOO_LARGE)
        states = {}
        for path, status in entries:
            with suppress(FileNotFoundError):
                states[os.fsencode(path)] = self._file_state(path, status)
        return Examined(states)

    def _file_state(self, path: str, status: os.stat_result) -> State:
        if stat.S_ISLNK(status.st_mode):
            return State(LINK + os.fsencode(os.readlink(path)).decode(errors="backslashreplace"))
        access = _access(path, status)
        if not stat.S_ISREG(status.st_mode):
            return State(DIRECTORY if stat.S_ISDIR(status.st_mode) else "special file", access)
        modified = int(status.st_mtime) if self._question.with_times else 0
        with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            if may_be_database(path):  # SQLite's header counts the changes.
                return State(DATABASE + _digest(b"%d %b" % (status.st_size, file.read(_DATABASE_HEADER_BYTES))))
            if status.st_size > _TEXT_BYTES_MAX:
                return State(hashlib.file_digest(file, "sha256").hexdigest()[:16], access, modified=modified)
            content = file.read(_TEXT_BYTES_MAX)
        identities = [] if b"\0" in content else self._identity.findall(content)[:_IDENTITIES_MAX]
        neutral = _digest(self._identity.sub(b"\0", content)) if identities else ""
        return State(_digest(content), access, neutral, tuple(each.decode() for each in identities), modified)

    @cached_property
    def _versions(self) -> dict[str, str]:
        return packages.versions({each.name for each in self._question.items if each.kind in ("package", "library")})

    def _state_of(self, item: Item) -> State | None:
        value: str | None
        match item.kind:
            case "user":
                return _user_state(item.name)
            case "runtime":
                value = "present" if os.path.exists(item.name) else None
            case "unit":
                value = _output("systemctl", "is-active", "--", item.name)
            case "host":
                value = hosts_entries().get(item.name)
            case "sysctl":
                value = Path("/proc/sys", item.name.replace(".", "/")).read_text(encoding="ascii").strip()
            case "disk":
                value = _filesystem_uuid(item.name)
            case _:
                value = self._versions.get(item.name)
        return None if value is None else State(value)


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:16]


def _access(path: str, status: os.stat_result) -> str:
    """Return the owner and mode. The owner is given by name, because system users' numbers differ between nodes."""
    text = f"{_user_name(status.st_uid)}:{_group_name(status.st_gid)} {stat.S_IMODE(status.st_mode):04o}"
    with suppress(OSError):
        if stat.S_ISREG(status.st_mode) and status.st_mode & 0o111 and os.getxattr(path, "security.capability"):
            return f"{text} with capabilities"
    return text


@cache
def _user_name(uid: int) -> str:
    return user_name(uid) or str(uid)


@cache
def _group_name(gid: int) -> str:
    return group_name(gid) or str(gid)


def _write_problem(directory: str) -> str:
    disk = os.statvfs(directory)
    if disk.f_flag & os.ST_RDONLY:
        return "read-only filesystem"
    is_full = (disk.f_blocks and not disk.f_bavail * disk.f_frsize >> 20) or (disk.f_files and not disk.f_favail)
    return "full filesystem" if is_full else ""


def _user_state(name: str) -> State | None:
    account = find_user(name)
    if account is None:
        return None
    groups = sorted(map(_group_name, os.getgrouplist(name, account.pw_gid)))
    return State(" ".join(groups), f"{account.pw_uid}:{account.pw_gid}")


def _filesystem_uuid(device: str) -> str:
    """Return the UUID, or "none" for a device without a filesystem. Raises OSError if the device is unreadable."""
    path = path_of(device) or device
    with open(path, "rb") as file:
        file.read(1)
    return _output("blkid", "-p", "-s", "UUID", "-o", "value", "--", path) or "none"


def _output(*command: str) -> str:
    return run_program(command, check=False, timeout_s=_PROGRAM_S, env={"PATH": SYSTEM_PATH}).output.strip()
