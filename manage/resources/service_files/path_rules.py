"""Decides which paths belong to the system, or rightly differ between nodes."""

from __future__ import annotations

import fnmatch
import os
import re
import stat
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import lru_cache

from ipc.system import start_guard_files
from ocf.lib.mount_sources import is_network
from ocf.lib.mounts import is_within, read_mounts

VOLATILE = ("/run", "/var/run", "/var/lock", "/tmp", "/var/tmp", "/proc", "/sys", "/dev")
STATE = ("/var/lib", "/var/spool", "/var/mail")
"""The directories that the Filesystem Hierarchy Standard reserves for persistent data."""
DATA = (*STATE, "/var/log", "/var/cache", "/var/backups")
SETTINGS = (".conf", ".cfg", ".cnf", ".ini", ".toml", ".yaml", ".yml", "env")
_NODE_SPECIFIC = (
    *(f"/etc/{name}" for name in (
        "hostname", "hosts", "mailname", "machine-id", "resolv*", "fstab", "mtab", "localtime", "os-release",
        "passwd", "shadow", "group", "gshadow", "ld.so.cache", "ha.d", "corosync", "pacemaker", "ssh/ssh_host_*",
        "mysql/debian.cnf", "ssl/*/ssl-cert-snakeoil.*", "iscsi/initiatorname.iscsi", "krb5.keytab",
        "netplan", "network", "NetworkManager", "systemd/network", "sysconfig/network*", "wireguard", "udev",
        "crypttab", "lvm", "mdadm", "mdadm.conf", "multipath", "default/grub*",
    )),
    "*/__pycache__", "*/.git", "*/lost+found", "*~", "*.swp", "*.dpkg-*", "*.ucf-*", "*.rpmnew", "*.rpmsave", "*.bak",
    "*.bak[.-]*", "*.backup", "*.old", "*.save", "*.orig", "*.log", "*.log.[0-9]*", "*.pid", "*/.*.lock",
    f"*/{start_guard_files.NAME}",
)  # fmt: skip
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


def is_excluded(path: str, patterns: tuple[str, ...]) -> bool:
    """Return whether a shell pattern matches a path or one of its parents."""
    return bool(patterns) and _compiled(patterns).match(path) is not None


@lru_cache(maxsize=256)
def _compiled(patterns: tuple[str, ...]) -> re.Pattern[str]:
    expanded = (each.rstrip("/") + end for each in patterns for end in ("", "/*"))
    return re.compile("|".join(map(fnmatch.translate, expanded)))


def is_configuration(path: str) -> bool:
    return path.startswith("/etc/") or path.endswith(SETTINGS)


def token_pattern(words: Collection[str]) -> str:
    """Return a regular expression that finds any of the host names or addresses as a whole word."""
    options = "|".join(map(re.escape, sorted(words, key=len, reverse=True))) or "(?!)"
    return rf"(?<![A-Za-z0-9])(?<!\d\.)(?:{options})(?![A-Za-z0-9]|\.\d)"


def network_mounts() -> dict[str, str]:
    """Return the source of each network filesystem by its mount point. Access to such a filesystem may hang."""
    return {each.directory: each.source for each in read_mounts() if is_network(each.fstype) and each.directory != "/"}


def walk(
    root: str, is_skipped: Callable[[str], bool], boundaries: Collection[str], skipped: list[str] | None = None
) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the files, links and directories of a tree, without following links. Raises OSError.

    `is_skipped` is asked again before a directory is entered. `boundaries` are not even accessed. The omitted
    directories are appended to `skipped`.
    """
    try:
        top = os.lstat(root)
    except FileNotFoundError, NotADirectoryError:
        return
    yield root, top
    is_requested = is_node_specific(root)
    pending = [root] if stat.S_ISDIR(top.st_mode) else []
    for directory in (each for each in pending if each == root or not is_skipped(each)):
        with os.scandir(directory) as entries:
            for entry in entries:
                path = entry.path
                if path in boundaries or is_skipped(path) or (not is_requested and is_node_specific(path)):
                    if skipped is not None and (path in boundaries or entry.is_dir(follow_symlinks=False)):
                        skipped.append(path)
                    continue
                try:
                    status = entry.stat(follow_symlinks=False)
                except FileNotFoundError:
                    continue
                if stat.S_ISDIR(status.st_mode):
                    pending.append(path)
                if stat.S_IFMT(status.st_mode) in (stat.S_IFDIR, stat.S_IFLNK, stat.S_IFREG):
                    yield path, status
