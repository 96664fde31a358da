"""The tables of the grammar, made with Lark and kept between runs: making them takes longer than most commands.

They are read only where they belong to the user who runs the shell and
nobody else can write them; anything unfit is made anew.
"""

from __future__ import annotations

import marshal
import os
import stat
import sys
import zlib
from contextlib import suppress
from typing import TYPE_CHECKING

from ipc.modes import make_directory
from ipc.on_demand import on_demand
from manage.language.parser import Tables

if TYPE_CHECKING:
    from manage.language import table_maker
else:
    table_maker = on_demand("manage.language.table_maker")

_FORM = 1
"""Counts the forms that the kept tables have had."""
kept_in: list[str] = []


def keep_tables_in(directory: str) -> None:
    """Let the grammar's tables be kept in a directory of the user's: making them takes longer than most commands."""
    kept_in[:] = [directory]


def load_tables(grammar: str, starts: tuple[str, ...], cache: str = "") -> Tables:
    """Return the tables of a grammar; from a directory of the user's where they are kept, if there is one."""
    path = os.path.join(cache, _file_name(grammar)) if cache else ""
    if path and _is_trusted(path):
        try:
            with open(path, "rb") as file:
                kept: tuple[str, Tables] = marshal.loads(file.read())
            if kept[0] == grammar:
                return kept[1]
        except (OSError, EOFError, TypeError, ValueError, IndexError):
            pass
    tables = table_maker.make_tables(grammar, starts)
    if path:
        _keep(marshal.dumps((grammar, tables)), path)
    return tables


def _file_name(grammar: str) -> str:
    """Named by what the form of the tables depends on."""
    return f"grammar-{_FORM}-{zlib.crc32(grammar.encode()):08x}-{sys.version_info[0]}{sys.version_info[1]}.bin"


def _is_trusted(path: str) -> bool:
    """A plain file of this user in a directory of this user, which nobody else can write."""
    try:
        states = [os.lstat(place) for place in (path, os.path.dirname(path))]
    except OSError:
        return False
    own = all(state.st_uid == os.geteuid() and not state.st_mode & (stat.S_IWGRP | stat.S_IWOTH) for state in states)
    return own and stat.S_ISREG(states[0].st_mode)


def _keep(data: bytes, path: str) -> None:
    """Write the tables for the next run; that it cannot be done costs only time."""
    temporary = f"{path}.{os.getpid()}"
    try:
        make_directory(os.path.dirname(path), 0o700)
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(data)
        os.replace(temporary, path)
    except OSError:
        with suppress(OSError):
            os.unlink(temporary)
