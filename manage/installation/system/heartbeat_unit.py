"""Installs Pacekeeper's `heartbeat.service`, which has the same name as classic Heartbeat's unit.

The unit is written to /etc, which takes precedence over /lib. If classic Heartbeat is installed, this happens only when
the machine becomes a Pacekeeper node. systemd enables units by name, so a link that enabled one unit must be removed
before it can start the other.
"""

from __future__ import annotations

from pathlib import Path

from heartbeat.systemd_unit import OURS, UNIT
from manage.installation.system.installed_paths import directory_of_programs
from manage.installation.system.system_files import unit, write

_PLACE = Path("/etc/systemd/system") / UNIT
_OTHERS = (Path("/lib/systemd/system") / UNIT, Path("/usr/lib/systemd/system") / UNIT)
_OTHERS_PACKAGE = Path("/var/lib/dpkg/info/heartbeat.list")
"""A file that exists until Debian's heartbeat package is purged."""


def install_if_free() -> None:
    """Install or update Pacekeeper's `heartbeat.service`.

    Do nothing if a unit of that name belongs to something else, such as classic Heartbeat.
    """
    if is_installed():
        place()
    elif not is_shared() and not _PLACE.is_symlink():  # A symbolic link masks the unit.
        _disable(*_OTHERS)
        place()


def place() -> bool:
    """Install Pacekeeper's `heartbeat.service`, overriding any other unit of that name.

    Return whether the unit file changed.
    """
    return write(_PLACE, unit(UNIT, directory_of_programs()))


def restore_classic() -> None:
    """Remove Pacekeeper's `heartbeat.service` if classic Heartbeat also provides that unit, so that the classic unit
    applies again.
    """
    if is_shared():
        withdraw()


def withdraw() -> None:
    """Remove Pacekeeper's unit."""
    if is_shared():
        _disable(_PLACE)
    _PLACE.unlink(missing_ok=True)


def is_installed() -> bool:
    """Return whether `heartbeat.service` is Pacekeeper's unit."""
    return _PLACE.is_file() and OURS in _PLACE.read_text(encoding="utf-8", errors="replace")


def is_shared() -> bool:
    """Return whether another package provides `heartbeat.service`."""
    return any(path.exists() for path in _OTHERS)


def conflicts_with_package() -> bool:
    """Return whether the classic heartbeat package's scripts would act on Pacekeeper's unit."""
    return is_installed() and (is_shared() or _OTHERS_PACKAGE.exists())


def _disable(*files: Path) -> None:
    """Remove the symbolic links that enable the given unit files."""
    for link in _PLACE.parent.glob("*.wants/*.service"):
        if link.name == UNIT and link.is_symlink() and link.readlink() in files:
            link.unlink()
