"""Opens a unit's start guard on the node where the cluster runs the unit.

A permit is an empty file on a tmpfs, so it needs no reload of systemd and no free space, and ends at a reboot. It lasts
from the resource's start to its stop, so that a package upgrade can restart the unit.
"""

import contextlib
from collections.abc import Callable
from pathlib import Path

from lrmd.action_types import is_probe
from lrmd.classes.agent_class import is_name
from lrmd.messages import Finished, Operation
from lrmd.systemd import drop_in
from lrmd.systemd.resource_units import units_started_by, units_to_guard

_SPARE = Path("/dev")
"""Holds the permits while /run is read-only."""


def permit_paths(unit: str) -> tuple[Path, Path]:
    """Return the files that permit a unit's start. An administrator creates the first one to override the guard."""
    return drop_in.UNITS / f"{unit}.allow", _SPARE / f"pacekeeper-{unit}.allow"


def before_operation(operation: Operation) -> None:
    """Create the permits for a start, or remove them for a stop."""
    if operation.action == "start":
        _grant(operation)
    elif operation.action == "stop":
        _revoke(operation)


def after_operation(result: Finished) -> None:
    """Make the permits match the result of a probe or start. An administrator may have moved the service by hand."""
    if result.outdated or not (is_probe(result.operation) or result.operation.action == "start"):
        return
    if result.succeeded:
        _grant(result.operation)
    elif result.says_stopped:
        _revoke(result.operation)
        for unit in _units(result.operation):
            with contextlib.suppress(OSError):
                drop_in.remove(unit)  # The guard accepts it as a permit.


def _units(operation: Operation, select: Callable[[str, str], list[str]] = units_started_by) -> list[str]:
    units = [] if operation.container else select(operation.agent.standard, operation.agent.type)
    return [each for each in units if is_name(each) and drop_in.UNITS.is_dir()]


def _grant(operation: Operation) -> None:
    for unit in _units(operation):
        for path in permit_paths(unit):
            with contextlib.suppress(OSError):  # Without any permit, the start fails and reports the assertion.
                path.touch(0o644)
                break


def _revoke(operation: Operation) -> None:
    for path in (path for unit in _units(operation, units_to_guard) for path in permit_paths(unit)):
        with contextlib.suppress(OSError):
            path.unlink()
