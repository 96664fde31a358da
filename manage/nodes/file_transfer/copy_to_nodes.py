"""Copies a file or a directory tree to other nodes."""

from __future__ import annotations

import grp
import os
import pwd
from collections.abc import Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

from ipc import exit_codes
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.nodes.file_transfer.file_installation import NodeFailure, install
from manage.nodes.file_transfer.packed_files import PackedFile, pack
from manage.nodes.remote_execution.run_on_nodes import NodeResult, map_nodes

BYTES_MAX = 256 << 20
"""The content is held in memory, which the node's services need."""


def owner_of(status: os.stat_result) -> str:
    """Return a file's USER:GROUP. Names are preferred, because the numbers of system users differ between nodes."""
    user, group = str(status.st_uid), str(status.st_gid)
    with suppress(KeyError):
        user = pwd.getpwuid(status.st_uid).pw_name
    with suppress(KeyError):
        group = grp.getgrgid(status.st_gid).gr_name
    return f"{user}:{group}"


def copy_path(nodes: Sequence[str], path: Path, timeout_s: float) -> list[NodeResult]:
    """Copy an absolute path with its permissions to each node. Raises Failure if it is unreadable or too large.

    If a node lacks an account, the copy succeeds without that account, and the node's result has a warning in `err`.
    """
    path = path.resolve() if ".." in path.parts else path
    try:
        files = _read(_sources(path))
        parents = _read({each: each.resolve() for each in path.parents[:-1]})
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"cannot read {error.filename or path}: {error.strerror or error}") from None

    def copy_to(node: str) -> NodeResult:
        try:
            done = install(node, files, if_missing=parents, requires_accounts=False, timeout_s=timeout_s)
        except NodeFailure as error:
            return error.result
        except Failure as error:
            return NodeResult(node, exit_codes.ERROR, "", error.text)
        missing = " and no ".join(map(str, done.missing))
        warning = f"there is no {missing}, so not all permissions were copied: create the account and copy again"
        return NodeResult(node, 0, "", warning if missing else "")

    return list(map_nodes(copy_to, nodes).values())


def _sources(path: Path) -> dict[Path, Path]:
    """Return the local file for each path to write. Only the symbolic links up to `path` itself are followed."""
    top = path.resolve(strict=True)
    if not (top.is_dir() or top.is_file()):
        raise Failure(exit_codes.ERROR, f"cannot copy {path}: expected a regular file or a directory")

    def fail(error: OSError) -> None:
        raise error

    tree = top.walk(on_error=fail) if top.is_dir() else ()
    sources, size = {}, 0
    for each in chain([top], (parent / name for parent, directories, files in tree for name in (*directories, *files))):
        size += each.lstat().st_size
        if size > BYTES_MAX:
            text = f"{path} is larger than {BYTES_MAX >> 20} MiB and was not copied: use rsync"
            raise Failure(exit_codes.ERROR, text)
        sources[path / each.relative_to(top)] = each
    return sources


def _read(sources: dict[Path, Path]) -> dict[str, PackedFile]:
    packed = pack(local_node_name(), map(str, sources.values()))
    # tar omits sockets.
    return {str(path): packed[str(source)] for path, source in sources.items() if str(source) in packed}
