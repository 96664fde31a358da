"""The drop-in that leaves a unit to the cluster while the cluster runs it.

systemd does not restart it, and at a shutdown stops it after heartbeat.service, which has stopped it before. The file
has the name that Pacemaker's has, so that never two of them say different things of one unit.

That order holds for every stop of the unit while heartbeat.service is being stopped, and so for the cluster's own: it
would wait for heartbeat, which waits for it. So the file goes first, and then systemd has to have noticed.
"""

import contextlib
import fcntl
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from ipc.directories import NodeDirectories

BEFORE = (
    "pacekeeper-remoted.service"
    if os.path.exists(NodeDirectories.from_environment().machine_certificate)
    else "heartbeat.service"
)
"""The unit that runs this node; what is said here of heartbeat.service holds for that of a remote machine."""
UNITS = Path("/run/systemd/system")
NAME = "50-pacemaker.conf"
PAST_THE_CLUSTER = "PACEKEEPER_PAST_THE_CLUSTER"
"""In the environment of an operation that the cluster knows nothing of: nobody would remove what its monitor wrote."""

_NOTE = "run-by-the-cluster"
"""Beside the drop-in; systemd reads only what ends in .conf."""
_TEXT = "[Unit]\nDescription=Run by the cluster: {}\nBefore={}\n"
_OF_SERVICES = "\n[Service]\nRestart=no\n"


def provide(unit: str, before: str = BEFORE) -> None:
    """Write it, unless it is there. Raises OSError."""
    _write(path_of(unit), _order(unit, before) + (_OF_SERVICES if unit.endswith(".service") else ""))


def is_ours(unit: str) -> bool:
    """Whether it is there, and not Pacemaker's."""
    return _read(path_of(unit)).startswith(_order(unit))


def provide_for_found(unit: str) -> None:
    """Write it for a unit that somebody else has started. Raises OSError.

    The cluster may only be watching that one, and so `Restart=` stays as it is: on, unless Pacemaker has turned it off.
    """
    if is_there(unit):
        provide(unit)
    else:
        _write(path_of(unit), _order(unit))


def remove(unit: str) -> None:
    """Remove it, if it is there. Raises OSError."""
    _remove(path_of(unit))


def note(name: str, units: Sequence[str]) -> None:
    """Keep which units run under a name, if that is not just the one of this name; none: forget it. Raises OSError.

    An alias goes with `systemctl disable`, and a masked unit has no parts, while what was started runs on.
    """
    path = path_of(name).with_name(_NOTE)
    if units and list(units) != [name]:
        _write(path, "".join(f"{unit}\n" for unit in units))
    else:
        _remove(path)


def noted(name: str) -> list[str]:
    """What `note` has kept."""
    return _read(path_of(name).with_name(_NOTE)).split()


def units() -> list[str]:
    """The names that have a drop-in or a note."""
    return sorted({path.parent.stem for name in (NAME, _NOTE) for path in UNITS.glob(f"*.d/{name}")})


def is_there(unit: str) -> bool:
    """Whether the cluster has started this unit, or found it running, and not stopped it."""
    return os.path.exists(path_of(unit))  # which takes a name of any length


@contextlib.contextmanager
def one_at_a_time() -> Iterator[None]:
    """Keep the other operations from having systemd read its files now: who comes next finds it done."""
    directory = os.open(UNITS, os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(directory, fcntl.LOCK_EX)
        yield
    finally:
        os.close(directory)


def path_of(unit: str) -> Path:
    """Where it is, or would be."""
    return UNITS / f"{unit}.d" / NAME


def _order(unit: str, before: str = BEFORE) -> str:
    return _TEXT.format(unit.replace("%", "%%"), before)


def _read(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def _write(path: Path, text: str) -> None:
    if _read(path) == text:
        return
    path.parent.mkdir(mode=0o755, exist_ok=True)
    new = path.with_suffix(".new")
    new.write_text(text, encoding="utf-8")
    new.chmod(0o644)
    new.replace(path)


def _remove(path: Path) -> None:
    path.unlink(missing_ok=True)
    with contextlib.suppress(OSError):  # not there, or something else is in it
        path.parent.rmdir()
