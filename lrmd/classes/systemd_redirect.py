"""Detects init scripts that redirect their actions to systemd.

The shell libraries that such scripts source redirect before the script's own code runs. The resulting exit code is
unreliable: a unit can be active without any process, and Debian's library reports success for a masked unit.

Sources: Debian's /lib/lsb/init-functions.d/40-systemd, Red Hat's /etc/rc.d/init.d/functions, SUSE's /etc/rc.status.
"""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from ipc.system.linux_distribution import INIT_DIRECTORIES
from lrmd.classes.agent_class import read_text

INIT_D = tuple(map(Path, INIT_DIRECTORIES))
"""Only scripts in these directories are redirected, even when called through a link."""


class InitFunctions(NamedTuple):
    """A shell library that redirects init scripts to systemd."""

    read_as: str
    """A regular expression for the paths by which scripts source the library."""
    file: Path
    """The file that implements the redirection."""
    unless: str
    """The environment variable that disables the redirection."""


LIBRARIES = (
    InitFunctions(
        r"/lsb/init-functions\b|/init-d-script\b",
        Path("/lib/lsb/init-functions.d/40-systemd"),
        "SYSTEMCTL_SKIP_REDIRECT",
    ),
    InitFunctions(r"/init\.d/functions\b", Path("/etc/rc.d/init.d/functions"), "SYSTEMCTL_SKIP_REDIRECT"),
    InitFunctions(r"/etc/rc\.status\b", Path("/etc/rc.status"), "SYSTEMD_NO_WRAP"),
)
WITHOUT_REDIRECT = {each.unless: "1" for each in LIBRARIES}
"""Environment variables that make a script run its own code instead of redirecting."""
DESPITE_MASK = {**WITHOUT_REDIRECT, "SYSTEMD_OFFLINE": "1"}
"""The same variables for a masked unit, which also hide the mask from the script."""

_COMMENT = re.compile(r"^\s*#(?!!).*$", re.MULTILINE)
_READS = re.compile(r"""(?:^|[\s;&|])(?:\.|source)\s+["']?(/[\w./+-]+)""")
_DEPTH = 2
"""The depth to which sourced files are followed."""


class SystemdRedirect(NamedTuple):
    """How an init script interacts with systemd.

    `asks` means that it checks its systemd unit and does nothing if the unit is masked. `hands_over` means that it lets
    systemd perform its actions.
    """

    asks: bool
    """Whether the script sources one of the libraries, and so does nothing if its unit is masked."""
    hands_over: bool


def detect_redirect(script: Path, environment: Mapping[str, str]) -> SystemdRedirect:
    """Determine from an init script's text whether it hands its actions over to systemd. The script is not run."""
    text = _text_with_sourced_files(script, _DEPTH)
    library = next((each for each in LIBRARIES if re.search(each.read_as, text) and each.file.exists()), None)
    if library is None:
        return SystemdRedirect(asks=False, hands_over=False)
    declines = environment.get(library.unless) or re.search(rf"""\b{library.unless}=["']?\w""", text)
    return SystemdRedirect(asks=True, hands_over=not declines and script.resolve().parent in INIT_D)


def unit_of(script: str) -> str:
    """Return the name of the unit that corresponds to an init script."""
    return f"{script.removesuffix('.sh')}.service"


def _text_with_sourced_files(path: Path, depth: int) -> str:
    text = _COMMENT.sub("", read_text(path)) if path.is_file() else ""
    names = _READS.findall(text) if depth else []
    others = [name for name in names if not any(re.search(each.read_as, name) for each in LIBRARIES)]
    return "\n".join([text, *(_text_with_sourced_files(Path(name), depth - 1) for name in others)])
