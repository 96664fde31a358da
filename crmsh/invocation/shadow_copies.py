"""Locate a user's shadow CIB files. All tools use the same directory, which the user can write to."""

from __future__ import annotations

import os
import pwd
from pathlib import Path

from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory

VARIABLE = "CIB_shadow_dir"
IN_STATE, IN_HOME = "shadow", ".cib"
PACEMAKER_SHADOW_DIRECTORY = Path("/var/lib/pacemaker/cib")
"""Pacemaker's shadow directory, which crmsh also uses."""
_BEGINNING = "shadow."


def shadow_directory(environ: dict[str, str] | None = None) -> Path:
    """Return the directory of the user's shadow CIBs.

    This is CIB_shadow_dir if that variable is set. Otherwise, root and users with write access use the system
    directory, and other users use ~/.cib, as with Pacemaker's tools and crmsh. The system directory is the same as
    Pacemaker's, unless a custom state directory is configured, in which case it lies below that directory.
    """
    env = dict(os.environ) if environ is None else environ
    if named := env.get(VARIABLE):
        return Path(named)
    of_node = NodeDirectories.from_environment(env).state / IN_STATE
    if of_node == _legacy_directory():
        of_node = PACEMAKER_SHADOW_DIRECTORY
    if os.geteuid() == 0 or _may_write(of_node):
        return of_node
    return _home(env) / IN_HOME


def shadow_path(name: str) -> Path:
    """Return the path of a shadow CIB.

    If an earlier release created the file in a different directory, return that path.
    """
    path = shadow_directory() / f"{_BEGINNING}{name}"
    if (
        path.parent == PACEMAKER_SHADOW_DIRECTORY
        and not os.path.exists(path)
        and os.path.exists(earlier := _legacy_directory() / path.name)
    ):
        return earlier
    return path


def origin_path(name: str) -> Path:
    """Return the file with the live CIB from which a shadow CIB was copied. Other shadow CIBs have none."""
    return shadow_path(name).with_name(f"origin.{name}")


def remove_shadow(name: str) -> None:
    """Delete a shadow CIB's files, if they exist. Raises OSError."""
    origin_path(name).unlink(missing_ok=True)
    shadow_path(name).unlink(missing_ok=True)


def shadow_names() -> list[str]:
    """Return the sorted names of the user's shadow CIBs."""
    chosen = shadow_directory()
    places = (chosen, _legacy_directory()) if chosen == PACEMAKER_SHADOW_DIRECTORY else (chosen,)
    found = (path for place in places if os.path.isdir(place) for path in place.glob(f"{_BEGINNING}*"))
    return sorted({path.name.removeprefix(_BEGINNING) for path in found})


def make_shadow_directory() -> None:
    """Create the user's shadow directory. Raise OSError on failure."""
    directory = shadow_directory()
    if directory == PACEMAKER_SHADOW_DIRECTORY:
        make_directory(directory.parent, 0o755)
        make_directory(directory, 0o750)
    make_directory(directory, 0o700)


def _legacy_directory() -> Path:
    """Return the directory in which the first release stored root's shadow CIBs."""
    return NodeDirectories.from_environment({}).state / IN_STATE


def _may_write(directory: Path) -> bool:
    """Return whether the user can write to the directory or create it."""
    for existing in (directory, *directory.parents):
        try:
            existing.stat()
        except FileNotFoundError, NotADirectoryError:
            continue
        except OSError:
            return False
        return os.access(existing, os.W_OK | os.X_OK)
    return False


def _home(env: dict[str, str]) -> Path:
    home = env.get("HOME", "")
    if not home.startswith("/"):
        try:
            home = pwd.getpwuid(os.geteuid()).pw_dir
        except KeyError:
            home = "/"
    return Path(home)
