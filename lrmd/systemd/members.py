"""Determines the units of which a resource consists: its own unit, the units that it triggers, and its parts.

A part names the unit in `PartOf=` or `BindsTo=`. An umbrella unit runs nothing itself, so the units that it starts are
its parts too. So are the administrator's own units that any other unit starts, such as its workers.
See docs/design/executor.md.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from ipc.files.optional_files import text_or_empty
from ipc.system.start_guard_files import guard_path
from lrmd.systemd import drop_in
from lrmd.systemd.dbus_client import Systemd
from lrmd.systemd.resource_units import is_needed_by_machine
from lrmd.systemd.start_permits import permit_paths

_PULLS = ("Wants", "Requires", "BindsTo", "Upholds")
_HOLDERS = ("WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy")
_RUN_PROGRAMS = (".service", ".socket", ".timer", ".path", ".target")
"""An umbrella unit also requires its slice and the mounts below its files, which are not its own."""


@dataclass(slots=True)
class Members:
    """The units of a resource."""

    units: list[str] = field(default_factory=list)
    """The resource's own unit, followed by the others."""
    needed: list[str] = field(default_factory=list)
    """For an umbrella unit, the units that must be running."""
    servers: list[str] = field(default_factory=list)
    """The services that a socket starts on demand. They may be inactive, but must not have failed."""
    templates: list[str] = field(default_factory=list)
    """The name prefixes, such as `echo@`, of the instances that sockets start for their connections."""


def members_of(systemd: Systemd, unit: str, recorded: Sequence[str] = ()) -> Members:
    """Return the units of the resource that runs `unit`. `recorded` lists the needed units at the resource's start."""
    shared: set[str] = set()
    while True:
        search = _Search(systemd, recorded, shared)
        search.visit(unit, is_needed=True)
        found = search.members
        held = {each for each in search.shareable if _is_used_by_others(systemd, each, found.units)}
        if not held:
            break
        shared |= held
    # The unit may have been masked or edited since the start.
    former = [each for each in recorded if each not in (*found.units, *shared) and not _is_resource(each)]
    found.units += former
    if systemd.load_state(systemd.load(unit)) != "loaded":
        found.needed = [each for each in recorded if each in found.units]
    return found


class _Search:
    """One traversal of a unit's dependencies, which skips the units in `shared`."""

    def __init__(self, systemd: Systemd, recorded: Collection[str], shared: Collection[str]) -> None:
        self._systemd, self._recorded, self._shared = systemd, recorded, shared
        self.members = Members()
        self.shareable: list[str] = []
        """The members whose unit files do not tie them to this resource alone."""

    def visit(self, unit: str, *, is_needed: bool) -> None:
        systemd, members = self._systemd, self.members
        members.units.append(unit)
        if is_needed_by_machine(unit):
            return  # Much of the operating system depends on such a unit.
        path = systemd.load(unit)
        is_umbrella = systemd.is_umbrella(path, unit)
        if is_needed and not is_umbrella and unit != members.units[0] and not systemd.ends_by_itself(path, unit):
            members.needed.append(unit)
        for other, is_pulled, is_exclusive in list(self._related(unit, path, is_umbrella=is_umbrella)):
            if other not in members.units and self._may_own(other):
                self.shareable += [] if is_exclusive else [other]
                self.visit(other, is_needed=is_needed and is_umbrella and is_pulled)

    def _related(self, unit: str, path: str, *, is_umbrella: bool) -> Iterator[tuple[str, bool, bool]]:
        """Yield each related unit, whether it starts with `unit`, and whether it exists only for `unit`."""
        systemd = self._systemd
        parts = systemd.related(path, "ConsistsOf", "BoundBy")
        pulled = systemd.related(path, *_PULLS)
        for each in parts:
            yield each, each in pulled, each in pulled
        for each in pulled:
            if each not in parts and each.endswith(_RUN_PROGRAMS) and not is_needed_by_machine(each):
                other = systemd.load(each)
                # A packaged dependency, such as a container engine, may serve others without systemd knowing it.
                if (is_umbrella or systemd.is_local(other)) and not systemd.is_infrastructure(other):
                    yield each, True, False
        if systemd.accepts_connections(path, unit):
            self.members.templates.append(f"{Path(unit).stem.partition('@')[0]}@")
            return
        for each in systemd.related(path, "Triggers"):
            self.members.servers += [each] if unit.endswith(".socket") else []
            yield each, False, Path(each).stem == Path(unit).stem

    def _may_own(self, unit: str) -> bool:
        if unit in self._shared or is_needed_by_machine(unit) or unit.endswith((".device", ".slice")):
            return False
        is_run_by_other = drop_in.is_there(unit) and unit not in self._recorded
        return not is_run_by_other and not _is_resource(unit)


def _is_resource(unit: str) -> bool:
    """Return whether the configuration has a resource for this very unit, as its start guard shows on every node."""
    return f"|{permit_paths(unit)[0]}\n" in text_or_empty(guard_path(unit))


def _is_used_by_others(systemd: Systemd, unit: str, members: Collection[str]) -> bool:
    """Return whether a unit starts at boot, or is used by an active unit outside the resource."""
    path = systemd.load(unit)
    if systemd.load_state(path) != "loaded":
        return False  # A masked unit has lost its `PartOf=`, but must still fail the start of its umbrella unit.
    for holder in systemd.related(path, *_HOLDERS):
        if holder not in members:
            # The boot targets are inactive during a boot and a shutdown, when the cluster also runs operations.
            if is_needed_by_machine(holder):
                return True
            state = systemd.state(systemd.load(holder), holder)
            if state.is_running or state.active == "activating":
                return True
    return False
