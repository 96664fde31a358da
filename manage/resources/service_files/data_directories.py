"""Recognises the directories to which a service writes, and decides whether a failover leaves their data behind."""

from __future__ import annotations

import os
import stat
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import islice

from manage.resources.service_files.items import FILES_MAX
from manage.resources.service_files.path_rules import is_below, is_excluded, walk
from manage.state.status.failover_readiness import DataPlace
from ocf.lib.mount_sources import is_network
from ocf.lib.mounts import Mount, is_within, read_mounts

_SQLITE_HEADER = b"SQLite format 3\0"
_SQLITE_PAGE_BYTES = 512
_CLUSTER_FILESYSTEMS = ("gfs2", "ocfs2")


def is_written(path: str, status: os.stat_result, tree: os.stat_result | None, uid: int) -> bool:
    """Return whether an entry of an application holds data. `tree` is the status of the application's directory.

    A directory holds data if it was opened up to an unprivileged account that does not own the application. A file
    holds data if it is an SQLite database that the service's user `uid` owns.
    """
    if path.startswith("/etc/"):
        return False
    if stat.S_ISDIR(status.st_mode):
        has_other_group = status.st_gid not in (0, tree.st_gid if tree else 0) and status.st_mode & stat.S_IWGRP
        is_public = status.st_mode & stat.S_IWOTH and not (tree and tree.st_mode & stat.S_IWOTH)
        return status.st_uid not in (0, tree.st_uid if tree else 0) or bool(has_other_group or is_public)
    if stat.S_ISREG(status.st_mode) and status.st_size and not status.st_size % _SQLITE_PAGE_BYTES:
        with suppress(OSError), open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            return uid in (0, status.st_uid) and file.read(len(_SQLITE_HEADER)) == _SQLITE_HEADER
    return False


def bind_mounts_of(directories: Collection[str]) -> set[str]:
    """Return the mount points that show a part of the filesystems on `directories`.

    An agent may create such a mount, as nfsserver does on /var/lib/nfs. A passive node shows other content there.
    """
    mounts = read_mounts() if directories else []
    return {
        each.directory
        for source in mounts
        if source.directory in directories
        for each in mounts
        if each.filesystem == source.filesystem and is_within(each.root, source.root) and each.directory != "/"
    }


def was_modified(directory: str, since: float) -> bool:
    """Return whether a file in a directory was modified after the Unix time `since`."""
    return any(status.st_mtime >= since for _, status in _files(directory, ()))


def _files(directory: str, ignored: tuple[str, ...]) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the regular files with content. Hidden files at the top are omitted, as in a user's home directory."""

    def is_skipped(path: str) -> bool:
        return path.startswith(f"{directory}/.") or is_excluded(path, ignored)

    mounts = [each.directory for each in read_mounts() if is_network(each.fstype)]
    with suppress(OSError):
        for path, status in islice(walk(directory, is_skipped, mounts), FILES_MAX):
            if stat.S_ISREG(status.st_mode) and status.st_size:
                yield path, status


@dataclass(frozen=True)
class DataDeclaration:
    """The configured declarations of a primitive's data."""

    shared: Collection[str] = ()
    """The directories that cluster resources mount."""
    replicated: tuple[str, ...] = ()
    disposable: tuple[str, ...] = ()
    pools: Collection[str] = ()
    """The ZFS pools that cluster resources import."""

    @property
    def patterns(self) -> tuple[str, ...]:
        return (*self.replicated, *self.disposable)

    def place_of(self, path: str, *, is_packaged: bool) -> DataPlace:
        """Return what happens to the data in a directory or file during a failover."""
        if is_below(path, self.shared) or self._is_on_shared_mount(path):
            return "shared"
        if is_excluded(path, self.replicated):
            return "replicated"
        if is_excluded(path, self.disposable):
            return "disposable"
        # Many packages install a directory that their server never fills. An administrator creates one for a reason.
        inside = tuple(each for each in (*self.shared, *self.patterns) if is_within(each, path))
        may_stay_empty = is_packaged or bool(inside)
        return "empty" if may_stay_empty and not any(_files(path, (*self.patterns, *inside))) else "local"

    def _is_on_shared_mount(self, path: str) -> bool:
        around = (each for each in self._mounts if each.directory != "/" and is_within(path, each.directory))
        mount = max(around, key=lambda each: len(each.directory), default=None)
        if mount is None:
            return False
        is_in_pool = mount.fstype == "zfs" and mount.source.partition("/")[0] in self.pools
        return is_network(mount.fstype) or mount.fstype in _CLUSTER_FILESYSTEMS or is_in_pool

    @cached_property
    def _mounts(self) -> list[Mount]:
        return read_mounts()
