"""Analyses the aliases and dependencies in systemd unit files. See systemd.unit(5)."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property
from pathlib import Path

from lrmd.classes.agent_class import entries, read_text
from lrmd.classes.systemd import SystemdClass, unit_name
from lrmd.systemd.resource_units import is_needed_by_machine
from lrmd.systemd.unit_states import NO_OP_PROGRAMS

_LINKS = (".wants", ".requires", ".upholds")
"""The suffixes of the directories that contain symlinks to enabled units."""
_PULLS = ("Wants", "Requires", "BindsTo", "Upholds", "Sockets")
_FROM_BOOT = ("OnBootSec", "OnStartupSec")
_TIMES = (*_FROM_BOOT, "OnActiveSec", "OnUnitActiveSec", "OnUnitInactiveSec", "OnCalendar")
"""The settings of a timer. An empty value for one of them resets them all."""


class UnitDependencies:
    """A cached view of this node's systemd units and their dependencies."""

    def __init__(self, units: SystemdClass) -> None:
        self._units = units
        self._settings: dict[str, dict[str, list[str]]] = {}

    def canonical_name(self, name: str) -> str:
        """Return a unit's full canonical name, resolving aliases."""
        unit = unit_name(name)
        path = self._units.file(unit)
        if path is None or not path.is_symlink() or (own := path.resolve()).suffix != path.suffix:
            return unit
        return own.name.replace("@.", f"@{Path(unit).stem.partition('@')[2]}.")

    def is_install_alias(self, name: str) -> bool:
        """Return whether the name is an alias that exists only while its unit is enabled."""
        return unit_name(name) in self._setting_values(self.canonical_name(name), "Alias")

    def pulls(self, name: str) -> list[str]:
        """Return the units that this unit pulls in when it starts."""
        unit = self.canonical_name(name)
        return sorted({*self._setting_values(unit, *_PULLS), *(other for _, other in self.linked_to(unit))})

    def detached_services(self, name: str) -> list[str]:
        """Return the services that keep running after the umbrella unit `name` is stopped, because they start at boot.

        An umbrella unit runs no program of its own and only pulls in other services. For any other unit, the result is
        empty.
        """
        unit = self.canonical_name(name)
        programs = self._setting_values(unit, "ExecStart")
        if not unit.endswith(".target") and (not programs or any(each not in NO_OP_PROGRAMS for each in programs)):
            return []
        return [
            short_unit_name(each)
            for each in self.pulls(unit)
            if each.endswith(".service") and unit not in self._setting_values(each, "PartOf", "BindsTo")
            if any(is_needed_by_machine(place.stem) for place in self._links.get(each, ()))
        ]

    def boot_triggers(self, name: str) -> list[str]:
        """Return the settings of a timer that count from the boot."""
        return [each for each in _FROM_BOOT if self._setting_values(self.canonical_name(name), each)]

    def ordered_before(self, unit: str) -> list[str]:
        """Return the units that list this unit in `Before=`."""
        return [other for other in self._files if unit in self._setting_values(other, "Before")]

    def linked_to(self, unit: str) -> list[tuple[str, str]]:
        """Return (link type, unit) for each unit that is linked into this unit's `.wants` or similar directory."""
        places = ((place, other) for other, places in self._links.items() for place in places)
        return [(place.suffix.removeprefix("."), other) for place, other in places if place.stem == unit]

    def drop_ins(self, unit: str) -> list[Path]:
        """Return a unit's drop-in files, in the order in which systemd applies them."""
        found = {
            path.name: path
            for directory in reversed(self._units.directories)
            if f"{unit}.d" in self._listed[directory]
            for path in entries(directory / f"{unit}.d")
            if path.suffix == ".conf"
        }
        return [found[name] for name in sorted(found)]

    def _setting_values(self, unit: str, *settings: str) -> list[str]:
        """Return the values of the given settings from a unit's file and drop-ins, split into words."""
        if unit not in self._settings:
            self._settings[unit] = self._read(unit)
        return [word for setting in settings for word in self._settings[unit].get(setting, ())]

    def _read(self, unit: str) -> dict[str, list[str]]:
        own = self._units.file(unit)
        found: dict[str, list[str]] = {}
        for path in (*([own] if own else []), *self.drop_ins(unit)):
            for key, value in settings_in(path):
                if key in _TIMES and not value:
                    found |= {each: [] for each in _TIMES}
                found[key] = [*found.get(key, ()), *value.split()] if value else []
        return found

    @cached_property
    def _listed(self) -> dict[Path, set[str]]:
        return {directory: {each.name for each in entries(directory)} for directory in self._units.directories}

    @cached_property
    def _files(self) -> list[str]:
        """All units that have a file, or are enabled as instances of a template."""
        names = {name for names in self._listed.values() for name in names if unit_name(name) == name}
        return sorted(name for name in {*names, *self._links} if "@." not in name)

    @cached_property
    def _links(self) -> dict[str, list[Path]]:
        """The directories that contain a symlink to each unit, keyed by canonical unit name."""
        found: dict[str, list[Path]] = {}
        for place in self._places():
            for link in entries(place):
                if link.is_symlink():
                    found.setdefault(self.canonical_name(link.name), []).append(place)
        return found

    def _places(self) -> Iterator[Path]:
        for directory, names in self._listed.items():
            yield from (directory / name for name in sorted(names) if name.endswith(_LINKS))


def settings_in(path: Path) -> Iterator[tuple[str, str]]:
    """Yield the (name, value) pairs in a unit file, ignoring section headers."""
    lines = (line for line in read_text(path).splitlines() if not line.lstrip().startswith(("#", ";")))
    for line in "\n".join(lines).replace("\\\n", " ").splitlines():
        key, equals, value = line.partition("=")
        if equals:
            yield key.strip(), value.strip()


def short_unit_name(unit: str) -> str:
    """Return a unit name without the `.service` suffix."""
    return unit.removesuffix(".service")
