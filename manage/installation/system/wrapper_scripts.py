"""Replaces another package's program with a shell wrapper, and diverts the original (`diversions`).

Installation and removal can be repeated after an interruption, and the program's path always exists meanwhile.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from pathlib import Path

from ipc.files.atomic_write import replace_file
from manage.installation.system.command_links import below, locked, restore, temporary_path
from manage.installation.system.file_diversions import PACKAGE, Diversions

_OURS = b"#!/bin/sh\n# Written by Pacekeeper: "


def aside(program: Path) -> Path:
    """Return the path to which a program is moved when Pacekeeper replaces it with a wrapper script."""
    return Path(f"{program}.distrib")


def place(root: Path, filters: Mapping[Path, str]) -> None:
    """Replace programs with the wrapper scripts in `filters`.

    Skip programs that are missing or that another package has already moved aside. The first line of each script's text
    must state its purpose; it is appended to the comment that marks the script as Pacekeeper's. Raises `InstallError`.
    """
    diversions = Diversions(root)
    with locked(root):
        listed = diversions.listed()
        for program, text in filters.items():
            path, other = below(root, program), below(root, aside(program))
            if not diversions.is_possible or not path.is_file():
                continue
            if program not in listed:
                diversions.add(program, aside(program))
            elif listed[program].package != PACKAGE:
                continue
            _drop_outdated(diversions, path)
            if not os.path.lexists(other) and not _is_filter(path):
                os.link(path, other, follow_symlinks=False)
            if path.read_bytes() != _OURS + text.encode():
                replace_file(temporary_path(path), _OURS + text.encode(), 0o755)
                temporary_path(path).replace(path)


def remove(root: Path, programs: Collection[Path]) -> None:
    """Remove the wrappers and restore the original programs that are still installed. Raises `InstallError`."""
    diversions = Diversions(root)
    with locked(root):
        for program, diversion in diversions.listed().items():
            if program in programs and diversion.package == PACKAGE:
                path = below(root, program)
                temporary_path(path).unlink(missing_ok=True)
                _drop_outdated(diversions, path)
                restore(path, below(root, diversion.aside))
                if _is_filter(path):
                    path.unlink()
                diversions.remove(program)


def _drop_outdated(diversions: Diversions, path: Path) -> None:
    """Delete the saved original of a program that Pacekeeper replaced, if rpm has since installed a newer version at
    `path`.
    """
    if not diversions.are_heeded and path.is_file() and not _is_filter(path):
        aside(path).unlink(missing_ok=True)


def _is_filter(path: Path) -> bool:
    return path.is_file() and path.read_bytes().startswith(_OURS)
