"""Write files atomically, converting errors to a readable Failure."""

from __future__ import annotations

import os
from collections.abc import Callable

from ipc import exit_codes
from ipc.files.atomic_write import replace_file, rewrite_file
from ipc.tool_error import Failure


def write_atomically(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """Replace a file atomically with `ipc.files.atomic_write.replace_file`. Raises Failure."""
    _write_or_fail(replace_file, name, data, mode)


def rewrite(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """Rewrite a file in place with `ipc.files.atomic_write.rewrite_file`. Raises Failure."""
    _write_or_fail(rewrite_file, name, data, mode)


def _write_or_fail(
    write: Callable[[str | os.PathLike[str], bytes, int | None], None],
    name: str | os.PathLike[str],
    data: bytes,
    mode: int | None,
) -> None:
    try:
        write(name, data, mode)
    except OSError as error:
        raise Failure(exit_codes.CANNOT_CREATE, f"cannot write {os.fspath(name)}: {error.strerror}") from None
