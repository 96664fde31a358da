"""Copies a file or a directory tree to other nodes."""

from __future__ import annotations

import grp
import io
import os
import pwd
import tarfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

from ipc import exit_codes
from manage.actions.run_on_nodes import NodeResult, put_file, run_on, script
from manage.common.tool_error import Failure

BYTES_MAX = 256 << 20
"""The content is held in memory, which the node's services need."""
_PREPARE = """\
is_root() { [ "$(id -u)" = 0 ]; }
require() {
  case $3 in *[!0-9]*) ! is_root || getent "$1" "$3" >/dev/null || { echo "there is no $2 $3" >&2; exit 1; } ;; esac
}
while read -r owner; do require passwd user "${owner%:*}"; require group group "${owner#*:}"; done
path=$1; shift
while [ $# -gt 0 ]; do
  if [ ! -e "$1" ]; then
    require passwd user "${3%:*}"; require group group "${3#*:}"
    mkdir -m "$2" "$1"; ! is_root || chown -h -- "$3" "$1"
  fi
  shift 3
done
[ ! -d "$path" ] || { cd "$path"; find . -type l -print0 2>/dev/null || :; }
"""
"""Checks the owners in the input, creates the missing parent directories, and lists the target's symbolic links."""
_UNPACK = 'mkdir -p "$1"; cd "$1"; tar -xpf - --keep-directory-symlink; sync -f .'


def owner_of(status: os.stat_result) -> str:
    """Return a file's USER:GROUP. Names are preferred, because the numbers of system users differ between nodes."""
    user, group = str(status.st_uid), str(status.st_gid)
    with suppress(KeyError):
        user = pwd.getpwuid(status.st_uid).pw_name
    with suppress(KeyError):
        group = grp.getgrgid(status.st_gid).gr_name
    return f"{user}:{group}"


def copy_path(nodes: Sequence[str], path: Path, timeout_s: float) -> list[NodeResult]:
    """Copy an absolute path with its owners and modes to each node. Raises Failure if it is unreadable or too large."""
    try:
        results = {ran.node: ran for ran in _prepare(nodes, path, timeout_s)}
        by_links: dict[frozenset[str], list[str]] = {}
        for ran in results.values():
            if not ran.code:
                by_links.setdefault(frozenset(ran.out.split("\0")), []).append(ran.node)
        for links, group in by_links.items():
            for ran in (
                _copy_tree(group, path, links, timeout_s) if path.is_dir() else _copy_file(group, path, timeout_s)
            ):
                if not results[ran.node].code:
                    results[ran.node] = ran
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


def _copy_file(nodes: list[str], path: Path, timeout_s: float) -> list[NodeResult]:
    status = path.stat()
    return put_file(nodes, str(path), path.read_bytes(), status.st_mode & 0o777, timeout_s, owner=owner_of(status))


def _copy_tree(nodes: list[str], directory: Path, links: frozenset[str], timeout_s: float) -> Iterator[NodeResult]:
    """Copy a directory as one archive. tar would replace the nodes' symbolic `links`, so those files go separately."""
    content, separate = io.BytesIO(), []

    def checked(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
        _check_size(directory, content.tell() + entry.size)
        if (entry.isfile() and entry.name in links) or (entry.islnk() and links & {entry.name, entry.linkname}):
            separate.append(directory / entry.name)
            return None
        return entry

    with tarfile.open(fileobj=content, mode="w", format=tarfile.GNU_FORMAT) as archive:
        archive.add(directory.resolve(), ".", filter=checked)
    yield from run_on(nodes, script("unpack", _UNPACK, str(directory)), timeout_s, content.getvalue())
    for path in separate:
        yield from _copy_file(nodes, path, timeout_s)


def _check_size(path: Path, size: int) -> None:
    if size > BYTES_MAX:
        raise Failure(exit_codes.ERROR, f"{path} is larger than {BYTES_MAX >> 20} MiB and was not copied: use rsync")
