"""The unit of our node. A classic Heartbeat's has the same name.

systemd reads a file below /etc before one of the same name below /lib. So ours is written there, and where the classic
program is installed, only once this machine is a node of our cluster. A link that enables a unit counts by its name
alone: one that was made for either must not start the other.
"""

from __future__ import annotations

from pathlib import Path

from heartbeat.by_systemd import OURS, UNIT
from host.placing.installation import directory_of_programs
from host.placing.system_files import unit, write

_PLACE = Path("/etc/systemd/system") / UNIT
_OTHERS = (Path("/lib/systemd/system") / UNIT, Path("/usr/lib/systemd/system") / UNIT)
_OTHERS_PACKAGE = Path("/var/lib/dpkg/info/heartbeat.list")
"""Is there until Debian's package is purged."""


def offer() -> None:
    """Bring our unit up to date where it is in force, and put it into its place where nobody has one."""
    if is_in_force():
        place()
    elif not is_shared() and not _PLACE.is_symlink():  # a link masks it
        _disable(*_OTHERS)
        place()


def place() -> bool:
    """Let our unit count, whoever else has one; returns whether that changed anything."""
    return write(_PLACE, unit(UNIT, directory_of_programs()))


def take_back() -> None:
    """Let the other program's unit count again, if it has one."""
    if is_shared():
        withdraw()


def withdraw() -> None:
    """Remove our unit."""
    if is_shared():
        _disable(_PLACE)
    _PLACE.unlink(missing_ok=True)


def is_in_force() -> bool:
    """Whether the name stands for our unit."""
    return _PLACE.is_file() and OURS in _PLACE.read_text(encoding="utf-8", errors="replace")


def is_shared() -> bool:
    """Whether another program has a unit of this name."""
    return any(path.exists() for path in _OTHERS)


def is_mistaken() -> bool:
    """Whether the scripts of another package would take our unit for theirs."""
    return is_in_force() and (is_shared() or _OTHERS_PACKAGE.exists())


def _disable(*files: Path) -> None:
    """Remove the links that were made to enable these."""
    for link in _PLACE.parent.glob("*.wants/*.service"):
        if link.name == UNIT and link.is_symlink() and link.readlink() in files:
            link.unlink()
