"""Merges equal health findings for display. Pure.

JSON, metrics and alerts keep one finding per node or resource, because programs select findings by these fields.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable

from msgspec.structs import replace

from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import Finding
from manage.state.status.stopped_resources import listed

BY_NODE = {
    "fencing.agent-unusable": "{nodes} cannot fence with {resources}",
    "fencing.not-run": "{nodes} did not report their last fencing test",
    "fencing.sbd-not-run": "SBD on {nodes} could not be checked",
    "fencing.unreachable": "no device can fence {nodes}",
    "fencing.watchdog-unarmed": "watchdog fencing does not work for {nodes}",
    "fencing.watchdog-unknown": "{nodes} did not report their watchdogs",
    "machines.corosync-alone": "Corosync is running without Pacekeeper on {nodes}",
    "machines.corosync-unreadable": "Corosync's files on {nodes} cannot be used",
    "machines.disk": "{nodes} cannot save configuration changes to disk",
    "machines.file-problem": "a configuration file on {nodes} has a problem",
    "machines.no-answer": "{nodes} did not report their state",
    "machines.reload-pending": "ha.cf or authkeys on {nodes} has an unapplied change",
    "machines.restart-pending": "a change on {nodes} needs a restart",
}
"""The summary of findings that differ only in their node."""
BY_RESOURCE = {
    "resources.not-running": "{resources} are not running",
    "resources.unmanaged": "{resources} are unmanaged",
}
"""The summary of findings that differ only in their resources."""
_SHARED_REASONS = ("offline", "standby", "shutdown", "pending", "node-maintenance", "location")
"""The reasons for a stopped resource whose description applies to several resources without a change."""


def merge_equal(findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings in their order, with one finding in place of those that have the same code and cause."""
    groups: dict[Hashable, list[Finding]] = {}
    for position, finding in enumerate(findings):
        groups.setdefault(_identity(finding) or position, []).append(finding)
    return [_merged(group) if group[1:] else group[0] for group in groups.values()]


def _identity(finding: Finding) -> tuple[Hashable, ...] | None:
    """Return what findings must have in common to be merged, or None if the finding is never merged."""
    remedy = finding.remedy
    advice = remedy and (remedy.action, remedy.instruction)
    common = (finding.code, finding.level, finding.cause, advice, *finding.facts.items())
    if finding.code in BY_NODE and finding.node:
        return (*common, finding.resources)
    if finding.code == "resources.not-running" and finding.facts["reason"] not in _SHARED_REASONS:
        return None
    return common if finding.code in BY_RESOURCE else None


def _merged(group: list[Finding]) -> Finding:
    first = group[0]
    nodes = list(dict.fromkeys(each.node for each in group))
    resources = list(dict.fromkeys(name for each in group for name in each.resources))
    if first.code in BY_NODE and not nodes[1:]:
        return first
    template = (BY_NODE | BY_RESOURCE)[first.code]
    summary = template.format(nodes=listed(nodes), resources=listed(resources) if resources else "")
    return replace(
        first,
        text=f"{summary}: {first.cause}" if first.cause else summary,
        summary=summary,
        node="",
        resources=tuple(resources),
        remedy=_common_remedy(group),
        checked_at=min(each.checked_at for each in group),
    )


def _common_remedy(group: list[Finding]) -> Remedy | None:
    """Return the remedy for all findings, or else the first finding's remedy with the name of its subject."""
    first = group[0].remedy
    remedies = [each.remedy for each in group if each.remedy is not None]
    if first is None or all(each == first for each in remedies):
        return first
    if all((each.arguments, each.risk) == (first.arguments, first.risk) for each in remedies):
        nodes = ", ".join(dict.fromkeys(each.on for each in remedies))
        return advise(first.instruction, first.action, *first.arguments, on=nodes, risk=first.risk)
    instruction = f"{first.instruction} (shown for {group[0].node or group[0].resources[0]})"
    return advise(instruction, first.action, *first.arguments, on=first.on, risk=first.risk)
