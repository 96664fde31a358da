"""Decides which paths hold data, belong to the system, or rightly differ between nodes."""

from __future__ import annotations

import fnmatch
import os
import re
import stat
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import lru_cache

from ipc.system import start_guard_files
from ocf.lib.mount_sources import is_network
from ocf.lib.mounts import is_within, read_mounts

VOLATILE = ("/run", "/var/run", "/var/lock", "/tmp", "/var/tmp", "/proc", "/sys", "/dev")
DATA = ("/var/lib", "/var/log", "/var/cache", "/var/spool", "/var/mail", "/var/backups")
_NODE_SPECIFIC = (
    *(f"/etc/{name}" for name in (
        "hostname", "hosts", "mailname", "machine-id", "resolv.conf", "fstab", "mtab", "localtime", "os-release",
        "passwd", "shadow", "group", "gshadow", "ld.so.cache", "ha.d", "corosync", "pacemaker", "ssh/ssh_host_*",
        "mysql/debian.cnf", "ssl/*/ssl-cert-snakeoil.*", "iscsi/initiatorname.iscsi", "krb5.keytab",
        "netplan", "network", "NetworkManager", "systemd/network", "sysconfig/network*", "wireguard", "udev",
        "crypttab", "lvm", "mdadm", "mdadm.conf", "multipath", "default/grub*",
    )),
    "*/__pycache__", "*/.git", "*/lost+found", "*~", "*.swp", "*.dpkg-*", "*.ucf-*", "*.rpmnew", "*.rpmsave", "*.bak",
    "*.orig", "*.log", "*.log.*", "*.pid", "*.lock", "*.sock", f"*/{start_guard_files.NAME}",
)  # fmt: skip
_DATABASES = (".db", ".sqlite", ".sqlite3")
_DATA_FILES = (*(each + end for each in _DATABASES for end in ("", "-wal", "-shm", "-journal")), ".rdb", ".aof", ".out")
_DATA_NAMES = frozenset({"data", "uploads", "media", "log", "logs", "tmp", "temp", "cache", "var", "run", "sessions"})
_SHARED = re.compile(
    r"/[^/]*|/(usr|var|home|mnt|media)/[^/]+|/usr/local/(s?bin|lib|lib64|libexec|share|etc|src)"
    r"|/etc/(\w+\.d|cron\.\w+|default|sysconfig|systemd(/\w+)?|ssl(/certs|/private)?|pki(/tls(/certs|/private)?)?"
    r"|security|alternatives|ufw|apt|dbus-1|network|NetworkManager|ppp|logcheck|init|sv|runit|udev|X11|xdg|opt)"
)


def is_below(path: str, directories: Iterable[str]) -> bool:
    """Return whether a path is one of the directories, or is inside one."""
    return any(is_within(path, each) for each in directories)


def is_shared_directory(path: str) -> bool:
    """Return whether a directory holds the files of many programs, such as /opt or /etc/default."""
    return _SHARED.fullmatch(path) is not None


def is_node_specific(path: str) -> bool:
    """Return whether a file is expected to differ between nodes."""
    return is_excluded(path, _NODE_SPECIFIC)


def split_paths(text: str) -> list[str]:
    """Split the value of `files` or `exclude-files` at spaces and commas. A backslash escapes a space."""
    return [each.replace("\\ ", " ") for each in re.findall(r"(?:\\ |[^\s,])+", text)]


def is_excluded(path: str, patterns: tuple[str, ...]) -> bool:
    """Return whether a shell pattern matches a path or one of its parents."""
    return bool(patterns) and _compiled(patterns).match(path) is not None


@lru_cache(maxsize=256)
def _compiled(patterns: tuple[str, ...]) -> re.Pattern[str]:
    expanded = (each.rstrip("/") + end for each in patterns for end in ("", "/*"))
    return re.compile("|".join(map(fnmatch.translate, expanded)))


def is_data(path: str, status: os.stat_result, tree_owner: int) -> bool:
    """Return whether an entry in an application's directory holds data, judging by its name and owner."""
    if _is_never_data(path):
        return False
    if stat.S_ISDIR(status.st_mode):
        return os.path.basename(path) in _DATA_NAMES or status.st_uid not in (0, tree_owner)
    return path.endswith(_DATA_FILES)


def may_be_database(path: str) -> bool:
    """Return whether a file of an application has the name of an SQLite database."""
    return path.endswith(_DATABASES) and not _is_never_data(path)


def _is_never_data(path: str) -> bool:
    return path.startswith("/etc/") or "/site-packages/" in path or "/node_modules/" in path


def token_pattern(words: Collection[str]) -> str:
    """Return a regular expression that finds any of the host names or addresses as a whole word."""
    options = "|".join(map(re.escape, sorted(words, key=len, reverse=True))) or "(?!)"
    return rf"(?<![A-Za-z0-9])(?<!\d\.)(?:{options})(?![A-Za-z0-9]|\.\d)"


def network_mounts() -> dict[str, str]:
    """Return the source of each network filesystem by its mount point. Access to such a filesystem may hang."""
    return {each.directory: each.source for each in read_mounts() if is_network(each.fstype) and each.directory != "/"}


def walk(
    root: str, is_skipped: Callable[[str], bool], boundaries: Sequence[str]
) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the files, links and directories of a tree, without following links. Raises OSError.

    Data files other than databases are omitted. Data directories are yielded, but not entered. `boundaries` are
    not even accessed.
    """
    try:
        top = os.lstat(root)
    except FileNotFoundError, NotADirectoryError:
        return
    yield root, top
    is_requested = is_node_specific(root)
    pending = [root] if stat.S_ISDIR(top.st_mode) else []
    for directory in pending:
        with os.scandir(directory) as entries:
            for entry in entries:
                if entry.path in boundaries or is_skipped(entry.path):
                    continue
                if not is_requested and is_node_specific(entry.path):
                    continue
                try:
                    status = entry.stat(follow_symlinks=False)
                except FileNotFoundError:
                    continue
                holds_data = is_data(entry.path, status, top.st_uid)
                if stat.S_ISDIR(status.st_mode):
                    yield entry.path, status
                    pending += () if holds_data else (entry.path,)
                elif (stat.S_ISLNK(status.st_mode) and not holds_data) or (
                    stat.S_ISREG(status.st_mode) and (not holds_data or may_be_database(entry.path))
                ):
                    yield entry.path, status
