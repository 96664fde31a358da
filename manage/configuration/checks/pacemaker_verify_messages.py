"""Format reports with the wording of Pacemaker's `crm_verify`, which programs match in its XML output."""

from __future__ import annotations

from collections.abc import Iterable

from cib.values.validation_reports import Report

_NO_FENCING = (
    "Resource start-up disabled since no fencing resources have been defined. Either configure some or disable fencing "
    "with the fencing-enabled option. NOTE: Clusters with shared data need fencing to ensure data integrity."
)
_NOT_USED = frozenset({"clone.promotable", "template.kind"})
"""The report codes for which the whole resource is ignored."""


def classic_lines(reports: Iterable[Report]) -> list[str]:
    """Format configuration errors and warnings as `crm_verify` output, using Pacemaker's wording where possible."""
    lines: list[str] = []
    for report in reports:
        lines.append(f"{report.severity}: {_sentence(report)}")
        if report.code in _NOT_USED:
            lines.append(f"error: Ignoring <{report.element}> resource '{report.id}' because configuration is invalid")
    return lines


def _sentence(report: Report) -> str:
    match report.code:
        case "fencing.none":
            return _NO_FENCING
        case "node.unclean":
            return f"Node {report.id} is unclean but cannot be fenced"
        case "clone.promotable":
            return (
                f"Resource {report.resources[0]}:0 is of type {report.value} "
                "and therefore cannot be used as a promotable clone resource"
            )
        case _:
            return report.sentence()
