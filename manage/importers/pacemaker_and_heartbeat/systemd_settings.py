"""Transfers systemd customisations from the previous cluster manager's units to Pacekeeper's unit.

Administrators add dependencies, environment variables and limits to `pacemaker.service`, and their services rely on
them. Sources: systemd.unit(5), systemd.exec(5).
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from glob import glob
from pathlib import Path

from msgspec import Struct

from cib.document import Document
from heartbeat.environment_file import Assignment, read_assignments
from ipc import exit_codes, node_options
from ipc.files.permissions import make_directory
from ipc.system.linux_distribution import SETTINGS_DIRECTORIES
from lrmd.classes.agent_class import read_text
from lrmd.classes.lsb import LsbClass
from lrmd.classes.systemd import unit_name
from lrmd.systemd import drop_in
from manage.common.atomic_files import write_atomically
from manage.common.error_conversion import file_errors_as_failure
from manage.importers.pacemaker_and_heartbeat.unmigrated_settings import PREFIXES, variable_warning
from manage.resources.agents.metadata import units
from manage.resources.agents.systemd_dependencies import UnitDependencies, settings_in

CARRIED = Path("/etc/systemd/system/heartbeat.service.d/adopted.conf")
ENVIRONMENTS = tuple(Path(directory, "pacemaker") for directory in SETTINGS_DIRECTORIES)
_PACEMAKER = "pacemaker.service"
_OF_PACEMAKER = ("corosync.service", _PACEMAKER)
_HEAD = "# Written by 'crm cluster adopt' from the previous cluster manager's units; '--back' removes it.\n"
_OURS = "# Written by 'pacekeeper"
_OF_INSTALLATION = "pacekeeper.conf"
"""The drop-in that prevents Pacemaker from starting on a Pacekeeper node."""
_DEPENDENCIES = ("After", "Before", "Wants", "Requires", "Requisite", "BindsTo")
_OF_UNIT = re.compile(r"RequiresMountsFor|(Condition|Assert)\w+")
_OF_SERVICE = re.compile(r"Environment|EnvironmentFile|ExecStartPre|Limit[A-Z]+")
_WITHOUT_EFFECT = ("Description", "Documentation")
_OF_MANAGERS = re.compile(r"\b(corosync|pacemaker|heartbeat|sbd|pcsd)", re.IGNORECASE)
_KEEP = "PACEKEEPER_KEEP"
"""Lists the environment variables that are passed to agents. `heartbeat start` drops all others."""


class UnitSettings(Struct, frozen=True):
    """The systemd settings to copy from the previous cluster software to `heartbeat.service`.

    The field `left` holds a warning for each setting that cannot be copied.
    """

    unit: tuple[str, ...] = ()
    service: tuple[str, ...] = ()
    left: tuple[str, ...] = ()
    node_options: tuple[Assignment, ...] = ()
    """The `PCMK_` variables that keep their effect."""

    def lines(self) -> list[str]:
        """Return all systemd settings that are copied from the previous cluster software to `heartbeat.service`."""
        return [*self.unit, *self.service]


def read_pacemaker_settings(cib: Document) -> UnitSettings:
    """Collect the local systemd customisations of Corosync and Pacemaker, so that they can be copied to Pacekeeper's
    unit.

    They are read from drop-ins, other units and environment files.
    """
    starters, resources = UnitDependencies(units()), _units_of(cib)
    unit: list[str] = []
    service: list[str] = []
    left: list[str] = []
    for name in _OF_PACEMAKER:
        if (own := units().file(name)) is not None and own.is_relative_to("/etc"):
            left.append(
                f"the systemd unit file {own} will no longer be used. Add any settings that you still "
                "need with 'systemctl edit heartbeat'"
            )
        for path, key, value in _in_drop_ins(starters, name):
            if key in _DEPENDENCIES:
                unit += _dependencies(key, value.split(), resources)
            elif _OF_UNIT.fullmatch(key) and value:
                unit.append(f"{key}={value}")
            elif _OF_SERVICE.fullmatch(key) and name == _PACEMAKER and value and _is_transferable(key, value):
                service.append(f"{key}={value}")
            elif key not in _WITHOUT_EFFECT and value:
                left.append(
                    f"{path}: {key}= is not migrated. If you still need it, add it with 'systemctl edit heartbeat'"
                )
        unit += _dependencies("After", starters.ordered_before(name), resources)
        for place, linked in starters.linked_to(name):
            unit += _dependencies(place.capitalize(), [linked], resources)
    files = [f"EnvironmentFile=-{path}" for path in ENVIRONMENTS]
    # systemd applies files after Environment=, and the files of Pacemaker's unit before those of its drop-ins.
    lines = sorted([*files, *service], key=lambda line: line.startswith("EnvironmentFile="))
    variables = [each for line in lines for each in _variables(line)]
    left += filter(None, map(variable_warning, variables))
    service[:0] = [line for line in files if any(map(_is_needed, _variables(line)))]
    needed = {each.name: each for each in variables if _is_needed(each)}
    if names := sorted(needed.keys() - node_options.NAMES):
        service.append(f'Environment="{_KEEP}={" ".join(names)}"')
    options = tuple(needed[name] for name in node_options.NAMES if name in needed)
    return UnitSettings(tuple(dict.fromkeys(unit)), tuple(service), tuple(left), options)


def read_heartbeat_settings(cib: Document) -> UnitSettings:
    """Collect the dependencies of classic Heartbeat's systemd unit, so that they can be copied to Pacekeeper's unit.

    Drop-ins need no copying, because both units are called `heartbeat.service`.
    """
    own = units().file(drop_in.BEFORE)
    names = [word for key, value in settings_in(own) if key == "After" for word in value.split()] if own else []
    return UnitSettings(
        tuple(_dependencies("After", [each for each in names if each.endswith(".service")], _units_of(cib)))
    )


def write_drop_in(settings: UnitSettings) -> None:
    """Write the settings to a drop-in, which takes effect at the next daemon-reload. Raises Failure."""
    if not settings.lines():
        remove_drop_in()
        return
    text = "\n".join([f"{_HEAD}[Unit]", *settings.unit, "", "[Service]", *settings.service, ""])
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write", CARRIED):
        make_directory(CARRIED.parent, 0o755)
        write_atomically(CARRIED, text.encode(), 0o644)


def remove_drop_in() -> None:
    """Remove the systemd drop-in that holds the settings copied from the previous cluster software."""
    with suppress(OSError):  # The file is missing, or the directory contains other files.
        CARRIED.unlink()
        CARRIED.parent.rmdir()


def release_resource_units(to_pacemaker: Document | None = None) -> None:
    """Remove the drop-ins that order resources' systemd units relative to Pacekeeper.

    For a rollback to Pacemaker, pass its CIB as `to_pacemaker`. Units that are systemd resources in that CIB are then
    ordered before Pacemaker instead. All other units lose the ordering, because it would keep the new cluster manager
    from stopping them during its own shutdown. Raises Failure.
    """
    theirs = set(_units_of(to_pacemaker, as_units=True)) if to_pacemaker is not None else set()
    with file_errors_as_failure(exit_codes.IO_ERROR, "cannot change"):
        for unit in drop_in.units():
            drop_in.record_units(unit, ())
            if unit in theirs and drop_in.is_there(unit):
                drop_in.provide(unit, before=_PACEMAKER)
            else:
                drop_in.remove(unit)


def _in_drop_ins(starters: UnitDependencies, unit: str) -> Iterator[tuple[Path, str, str]]:
    for path in starters.drop_ins(unit):
        if path.name != _OF_INSTALLATION and not read_text(path).startswith(_OURS):
            yield from ((path, key, value) for key, value in settings_in(path))


def _variables(line: str) -> list[Assignment]:
    """Return the environment variables that a unit file line sets."""
    key, _, value = line.partition("=")
    if key == "EnvironmentFile":
        return [each for file in sorted(glob(value.removeprefix("-"))) for each in read_assignments(Path(file))]
    try:
        words = shlex.split(value) if key == "Environment" else []
    except ValueError:  # A quote is not closed.
        words = value.split()
    pairs = (word.partition("=") for word in words)
    return [Assignment(_PACEMAKER, name, text) for name, equals, text in pairs if equals and name.isidentifier()]


def _is_needed(variable: Assignment) -> bool:
    """Return whether Pacekeeper or a resource agent uses a variable."""
    return not variable.unread and (variable.name in node_options.NAMES or not variable.name.startswith(PREFIXES))


def _is_transferable(key: str, value: str) -> bool:
    """Return whether a systemd setting of the previous cluster software can be copied to Pacekeeper's unit.

    The only setting that is not copied is an ExecStartPre command that uses the old cluster software, because it would
    keep Pacekeeper from starting.
    """
    return key != "ExecStartPre" or not (_OF_MANAGERS.search(value) or re.search(r"\b(pcs|crm\w*)\b", value))


def _dependencies(key: str, names: Iterable[str], resources: Sequence[str]) -> list[str]:
    """Return systemd dependency lines of type `key` for the units in `names`.

    Omit the units of cluster managers and of cluster resources. A dependency on a cluster resource would deadlock the
    node's shutdown.
    """
    wanted = [name for name in names if name not in resources and not _OF_MANAGERS.match(name)]
    return [f"{key}={name}" for name in wanted if not drop_in.is_there(name)]


def _units_of(cib: Document, *, as_units: bool = False) -> list[str]:
    """Return the systemd units that correspond to resources. With `as_units`, omit resources that use init scripts."""
    starters, scripts = UnitDependencies(units()), LsbClass({}, {})
    found = []
    for agent in cib.root.iter("primitive", "template"):
        standard, kind = agent.get("class"), agent.get("type", "")
        is_unit = standard == "systemd" or (standard == "service" and not scripts.has(kind))
        if is_unit or (not as_units and standard in ("service", "lsb", "heartbeat")):
            found += [unit_name(kind), starters.canonical_name(kind)]
    return found
