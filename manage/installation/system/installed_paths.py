"""The paths of Pacekeeper's installed files, and the system paths at which other programs expect them."""

from __future__ import annotations

import shlex
import sys
import sysconfig
from importlib.util import find_spec
from pathlib import Path

from ipc.system.linux_distribution import PACEMAKER_DAEMON_DIRECTORIES
from manage.installation.commands import COMMANDS, DAEMONS
from manage.installation.system.cib_schemas import RESULT

PROGRAMS = Path("/usr/sbin")
"""The directory in which clients, agents and users expect Pacemaker's commands."""
DAEMONS_PLACES = tuple(map(Path, PACEMAKER_DAEMON_DIRECTORIES))
"""The directories in which crmsh and pcs expect Pacemaker's daemons, depending on the distribution and release."""
PAGES = Path("/usr/share/man")
GRAMMARS = Path("/usr/share/pacemaker")
"""The directory from which crmsh and pcs read the schemas."""
SHARED = Path("share")
"""The data directory, relative to the installation prefix."""
OWN_GRAMMARS = SHARED / "pacekeeper/schemas"
COMPLETION = Path("/usr/share/bash-completion/completions/crm")
OWN_NAME = PROGRAMS / "pacekeeper"
"""The `pacekeeper` command, whose name conflicts with no other package."""


def programs() -> dict[Path, Path]:
    """Map each system path that Pacemaker or crmsh may also own to the corresponding Pacekeeper file."""
    directory = directory_of_programs()
    places = {name: DAEMONS_PLACES if name in DAEMONS else (PROGRAMS,) for name in COMMANDS}
    found = {place / name: directory / name for name in COMMANDS for place in places[name]}
    shared = _version_independent(Path(sys.prefix)) / SHARED
    found[GRAMMARS / RESULT] = _grammars() / RESULT
    found |= {PAGES / page.parent.name / page.name: page for page in sorted(shared.glob("man/man?/*.gz"))}
    return found | {COMPLETION: shared / "bash-completion/completions/crm"}


def grammars() -> dict[Path, Path]:
    """Map the system path of each CIB schema file to Pacekeeper's copy.

    If Pacemaker has installed its own schemas at those paths, they need not be replaced, because they are equivalent.
    """
    return {GRAMMARS / file.name: file for file in sorted(_grammars().glob("*.rng"))}


def _grammars() -> Path:
    return _version_independent(Path(sys.prefix)) / OWN_GRAMMARS


def own_program() -> Path:
    """Return the path of the `pacekeeper` program, which can run every command."""
    return directory_of_programs() / OWN_NAME.name


def interpreter() -> Path:
    """Return the path of this installation's Python interpreter."""
    return _version_independent(Path(sys.executable))


def console_install_command() -> str:
    """Return the command that adds the web console's dependencies to this installation."""
    if Path(sys.prefix, "pipx_metadata.json").exists():
        installer = "pipx inject pacekeeper"
    elif find_spec("pip") is None:  # uv creates environments without pip
        installer = f"uv pip install --python {shlex.quote(sys.executable)}"
    else:
        installer = f"{shlex.quote(sys.executable)} -m pip install"
    return f"{installer} starlette uvicorn"


def directory_of_programs() -> Path:
    """Return the directory that contains this installation's commands."""
    return _version_independent(Path(sysconfig.get_path("scripts")))


def package_home() -> Path | None:
    """Return the top directory of the deb or RPM installation, or None for a pip installation."""
    prefix = Path(sys.prefix)
    return prefix.parent.parent if prefix.parent.name == "versions" else None


def _version_independent(path: Path) -> Path:
    """Return `path` with its version-specific installation directory replaced by the `current` symbolic link, so that
    the path stays valid after an upgrade.
    """
    home = package_home()
    return home / "current" / path.relative_to(sys.prefix) if home and path.is_relative_to(sys.prefix) else path
