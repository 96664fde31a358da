"""Maintains the first directory in the agents' PATH, which exposes Pacekeeper's commands but not its Python."""

import csv
import os.path
import sys
from pathlib import Path

RECORD = "pacekeeper-*.dist-info/RECORD"
"""The installer's file list. Reading it with `importlib.metadata` would take a quarter of the startup time."""


def installed_commands() -> list[Path]:
    """Return the sorted paths of Pacekeeper's commands, or an empty list if the package is not installed."""
    record = next((found for place in sys.path for found in Path(place).glob(RECORD)), None)
    if record is None:
        return []
    lines = (line for line in record.read_text(encoding="utf-8").splitlines() if "bin/" in line)
    files = (Path(os.path.normpath(record.parent.parent / row[0])) for row in csv.reader(lines))
    return sorted(file for file in files if file.parent.name == "bin" and file.is_file())


def provide_commands(directory: Path, commands: list[Path]) -> Path:
    """Create a symbolic link to each command in `directory`, remove stale links, and return the directory."""
    directory.mkdir(parents=True, exist_ok=True)
    directory.chmod(0o755)  # alerts do not run as root
    wanted = {command.name: command for command in commands}
    for entry in sorted(directory.iterdir()):
        if entry.is_symlink() and (entry.name not in wanted or entry.readlink() != wanted[entry.name]):
            entry.unlink()
    for name, command in wanted.items():
        link = directory / name
        if not link.is_symlink():
            link.symlink_to(command)
    return directory
