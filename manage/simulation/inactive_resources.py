"""Explain why resources are not running, and identify those that only wait for another resource."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from manage.common.suggested_fix import Remedy
from manage.simulation.placement_explanation import describe_by_node, describe_causes, remedies_for
from pengine.explain.explanation_types import FAILURE_KINDS, PartView
from pengine.explain.resource_placement import NothingToExplain, explain
from pengine.working_set.cluster_model import Cluster, Resource

DEPENDENCY_REASONS = frozenset({"blocked-by", "no-node", "no-partner", "with-nowhere", "with-nowhere-role"})
"""The reason types whose subject is a resource that the explained resource depends on."""

PLANNED = "planned"
"""The reason type for a resource whose start is scheduled but has not run yet."""


class InactiveReason(Struct, frozen=True):
    """The reason why a resource is not running, with a remedy."""

    text: str
    remedy: Remedy | None
    """None unless exactly one remedy applies."""
    kind: str
    """The type of the root cause (see `pengine.explain.explanation_types.Reason`), or `PLANNED`."""
    behind: str = ""
    """The ID of another queried resource that blocks this one, if any."""
    retry: str = ""
    """When a failed start is retried, or why it is not."""


def explain_inactive(cluster: Cluster, names: Iterable[str]) -> dict[str, InactiveReason]:
    """Return why each named resource is not running. Run the scheduler on `cluster` before calling this function."""
    views: dict[str, PartView] = {}
    for name in names:
        try:
            explanation = explain(cluster, name)
        except NothingToExplain:
            continue
        if explanation.parts:
            views[name] = explanation.decisive_part
    parts_of = {resource.id: _ids(resource) for resource in cluster.resources}
    found = {}
    for name, part in views.items():
        if part.verdict == "starts":
            found[name] = InactiveReason(f"it is scheduled to start on {part.target}", None, PLANNED)
            continue
        ways = remedies_for(part)
        kind = (part.failure or part.causes[-1]).kind if part.causes else ""
        causes = part.causes
        if causes and causes[0].kind == "no-usable-node":  # a failure is more relevant than an intended ban
            text = describe_by_node(sorted(causes[1:], key=lambda each: each.kind not in FAILURE_KINDS), part.id)
        else:
            text = ""
        behind = _blocking_resource(name, part, views, parts_of)
        found[name] = InactiveReason(
            text or describe_causes(part),
            ways[0] if len(ways) == 1 else None,
            kind,
            behind,
            part.retry.text if part.retry else "",
        )
    return found


def _ids(resource: Resource) -> list[str]:
    return [resource.id, *(name for child in resource.children for name in _ids(child))]


def _blocking_resource(name: str, part: PartView, asked: Iterable[str], parts_of: dict[str, list[str]]) -> str:
    for reason in reversed(part.causes):
        if reason.kind not in DEPENDENCY_REASONS:
            continue
        for other in parts_of.get(reason.subject, [reason.subject]):
            if other != name and other in asked:
                return other
    return ""
