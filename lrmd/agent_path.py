"""The directory that stands first in the agents' PATH: our commands, and nothing else of the virtual environment."""

import csv
import os.path
import sys
from pathlib import Path

RECORD = "pacekeeper-*.dist-info/RECORD"
"""The installer's list of files. `importlib.metadata` would take a quarter of the executor's start to read it."""


def installed_commands() -> list[Path]:
    """Our commands, sorted by name; none in a checkout that is not installed."""
    record = next((found for place in sys.path for found in Path(place).glob(RECORD)), None)
    if record is None:
        return []
    lines = (line for line in record.read_text(encoding="utf-8").splitlines() if "bin/" in line)
    files = (Path(os.path.normpath(record.parent.parent / row[0])) for row in csv.reader(lines))
    return sorted(file for file in files if file.parent.name == "bin" and file.is_file())


def provide_commands(directory: Path, commands: list[Path]) -> Path:
    """Make `directory` hold a link to each command, and no other; returns it."""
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
