"""Cache the parser tables on disk, because generating them with Lark takes longer than most commands.

A cache file is used only if the current user owns it and no other user can write to it. Otherwise the tables are
regenerated.
"""

from __future__ import annotations

import marshal
import os
import stat
import sys
import zlib
from contextlib import suppress
from typing import TYPE_CHECKING

from ipc.files.permissions import make_directory
from ipc.lazy_import import on_demand
from manage.configuration.language.lalr_parser import Tables

if TYPE_CHECKING:
    from manage.configuration.language import parser_table_generator
else:
    parser_table_generator = on_demand("manage.configuration.language.parser_table_generator", preload=False)

_FORM = 1
"""The version of the cache format."""
kept_in: list[str] = []


def keep_tables_in(directory: str) -> None:
    """Set the user's directory in which the parser tables are cached."""
    kept_in[:] = [directory]


def load_tables(grammar: str, starts: tuple[str, ...], cache: str = "") -> Tables:
    """Return a grammar's parser tables, from the `cache` directory if possible."""
    path = os.path.join(cache, _file_name(grammar)) if cache else ""
    if path and _is_trusted(path):
        try:
            with open(path, "rb") as file:
                kept: tuple[str, Tables] = marshal.loads(file.read())
            if kept[0] == grammar:
                return kept[1]
        except OSError, EOFError, TypeError, ValueError, IndexError:
            pass
    tables = parser_table_generator.make_tables(grammar, starts)
    if path:
        _write_cache(marshal.dumps((grammar, tables)), path)
    return tables


def _file_name(grammar: str) -> str:
    """Return a cache file name that depends on the format, the grammar and the Python version."""
    return f"grammar-{_FORM}-{zlib.crc32(grammar.encode()):08x}-{sys.version_info[0]}{sys.version_info[1]}.bin"


def _is_trusted(path: str) -> bool:
    """Return whether a cache file is safe to load.

    It must be a regular file. The file and its directory must belong to this user and be writable by nobody else.
    """
    try:
        states = [os.lstat(place) for place in (path, os.path.dirname(path))]
    except OSError:
        return False
    own = all(state.st_uid == os.geteuid() and not state.st_mode & (stat.S_IWGRP | stat.S_IWOTH) for state in states)
    return own and stat.S_ISREG(states[0].st_mode)


def _write_cache(data: bytes, path: str) -> None:
    """Write the cache file. Errors are ignored, because they only slow down the next run."""
    temporary = f"{path}.{os.getpid()}"
    try:
        make_directory(os.path.dirname(path), 0o700)
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(data)
        os.replace(temporary, path)
    except OSError:
        with suppress(OSError):
            os.unlink(temporary)
