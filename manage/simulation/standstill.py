"""Why resources that should run do not, in the words of an explanation, and which of them only wait for another one."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from manage.ground.remedy import Remedy
from manage.simulation.explanation import because, node_by_node, ways_out
from pengine.explain.resource import NothingToExplain, explain
from pengine.explain.values import FAILURE_KINDS, PartView
from pengine.run.working import Cluster, Resource

_OF_ANOTHER = frozenset({"blocked-by", "no-node", "no-partner", "with-nowhere", "with-nowhere-role"})
"""Kinds of reasons whose subject is the resource that is waited for."""


PLANNED = "planned"
"""Kind: nothing is in the way, the cluster has only not come to it yet."""


class Standstill(Struct, frozen=True):
    """Why one resource does not run."""

    text: str
    remedy: Remedy | None
    """None: nothing, or several things."""
    kind: str
    """Of the reason at the bottom (`pengine.explain.values.Reason`), or PLANNED."""
    behind: str = ""
    """Another one of those that were asked about: what keeps that one from running keeps this one, too."""


def standstills(cluster: Cluster, names: Iterable[str]) -> dict[str, Standstill]:
    """Explain each of the resources; the cluster has been decided about, and its graph was built."""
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
            found[name] = Standstill(f"it is to be started on {part.target}", None, PLANNED)
            continue
        ways = ways_out(part)
        kind = (part.failure or part.causes[-1]).kind if part.causes else ""
        causes = part.causes
        if causes and causes[0].kind == "no-usable-node":  # a failure is more relevant than an intended ban
            text = node_by_node(sorted(causes[1:], key=lambda each: each.kind not in FAILURE_KINDS), part.id)
        else:
            text = ""
        behind = _behind(name, part, views, parts_of)
        found[name] = Standstill(text or because(part), ways[0] if len(ways) == 1 else None, kind, behind)
    return found


def _ids(resource: Resource) -> list[str]:
    return [resource.id, *(name for child in resource.children for name in _ids(child))]


def _behind(name: str, part: PartView, asked: Iterable[str], parts_of: dict[str, list[str]]) -> str:
    for reason in reversed(part.causes):
        if reason.kind not in _OF_ANOTHER:
            continue
        for other in parts_of.get(reason.subject, [reason.subject]):
            if other != name and other in asked:
                return other
    return ""
