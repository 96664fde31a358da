"""One cause, one sentence: what of the configuration's doubts and the cluster's notes a finding says already."""

from __future__ import annotations

import re
from collections.abc import Iterable

from msgspec.structs import replace

from cib.values.reports import Report
from manage.simulation.standstill import PLANNED
from manage.status.idle_resources import Idle, listed
from manage.status.model import ClusterStatus

_IN_VAIN = "The same is tried again and again"
"""So begins what the DC says of a transition that it repeats."""
_IGNORED = re.compile(r"constraint (\S+) is ignored: ")


def with_doubts(status: ClusterStatus, idle: list[Idle], reports: list[Report]) -> tuple[list[Idle], list[Report]]:
    """Resources that do not run with the doubt about the configuration that is why, and the doubts that are left.

    The cluster means to start those that wait for each other: it drops an order that can't be kept, every time anew.
    """
    told: list[Report] = []
    found: list[Idle] = []
    for each in idle:
        names = _names(status, each)
        why = [report for report in reports if _is_why(report, names, each)]
        loop = next((report for report in why if report.code == "constraint.loop"), None)
        if loop is None:
            found.append(each)
        elif loop not in told:
            others = [name for other in idle if _is_why(loop, _names(status, other), other) for name in other.names]
            text = f"{listed(others)} {'run' if len(others) > 1 else 'runs'} nowhere: {loop.text}"
            found.append(replace(each, names=tuple(others), text=text, remedy=None))
        told += why
    return found, [report for report in reports if report not in told]


def _is_why(report: Report, names: frozenset[str], idle: Idle) -> bool:
    if report.code == "constraint.nowhere":
        return report.id in names
    return (
        report.code == "constraint.loop"
        and idle.kind == PLANNED
        and bool(names & set(re.findall(r"[^\s,]+", report.text)))
    )


def _names(status: ClusterStatus, idle: Idle) -> frozenset[str]:
    """Of the resources, and of those that they are part of."""
    tops = {top.id for top in status.resources if any(each.id in idle.names for each in top.primitives())}
    return frozenset(idle.names) | tops


def is_told(sentence: str, status: ClusterStatus, idle: list[Idle], texts: Iterable[str], failing: set[str]) -> bool:
    """Whether a note of the cluster says again what a finding says with its cause.

    `texts` are those of the findings, `failing` the resources that they call so.
    """
    told = " ".join(texts)
    if sentence in told:
        return True
    if (void := _IGNORED.match(sentence)) and f" {void[1]}: it is ignored" in told.replace("'", ""):
        return True
    if not status.summary.coordinator.quorate and "no quorum" in sentence:
        return True
    if sentence.startswith(_IN_VAIN) and any(f" {name}_" in sentence for name in failing):
        return True
    subject = sentence.removeprefix("node ").partition(" ")[0]
    named = {name for each in idle for name in each.names}
    # What keeps one member of a group keeps the others.
    groups = [[member.id for member in resource.primitives()] for resource in status.resources]
    together = {member for members in groups if named & set(members) for member in members}
    return subject in named | together or any(node.unclean and node.name == subject for node in status.nodes)
