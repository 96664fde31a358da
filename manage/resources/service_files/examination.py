"""Reports the state of a service's files and other items on this node. No content leaves the node."""

from __future__ import annotations

import base64
import hashlib
import os
import re
import stat
import struct
import time
import zlib
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, cached_property
from itertools import islice
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ipc.access.user_groups import find_user, group_name, user_name
from ipc.system.programs import ProgramError, run_program
from manage.resources.service_files import packages
from manage.resources.service_files.items import (
    BINARY,
    DIRECTORY,
    FILES_MAX,
    IMMUTABLE,
    LINK,
    MIB_MAX,
    Examined,
    Item,
    Question,
    State,
)
from manage.resources.service_files.path_rules import (
    DATA,
    is_configuration,
    is_excluded,
    network_mounts,
    token_pattern,
    walk,
)
from ocf.lib.block_devices import path_of
from ocf.lib.mounts import is_within
from ocf.lib.run_program import SYSTEM_PATH

SECONDS_MAX = 8.0
"""No examination begins later than this. The caller asks again for the remaining items."""
_PROGRAM_S = 5.0
_TEXT_BYTES_MAX = 1 << 20
_COMMENT_LINE = re.compile(rb"^[ \t]*(?:#(?!!|include|if|else|endif|define).*)?\r?(?:\n|\Z)", re.MULTILINE)
_ACLS = {"system.posix_acl_access": "ACL", "system.posix_acl_default": "default ACL"}
_ACL_ENTRY = struct.Struct("<HHI")
_ACL_TAGS = {0x02: "user", 0x04: "group", 0x08: "group"}
"""The entries that the mode does not show. Source: linux/posix_acl.h."""
_OF_THE_MACHINE = ("security.selinux", "security.ima", "security.evm", "trusted.overlay.")
_IDENTITIES_MAX = 200
_DATA_FILES_MAX = 200
_TOO_LARGE = f"it has more than {FILES_MAX} files or {MIB_MAX} MiB"


def examine_items(question: Question, bytes_max: int) -> Iterator[bytes]:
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
        states = {item.name: State(DIRECTORY, access_of(item.name, os.stat(item.name)))}
        if item.kind == "data":
            states[item.name] = State(_write_problem(item.name) or DIRECTORY, states[item.name].access)
            entries = islice(walk(item.name, lambda _: False, list(self._network_mounts)), 1, _DATA_FILES_MAX)
            with suppress(FileNotFoundError):
                for path, status in () if item.name in DATA else entries:
                    mode = f"{stat.S_IMODE(status.st_mode):04o}" if stat.S_ISDIR(status.st_mode) else ""
                    states[path] = State(mode, _user_name(status.st_uid))
        return Examined({os.fsencode(path): state for path, state in states.items()})

    def _examine_tree(self, item: Item) -> Examined:
        def is_skipped(path: str) -> bool:
            return is_excluded(path, item.excluded) or self._node_name.search(os.path.basename(path)) is not None

        skipped: list[str] = []
        entries = list(islice(walk(item.name, is_skipped, list(self._network_mounts), skipped), FILES_MAX + 1))
        size = sum(status.st_size for _, status in entries)
        if len(entries) > FILES_MAX or size > MIB_MAX << 20:
            return Examined(not_checked=_TOO_LARGE)
        states = {}
        for path, status in entries:
            with suppress(FileNotFoundError):
                states[os.fsencode(path)] = self._file_state(path, status)
        # Python recreates its bytecode, and a large application has hundreds of these directories.
        return Examined(states, skipped=sorted(os.fsencode(each) for each in skipped if "__pycache__" not in each))

    def _file_state(self, path: str, status: os.stat_result) -> State:
        state = self._content_state(path, status)
        if not self._question.with_times:
            return state
        return replace(state, modified=int(status.st_mtime), changed=int(status.st_ctime))

    def _content_state(self, path: str, status: os.stat_result) -> State:
        if stat.S_ISLNK(status.st_mode):
            return State(LINK + os.fsencode(os.readlink(path)).decode(errors="backslashreplace"))
        access = access_of(path, status)
        if not stat.S_ISREG(status.st_mode):
            return State(DIRECTORY if stat.S_ISDIR(status.st_mode) else "special file", access)
        with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            if status.st_size > _TEXT_BYTES_MAX:
                return State(hashlib.file_digest(file, "sha256").hexdigest()[:16], access)
            content = file.read(_TEXT_BYTES_MAX)
        if b"\0" in content:
            return State(_digest(content), access, effective=_compiled_from(path, status))
        identities = tuple(each.decode() for each in self._identity.findall(content)[:_IDENTITIES_MAX])
        anonymous = self._identity.sub(b"\0", content) if identities else content
        neutral = _digest(anonymous) if identities else ""
        effective = _digest(_COMMENT_LINE.sub(b"", anonymous)) if is_configuration(path) else ""
        return State(_digest(content), access, neutral, identities, effective=effective)

    @cached_property
    def _versions(self) -> dict[str, str]:
        names = {each.name for each in self._question.items if each.kind in ("package", "library")}
        return {name: each.version for name, each in packages.installed(names).items()}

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


def _compiled_from(path: str, status: os.stat_result) -> str:
    """Identify a table such as Postfix's aliases.db by its size and source, because its content has a random seed.

    The result is empty unless the configuration file of the same name exists, and is not newer than the table.
    """
    source = os.path.splitext(path)[0]
    with suppress(OSError):
        if source != path and is_configuration(source) and os.path.isfile(source):
            with open(source, "rb") as file:
                if os.fstat(file.fileno()).st_mtime <= status.st_mtime:
                    return f"{BINARY}{status.st_size} {_digest(_COMMENT_LINE.sub(b'', file.read(_TEXT_BYTES_MAX)))}"
    return ""


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:16]


def access_of(path: str, status: os.stat_result) -> str:
    """Return the owner, mode, ACLs and extended attributes. Accounts are named, because their numbers may differ."""
    text = f"{_user_name(status.st_uid)}:{_group_name(status.st_gid)} {stat.S_IMODE(status.st_mode):04o}"
    with suppress(OSError):
        names = sorted(each for each in os.listxattr(path) if not each.startswith(_OF_THE_MACHINE))
        if names:
            return f"{text} with {' and '.join(_attribute(name, os.getxattr(path, name)) for name in names)}"
    return text


def _attribute(name: str, value: bytes) -> str:
    if name == "security.capability":
        return "capabilities"
    if name not in _ACLS:
        return f"the attribute {name} ({_digest(value)[:6]})"
    entries = []
    for tag, bits, number in _ACL_ENTRY.iter_unpack(value[4:]):
        if tag in _ACL_TAGS:
            account = _user_name(number) if tag == 0x02 else _group_name(number) if tag == 0x08 else ""
            entries.append(f"{_ACL_TAGS[tag]}:{account}:{stat.filemode(bits)[-3:]}")
    return f"the {_ACLS[name]} {','.join(sorted(entries))}"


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
    if not os.access(directory, os.W_OK) and not os.geteuid():
        return IMMUTABLE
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
