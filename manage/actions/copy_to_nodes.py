"""Copies a file or a directory tree to other nodes."""

from __future__ import annotations

import grp
import io
import os
import pwd
import stat
import tarfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.actions.run_on_nodes import NodeResult, put_file, run_on, script

BYTES_MAX = 256 << 20
"""The content is held in memory, which the node's services need."""
_PREPARE = """\
is_root() { [ "$(id -u)" = 0 ]; }
exists() {
  case $2 in *[!0-9]*) ! is_root || getent "$1" "$2" >/dev/null || { printf '%s:%s\\0' "$1" "$2"; false; } ;; esac
}
while read -r owner; do exists passwd "${owner%:*}" || :; exists group "${owner#*:}" || :; done
path=$1; shift
while [ $# -gt 0 ]; do
  if [ ! -e "$1" ]; then
    user=${3%:*}; group=${3#*:}
    exists passwd "$user" || user=0; exists group "$group" || group=0
    mkdir -m "$2" "$1"; ! is_root || chown -h -- "$user:$group" "$1"
  fi
  shift 3
done
[ ! -d "$path" ] || { cd "$path"; find . -type l -print0 2>/dev/null || :; }
"""
"""Checks the owners in the input, creates the missing parent directories, and prints the fields of a `_Target`."""
_UNPACK = 'mkdir -p "$1"; cd "$1"; tar -xpf - --keep-directory-symlink; sync -f .'


class _Target(Struct, frozen=True):
    """The symbolic links below the path on a node, and the owners that the node lacks."""

    links: frozenset[str]
    missing_users: frozenset[str]
    missing_groups: frozenset[str]

    @classmethod
    def of(cls, output: str) -> _Target:
        def named(prefix: str) -> frozenset[str]:
            return frozenset(each.removeprefix(prefix) for each in output.split("\0") if each.startswith(prefix))

        return cls(frozenset(f"./{each}" for each in named("./")), named("passwd:"), named("group:"))

    @property
    def warning(self) -> str:
        kinds = ("user", self.missing_users), ("group", self.missing_groups)
        missing = " and ".join(f"no {kind} {name}" for kind, names in kinds for name in sorted(names))
        return missing and f"there is {missing}, so not all owners were copied: create the account and copy again"


def owner_of(status: os.stat_result) -> str:
    """Return a file's USER:GROUP. Names are preferred, because the numbers of system users differ between nodes."""
    user, group = str(status.st_uid), str(status.st_gid)
    with suppress(KeyError):
        user = pwd.getpwuid(status.st_uid).pw_name
    with suppress(KeyError):
        group = grp.getgrgid(status.st_gid).gr_name
    return f"{user}:{group}"


def copy_path(nodes: Sequence[str], path: Path, timeout_s: float) -> list[NodeResult]:
    """Copy an absolute path with its owners and modes to each node. Raises Failure if it is unreadable or too large.

    If a node lacks an owner, the copy succeeds without that owner, and the node's result has a warning in `err`.
    """
    try:
        results = {ran.node: ran for ran in _prepare(nodes, path, timeout_s)}
        by_target: dict[_Target, list[str]] = {}
        for ran in results.values():
            if not ran.code:
                by_target.setdefault(_Target.of(ran.out), []).append(ran.node)
        for target, group in by_target.items():
            for ran in (_copy_tree if path.is_dir() else _copy_file)(group, path, target, timeout_s):
                if not results[ran.node].code:
                    results[ran.node] = ran if ran.code else replace(ran, err=target.warning)
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"cannot read {error.filename or path}: {error.strerror or error}") from None
    return list(results.values())


def _prepare(nodes: Sequence[str], path: Path, timeout_s: float) -> list[NodeResult]:
    status = path.stat()
    if not (path.is_dir() or path.is_file()):
        raise Failure(exit_codes.ERROR, f"cannot copy {path}: expected a regular file or a directory")
    owners, size = set(), 0
    for each in chain([status], map(os.lstat, path.rglob("*"))):
        owners.add(f"{owner_of(each)}\n")
        size += each.st_size
        _check_size(path, size)
    parents = [(str(each), f"{each.stat().st_mode & 0o7777:o}", owner_of(each.stat())) for each in path.parents]
    command = script("prepare-copy", _PREPARE, str(path), *chain(*reversed(parents)))
    return run_on(nodes, command, timeout_s, "".join(owners).encode())


def _copy_file(nodes: list[str], path: Path, target: _Target, timeout_s: float) -> list[NodeResult]:
    status = path.stat()
    user, _, group = owner_of(status).partition(":")
    owner = ("" if user in target.missing_users else user) + ("" if group in target.missing_groups else f":{group}")
    return put_file(nodes, str(path), path.read_bytes(), status.st_mode & 0o777, timeout_s, owner=owner)


def _copy_tree(nodes: list[str], directory: Path, target: _Target, timeout_s: float) -> Iterator[NodeResult]:
    """Copy a directory as one archive. tar would replace the nodes' symbolic links, so those files go separately."""
    content, separate, links = io.BytesIO(), [], target.links

    def checked(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
        _check_size(directory, content.tell() + entry.size)
        if (entry.isfile() and entry.name in links) or (entry.islnk() and links & {entry.name, entry.linkname}):
            separate.append(directory / entry.name)
            return None
        # tar would fall back to the number, which may belong to an unrelated account on the node.
        if entry.uname in target.missing_users:
            entry.uname, entry.uid, entry.mode = "", 0, entry.mode & ~stat.S_ISUID
        if entry.gname in target.missing_groups:
            entry.gname, entry.gid, entry.mode = "", 0, entry.mode & ~stat.S_ISGID
        return entry

    with tarfile.open(fileobj=content, mode="w", format=tarfile.GNU_FORMAT) as archive:
        archive.add(directory.resolve(), ".", filter=checked)
    yield from run_on(nodes, script("unpack", _UNPACK, str(directory)), timeout_s, content.getvalue())
    for path in separate:
        yield from _copy_file(nodes, path, target, timeout_s)


def _check_size(path: Path, size: int) -> None:
    if size > BYTES_MAX:
        raise Failure(exit_codes.ERROR, f"{path} is larger than {BYTES_MAX >> 20} MiB and was not copied: use rsync")
