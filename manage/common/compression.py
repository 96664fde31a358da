"""Transparently read and write compressed files, based on their suffix (.bz2, .gz or .xz)."""

from __future__ import annotations

import os
from collections.abc import Callable
from importlib import import_module
from io import BytesIO
from types import ModuleType
from typing import IO, cast

from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.files.limited_reading import InputTooLarge, read_limited
from ipc.tool_error import Failure

PACKED = (".bz2", ".gz", ".xz")
"""The suffixes of compressed files."""


def is_packed(name: str) -> bool:
    """Return whether a file name has a compression suffix."""
    return name.endswith(PACKED)


def plain_name(name: str) -> str:
    """Return a file name without its compression suffix."""
    return name[: name.rindex(".")] if is_packed(name) else name


def open_unpacked(file: str | os.PathLike[str] | IO[bytes], name: str) -> IO[bytes]:
    """Open a file for reading, and decompress it while it is read.

    Raises OSError if the file cannot be opened. Later reads can raise other errors; see `read_at_most`.
    """
    if not is_packed(name):
        return open(file, "rb") if isinstance(file, (str, os.PathLike)) else file
    return cast("IO[bytes]", _packer(name).open(file, "rb"))


def _packer(name: str) -> ModuleType:
    return import_module({".bz2": "bz2", ".gz": "gzip", ".xz": "lzma"}[name[name.rindex(".") :]])


def read_file(name: str, limit: int | None = None) -> bytes:
    """Return the decompressed content of a file. `limit` is as for `read_limited`. Raises Failure."""
    try:
        return unpacked(read_whole(name, limit), name, limit)
    except OSError as error:
        raise Failure(exit_codes.NO_INPUT, f"Couldn't read {name}: {error.strerror}") from None


def read_at_most(file: str | os.PathLike[str] | IO[bytes], name: str, size: int) -> bytes:
    """Return up to `size` decompressed bytes. Raises OSError, or ValueError if the compressed data is invalid."""
    return _read(file, name, lambda content: content.read(size))


def read_unpacked(file: str | os.PathLike[str] | IO[bytes], name: str, limit: int | None = None) -> bytes:
    """Return all decompressed bytes, using `read_limited`. Raises the same errors as `read_at_most`."""
    return _read(file, name, lambda content: read_limited(content, name, limit))


def _read(file: str | os.PathLike[str] | IO[bytes], name: str, read: Callable[[IO[bytes]], bytes]) -> bytes:
    try:
        with open_unpacked(file, name) as content:
            return read(content)
    except EOFError:
        raise ValueError(f"{name} is truncated") from None
    except OSError as error:
        if error.errno is not None:
            raise
        raise ValueError(f"cannot decompress {name} in the format that its suffix indicates: {error}") from None
    except Exception as error:
        if type(error).__name__ not in ("LZMAError", "error"):  # The lzma and zlib errors share no base class.
            raise
        raise ValueError(f"cannot decompress {name} in the format that its suffix indicates: {error}") from None


def unpacked(data: bytes, name: str, limit: int | None = None) -> bytes:
    """Decompress data according to its file name. Raises Failure if it is invalid or exceeds the size limit."""
    if not is_packed(name):
        return data
    try:
        return read_unpacked(BytesIO(data), name, limit)
    except ValueError as error:
        raise Failure(exit_codes.CONFIG, str(error)) from None
    except InputTooLarge as error:
        raise Failure(exit_codes.CONFIG, f"cannot decompress {name}: {error.strerror}") from None


def packed(data: bytes, name: str) -> bytes:
    """Compress data according to the suffix of `name`, if it has one."""
    return cast("bytes", _packer(name).compress(data)) if is_packed(name) else data
