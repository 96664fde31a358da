"""Report if systemd would block a resource's service, hide its failure or run its job too often."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator

from cib.tree.xml import Element
from cib.values.validation_reports import Report
from lrmd.classes.lsb import LsbClass
from lrmd.classes.systemd_redirect import unit_of
from lrmd.exit_code_mapping import SCRIPTS
from lrmd.systemd.resource_units import UNIT_CLASSES
from manage.resources.agents.agent_process import INHERITED
from manage.resources.agents.metadata import units
from manage.resources.agents.systemd_dependencies import UnitDependencies, short_unit_name


def is_unit_active(unit: str) -> bool:
    """Return whether a unit runs on this node, without a query to systemd."""
    return os.path.lexists(f"/run/systemd/units/invocation:{unit}")


def check_units(cib: Element) -> list[Report]:
    """Return the systemd warnings for all primitives that do not use a template."""
    check = UnitsCheck(cib)
    agents = ((each.get("id", ""), each.get("class", ""), each.get("type", "")) for each in cib.iter("primitive"))
    return [report for agent in agents for report in check.warnings_for(*agent)]


class UnitsCheck:
    """Checks the primitives of one configuration against this node's unit files, which it reads only once."""

    def __init__(self, cib: Element) -> None:
        self._units = units()
        self._dependencies = UnitDependencies(self._units)

    def warnings_for(self, identifier: str, standard: str, kind: str) -> list[Report]:
        """Return the systemd warnings for a primitive that uses the given agent."""
        if standard in SCRIPTS and self._units.is_masked(unit_of(kind)):
            found = self._check_masked(kind)
        elif standard in UNIT_CLASSES:
            found = self._check_unit(kind if standard in ("systemd", "service") else short_unit_name(unit_of(kind)))
        else:
            return []
        return [Report(code, "warning", text, "primitive", identifier) for code, text in found]

    def check_timer(self, identifier: str, standard: str, kind: str, *, is_new: bool) -> list[Report]:
        """Reject a new resource whose timer counts from the boot. An existing resource gets a warning."""
        if standard not in ("systemd", "service") or not (settings := self._dependencies.boot_triggers(kind)):
            return []
        text = (
            f"{kind} has {settings[0]}=, so its job would run again at every start and failover of the resource. "
            f"Use OnCalendar= instead: on every node, run 'systemctl edit --full {shlex.quote(kind)}'"
        )
        return [Report("agent.boot-timer", "error" if is_new else "warning", text, "primitive", identifier)]

    def _check_masked(self, script: str) -> Iterator[tuple[str, str]]:
        unit = short_unit_name(unit_of(script))
        if not LsbClass({}, INHERITED).redirects_to_systemd(script):
            return
        if self._units.is_masked_by_package(unit):
            yield (
                "agent.nothing",
                (f"the init script {script} does nothing under systemd, because its package has masked the unit"),
            )
        else:
            yield (
                "agent.masked",
                (
                    f"the unit {unit} is masked and cannot start on this node. Unmask it: run "
                    f"'systemctl unmask {shlex.quote(unit)}'"
                ),
            )

    def _check_unit(self, name: str) -> Iterator[tuple[str, str]]:
        dependencies = self._dependencies
        if dependencies.is_install_alias(name):
            own = short_unit_name(dependencies.canonical_name(name))
            yield (
                "agent.alias",
                (f"{name} is an alias that exists only while {own} is enabled. Use the agent systemd:{own} instead"),
            )
        if others := dependencies.detached_services(name):
            text = (
                f"{name} does not stop or monitor the units that also start at boot: {', '.join(others)}. To include "
                f"them in the resource, run 'systemctl disable {shlex.join(others)}' on every node"
            )
            yield "agent.nothing", text
