"""Additional checks for `crm_verify`: unclean nodes that cannot be fenced, and schema upgrade failures."""

from __future__ import annotations

import time

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.tree.xml import Element
from cib.upgrade.upgrade_steps import NEWEST, upgrade
from cib.values.validation_reports import Report
lazy from pengine.scheduler import schedule
lazy from pengine.unpack import unpack

FAILING_WARNINGS = frozenset(
    {
        "constraint.role", "constraint.void", "meta.value", "node.duplicate", "node.unclean", "option.deprecated",
        "requires.fencing", "schema.none", "upgrade",
    }
)  # fmt: skip
"""The warnings that make `crm_verify` fail: the same as in Pacemaker, plus ignored constraints."""


def further_reports(root: Element, found: list[Report]) -> list[Report]:
    """Return the `crm_verify` warnings about schema upgrades and unclean nodes.

    `found` holds the problems that `verify_cib` has already reported, which determine the checks to run.
    """
    if any(report.code.startswith("schema.") for report in found):
        return []
    reports = _not_upgradable(root)
    if any(report.code == "fencing.none" for report in found):
        reports += _unclean_nodes(root)
    return reports


def _not_upgradable(root: Element) -> list[Report]:
    result = upgrade(root)
    if not result.version or not result.failures:
        return []
    why = result.failures[0].sentence()
    text = f"the CIB cannot be upgraded beyond {result.version}, but later versions of Pacemaker need {NEWEST}: {why}"
    return [Report("upgrade", "warning", text, "cib", attribute="validate-with")]


def _unclean_nodes(root: Element) -> list[Report]:
    """Run the scheduler and return a warning for each node that must be fenced before recovery."""
    if root.find("status") is None:
        return []
    cluster = schedule(unpack(Document(root), as_run=is_of_pacekeeper(root)), int(time.time())).cluster
    text = (
        "the node is unclean, but no device can fence it, so its resources cannot be recovered. Configure a "
        "fence device: run 'crm cluster fence-setup'"
    )
    return [Report("node.unclean", "warning", text, "node", node.name) for node in cluster.nodes if node.unclean]
