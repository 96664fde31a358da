"""Reports the units that lack their start guard, and the units that a first start guard would affect."""

from __future__ import annotations

import time
from collections.abc import Iterator

from cib.document import Document
from crmd.recorded.guard_plan import GuardPlan
from ipc.system.start_guard_files import is_guarded
from manage.common.suggested_fix import advise
from manage.health.failover_readiness.units import read_units
from manage.health.findings.health_finding import RISK, Finding


def about_unguarded_units(document: Document, node: str) -> Iterator[Finding]:
    """Report the enabled units that the node could not guard. In a finding's text, `{}` stands for the node's name."""
    for unit in read_units(_without_guard(document, node)).values():
        if unit.get("UnitFileState") == ["enabled"] and not is_guarded(name := unit["Id"][0]):
            yield Finding.of(
                RISK,
                "surroundings.unit-enabled",
                f"{name} on {{}} starts at boot, outside the cluster's control",
                "the machine itself needs the unit, or /etc/systemd/system is not writable",
                remedy=advise("Clone the resource if every node needs the unit. Otherwise read the node's log"),
            )


def _without_guard(document: Document, node: str) -> list[str]:
    wanted = GuardPlan(document, int(time.time())).for_node(node)
    return [each.name for each in wanted.units if not is_guarded(each.name)]
