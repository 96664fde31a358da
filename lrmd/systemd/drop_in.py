"""Manages the systemd drop-in file that puts a unit under cluster control.

The drop-in disables automatic restarts. It also orders the unit before heartbeat.service, so that at shutdown the
cluster stops the unit before systemd does. It has the same file name as Pacemaker's, so that the two never conflict.

While heartbeat.service is stopping, that ordering would also block the cluster's own stop of the unit, causing a
deadlock. A stop therefore removes the drop-in first and makes systemd reload.
"""

import contextlib
import math
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from ipc.files.background_writer import DISK_ERRORS
from ipc.files.descriptors import exclusive_lock
from ipc.files.node_directories import NodeDirectories
from ipc.files.optional_files import text_or_empty
from lrmd.systemd.unit_states import UnitRun

BEFORE = (
    "pacekeeper-remoted.service"
    if os.path.exists(NodeDirectories.from_environment().machine_certificate)
    else "heartbeat.service"
)
"""The unit that runs the cluster software on this node. Remote nodes use another in place of heartbeat.service."""
UNITS = Path("/run/systemd/system")
NAME = "50-pacemaker.conf"
PAST_THE_CLUSTER = "PACEKEEPER_PAST_THE_CLUSTER"
"""An environment variable for operations run outside the cluster.

Their monitors write no drop-in, as nothing would remove it.
"""

_NOTE = "run-by-the-cluster"
"""The file next to the drop-in that lists the started units. systemd ignores it, as it does not end in .conf."""
_RUNS = "latest-runs"
_FAILED_CHECK = "failed-check"
_TEXT = "[Unit]\nDescription=Run by the cluster: {}\nBefore={}\n"
_BY_UNIT_TYPE = {".service": "\n[Service]\nRestart=no\n", ".timer": "\n[Timer]\nPersistent=false\n"}
"""systemd records a timer's last run on each node, so a persistent timer would repeat the runs of the other nodes."""


def provide(unit: str, before: str = BEFORE) -> None:
    """Write a unit's drop-in unless it is up to date. Raise `OSError` on failure."""
    _write(path_of(unit), _order(unit, before) + _BY_UNIT_TYPE.get(Path(unit).suffix, ""))


def is_ours(unit: str) -> bool:
    """Return whether a unit has a drop-in that Pacekeeper wrote, rather than Pacemaker."""
    return text_or_empty(path_of(unit)).startswith(_order(unit))


def provide_for_found(unit: str) -> None:
    """Write the cluster's drop-in for a systemd unit that was started outside the cluster.

    The drop-in sets the unit's shutdown order. It does not disable `Restart=`, because the cluster may only be
    monitoring the unit. If a drop-in left by Pacemaker has already disabled it, it stays disabled. Raise `OSError` on
    failure.
    """
    if is_there(unit):
        provide(unit)
    else:
        _write(path_of(unit), _order(unit))


def remove(unit: str) -> None:
    """Remove a unit's drop-in if it exists. Raise `OSError` on failure."""
    _remove(path_of(unit))


def record_units(name: str, units: Sequence[str]) -> None:
    """Record which systemd units were started when the cluster started `name`, which is an alias or a unit that groups
    other units.

    The record lets the cluster stop them later, even if the alias has since been removed or the grouping unit masked.
    An empty list deletes all records of the resource.
    """
    path = path_of(name).with_name(_NOTE)
    if units and list(units) != [name]:
        _write(path, "".join(f"{unit}\n" for unit in units))
    else:
        for each in (_NOTE,) if units else (_NOTE, _RUNS, _FAILED_CHECK):
            _remove(path.with_name(each))


def recorded_units(name: str) -> list[str]:
    """Return the systemd units that were recorded as started through the alias or grouping unit `name`."""
    return text_or_empty(path_of(name).with_name(_NOTE)).split()


def record_runs(name: str, runs: Mapping[str, UnitRun]) -> None:
    """Record the latest runs of a healthy resource's units, with which later monitors compare."""
    lines = (f"{unit} {run.restarts} {run.started_us}\n" for unit, run in runs.items())
    _write(path_of(name).with_name(_RUNS), "".join(lines))


def recorded_runs(name: str) -> tuple[dict[str, UnitRun], float]:
    """Return the recorded runs of a resource's units, and the Unix time at which they were recorded."""
    path = path_of(name).with_name(_RUNS)
    if not os.access(path, os.W_OK):
        return {}, 0  # On a read-only /run, the record would outlast the recovery and fail every later monitor.
    lines = map(str.split, text_or_empty(path).splitlines())
    runs = {unit: UnitRun(int(restarts), int(started_us)) for unit, restarts, started_us in lines}
    return runs, path.stat().st_mtime if runs else 0


def record_check(name: str, timeout_s: int, *, has_passed: bool) -> None:
    """Record the result of a resource's latest service check, for its stop."""
    path = path_of(name).with_name(_FAILED_CHECK)
    if not has_passed:
        _write(path, str(timeout_s))
    elif os.path.exists(path):
        _remove(path)


def failed_check_timeout(name: str) -> float:
    """Return the timeout of a resource's service check if the latest check has failed, and otherwise infinity."""
    return float(text_or_empty(path_of(name).with_name(_FAILED_CHECK)) or math.inf)


def units() -> list[str]:
    """Return the names of all units that have a cluster drop-in or a record of started units."""
    return sorted({path.parent.stem for name in (NAME, _NOTE) for path in UNITS.glob(f"*.d/{name}")})


def is_there(unit: str) -> bool:
    """Return whether a systemd unit has the cluster's drop-in.

    The drop-in exists from when the cluster starts the unit, or finds it running, until the cluster stops it.
    """
    return os.path.exists(path_of(unit))  # Unlike Path.exists, this accepts overlong names.


def reload_lock() -> contextlib.AbstractContextManager[None]:
    """Hold a lock that serialises `systemctl daemon-reload` between resource operations.

    An operation that had to wait may then find that the reload is no longer needed.
    """
    return exclusive_lock(UNITS)


def path_of(unit: str) -> Path:
    """Return the path of a unit's cluster drop-in, whether or not it exists."""
    return UNITS / f"{unit}.d" / NAME


def _order(unit: str, before: str = BEFORE) -> str:
    return _TEXT.format(unit.replace("%", "%%"), before)


@contextlib.contextmanager
def _unless_disk_is_bad() -> Iterator[None]:
    """Ignore a full or read-only /run, which must not fail a start or stop. A later monitor writes the drop-in."""
    try:
        yield
    except OSError as error:
        if error.errno not in DISK_ERRORS:
            raise


@_unless_disk_is_bad()
def _write(path: Path, text: str) -> None:
    if text_or_empty(path) == text:
        return
    path.parent.mkdir(mode=0o755, exist_ok=True)
    new = path.with_suffix(".new")
    new.write_text(text, encoding="utf-8")
    new.chmod(0o644)
    new.replace(path)


@_unless_disk_is_bad()
def _remove(path: Path) -> None:
    path.unlink(missing_ok=True)
    with contextlib.suppress(OSError):  # The directory is missing or not empty.
        path.parent.rmdir()
