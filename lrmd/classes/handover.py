"""Whether an init script hands its service to systemd, in place of doing what it says.

The libraries that such scripts read do that, before the script has looked at its action. What they pass on is no word
on the service: a unit may be active with nothing left of it, and for a masked one Debian's ends with success.

Sources: Debian's /lib/lsb/init-functions.d/40-systemd, Red Hat's /etc/rc.d/init.d/functions, SUSE's /etc/rc.status.
"""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from lrmd.classes.agent_class import read_text

INIT_D = (Path("/etc/init.d"), Path("/etc/rc.d/init.d"))
"""Only scripts that lie here are handed over, by whatever link they are called."""


class InitFunctions(NamedTuple):
    """Shell functions that hand a script's service over."""

    read_as: str
    """A pattern for its names in scripts."""
    file: Path
    """What does it, on a machine where it is done."""
    unless: str
    """The variable that keeps it from doing so."""


LIBRARIES = (
    InitFunctions(
        r"/lsb/init-functions\b|/init-d-script\b",
        Path("/lib/lsb/init-functions.d/40-systemd"),
        "SYSTEMCTL_SKIP_REDIRECT",
    ),
    InitFunctions(r"/init\.d/functions\b", Path("/etc/rc.d/init.d/functions"), "SYSTEMCTL_SKIP_REDIRECT"),
    InitFunctions(r"/etc/rc\.status\b", Path("/etc/rc.status"), "SYSTEMD_NO_WRAP"),
)
BY_ITSELF = {each.unless: "1" for each in LIBRARIES}
"""The environment in which a script does what it says."""
DESPITE_MASK = {**BY_ITSELF, "SYSTEMD_OFFLINE": "1"}
"""The same where its unit is masked: systemctl does not tell it so."""

_COMMENT = re.compile(r"^\s*#(?!!).*$", re.MULTILINE)
_READS = re.compile(r"""(?:^|[\s;&|])(?:\.|source)\s+["']?(/[\w./+-]+)""")
_DEPTH = 2
"""How far files are followed that a script reads."""


class Handover(NamedTuple):
    """What a script has to do with systemd."""

    asks: bool
    """It reads one of the libraries, and so does nothing where its unit is masked."""
    hands_over: bool


def handover(script: Path, environment: Mapping[str, str]) -> Handover:
    """Tell it from the script's text, for a machine that systemd runs. Nothing is run."""
    text = _with_what_it_reads(script, _DEPTH)
    library = next((each for each in LIBRARIES if re.search(each.read_as, text) and each.file.exists()), None)
    if library is None:
        return Handover(asks=False, hands_over=False)
    declines = environment.get(library.unless) or re.search(rf"""\b{library.unless}=["']?\w""", text)
    return Handover(asks=True, hands_over=not declines and script.resolve().parent in INIT_D)


def unit_of(script: str) -> str:
    """The unit that goes with a script of this name."""
    return f"{script.removesuffix('.sh')}.service"


def _with_what_it_reads(path: Path, depth: int) -> str:
    text = _COMMENT.sub("", read_text(path)) if path.is_file() else ""
    names = _READS.findall(text) if depth else []
    others = [name for name in names if not any(re.search(each.read_as, name) for each in LIBRARIES)]
    return "\n".join([text, *(_with_what_it_reads(Path(name), depth - 1) for name in others)])
