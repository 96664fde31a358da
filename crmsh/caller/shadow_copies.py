"""Where a user's shadow copies are: the same for all tools, and a place where he can write."""

from __future__ import annotations

import os
import pwd
from pathlib import Path

from ipc.directories import NodeDirectories
from ipc.modes import make_directory

VARIABLE = "CIB_shadow_dir"
IN_STATE, IN_HOME = "shadow", ".cib"
PACEMAKERS = Path("/var/lib/pacemaker/cib")
"""Where Pacemaker has them, and where crmsh looks for them."""
_BEGINNING = "shadow."


def shadow_directory(environ: dict[str, str] | None = None) -> Path:
    """What CIB_shadow_dir names; else, for root and whoever may write there, Pacemaker's place, or that of a node whose
    state is elsewhere.

    All others have theirs at home. Pacemaker's tools and crmsh look there, too.
    """
    env = dict(os.environ) if environ is None else environ
    if named := env.get(VARIABLE):
        return Path(named)
    of_node = NodeDirectories.from_environment(env).state / IN_STATE
    if of_node == _earlier():
        of_node = PACEMAKERS
    if os.geteuid() == 0 or _may_write(of_node):
        return of_node
    return _home(env) / IN_HOME


def shadow_path(name: str) -> Path:
    """The file of a shadow copy; one that an earlier version made stays where it is."""
    path = shadow_directory() / f"{_BEGINNING}{name}"
    if path.parent == PACEMAKERS and not os.path.exists(path) and os.path.exists(earlier := _earlier() / path.name):
        return earlier
    return path


def shadow_names() -> list[str]:
    """The copies that this user has, sorted."""
    chosen = shadow_directory()
    places = (chosen, _earlier()) if chosen == PACEMAKERS else (chosen,)
    found = (path for place in places if os.path.isdir(place) for path in place.glob(f"{_BEGINNING}*"))
    return sorted({path.name.removeprefix(_BEGINNING) for path in found})


def make_shadow_directory() -> None:
    """Make the directory of this user's copies. Raises OSError."""
    directory = shadow_directory()
    if directory == PACEMAKERS:
        make_directory(directory.parent, 0o755)
        make_directory(directory, 0o750)
    make_directory(directory, 0o700)


def _earlier() -> Path:
    """Where the first release had those of root."""
    return NodeDirectories.from_environment({}).state / IN_STATE


def _may_write(directory: Path) -> bool:
    """Whether this user can put files there, or make it."""
    for existing in (directory, *directory.parents):
        try:
            existing.stat()
        except (FileNotFoundError, NotADirectoryError):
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
