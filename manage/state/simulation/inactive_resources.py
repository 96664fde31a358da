"""Explain why resources are not running, and identify those that only wait for another resource."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from manage.common.suggested_fix import Remedy
from manage.state.simulation.placement_explanation import describe_causes, describe_reasons, remedies_for
from pengine.explain.explanation_types import DEPENDENCY_REASONS, FirstCause, PartView
from pengine.explain.first_cause import CauseTracer
from pengine.explain.resource_placement import NothingToExplain
from pengine.working_set.cluster_model import Cluster, Resource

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
    first_cause: FirstCause | None = None
    """The origin of the outage, if the resource only depends on another one."""


def explain_inactive(cluster: Cluster, names: Iterable[str]) -> dict[str, InactiveReason]:
    """Return why each named resource is not running. Run the scheduler on `cluster` before calling this function."""
    tracer = CauseTracer(cluster)
    views: dict[str, PartView] = {}
    for name in names:
        try:
            explanation = tracer.explain(name)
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
        found[name] = InactiveReason(
            describe_causes(part) if part.first_cause else describe_reasons(part.causes, part.id),
            ways[0] if len(ways) == 1 else None,
            (part.failure or part.causes[-1]).kind if part.causes else "",
            _blocking_resource(name, part, views, parts_of),
            part.retry.text if part.retry else "",
            part.first_cause,
        )
    return found


def _ids(resource: Resource) -> list[str]:
    return [resource.id, *(name for child in resource.children for name in _ids(child))]


def _blocking_resource(name: str, part: PartView, asked: Iterable[str], parts_of: dict[str, list[str]]) -> str:
    if (first := part.first_cause) is None:
        needed = [each.subject for each in reversed(part.causes) if each.kind in DEPENDENCY_REASONS]
    else:
        needed = [first.resource] if first.state == "stopped" else []
    others = (other for each in needed for other in parts_of.get(each, [each]))
    return next((other for other in others if other != name and other in asked), "")
