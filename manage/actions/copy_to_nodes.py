"""Copies a file or a directory tree to other nodes."""

from __future__ import annotations

import io
import tarfile
from collections.abc import Sequence
from pathlib import Path

from ipc import exit_codes
from manage.actions.run_on_nodes import NodeResult, put_file, run_on
from manage.common.tool_error import Failure

BYTES_MAX = 256 << 20
"""The content is held in memory, which the node's services need."""
_UNPACK = 'umask 022 && mkdir -p "$1" && cd "$1" && tar -xpf - --keep-directory-symlink'


def copy_path(nodes: Sequence[str], path: Path, timeout_s: float) -> list[NodeResult]:
    """Copy an absolute path to the same path on each node. Raises Failure if it cannot be read or is too large."""
    try:
        status = path.stat()
        if path.is_dir():
            return run_on(nodes, ["sh", "-c", _UNPACK, "sh", str(path)], timeout_s, _archive(path))
        if not path.is_file():
            raise Failure(exit_codes.ERROR, f"cannot copy {path}: expected a regular file or a directory")
        _check_size(path, status.st_size)
        return put_file(nodes, str(path), path.read_bytes(), status.st_mode & 0o777, timeout_s)
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"cannot read {error.filename or path}: {error.strerror or error}") from None


def _archive(directory: Path) -> bytes:
    content = io.BytesIO()

    def checked(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        _check_size(directory, content.tell() + entry.size)
        return entry

    with tarfile.open(fileobj=content, mode="w", format=tarfile.GNU_FORMAT) as archive:
        archive.add(directory.resolve(), ".", filter=checked)
    return content.getvalue()


def _check_size(path: Path, size: int) -> None:
    if size > BYTES_MAX:
        raise Failure(exit_codes.ERROR, f"{path} is larger than {BYTES_MAX >> 20} MiB and was not copied: use rsync")
