"""Write files atomically, converting errors to a readable Failure."""

from __future__ import annotations

import os

from ipc import exit_codes
from ipc.files.atomic_write import replace_file, rewrite_file
from manage.common.error_conversion import file_errors_as_failure


def write_atomically(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """Replace a file atomically with `ipc.files.atomic_write.replace_file`. Raises Failure."""
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write", name):
        replace_file(name, data, mode)


def rewrite(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """Rewrite a file in place with `ipc.files.atomic_write.rewrite_file`. Raises Failure."""
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write", name):
        rewrite_file(name, data, mode)
