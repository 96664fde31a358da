"""Turns the failover readiness of the services into health findings. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ipc.text.formatting import abbreviated
from manage.common.suggested_fix import Remedy
from manage.health.failover_readiness.comparison import REMEDIES
from manage.health.findings.health_finding import PARTLY_CHECKED, RISK, UNSEEN, WELL, Finding
from manage.state.status.failover_readiness import (
    DIFFERENCE,
    LOCAL_DATA,
    UNREADY_ACTIVE,
    FailoverReason,
    ServiceFailover,
)
from manage.state.status.stopped_resources import listed

_REPORTED_ELSEWHERE = ("node", "unmanaged")
"""These obstacles have their own findings, and health reports each cause once."""
_REASONS_MAX = 4
_NOTES_MAX = 10


class _Statement(NamedTuple):
    """A finding without its subject, so that services with the same result share one finding."""

    level: str
    code: str
    predicate: str
    nodes: tuple[str, ...]
    cause: str = ""
    remedy: Remedy | None = None


def about_failover(services: Iterable[ServiceFailover]) -> list[Finding]:
    """Report the services that cannot fail over, those that can, and what could not be checked."""
    names: dict[_Statement, list[str]] = {}
    is_blocked = False
    for service in services:
        is_blocked |= service.state == "blocked"
        for statement in _statements(service):
            names.setdefault(statement, []).append(service.service)
    for level, code, predicate in (
        (WELL, "failover.ok", "passed the failover checks"),
        (UNSEEN, PARTLY_CHECKED, "may be able to fail over, but not everything could be checked"),
    ):
        if rest := [each for each in names if each.code == code][_NOTES_MAX:]:
            names[_Statement(level, code, predicate, ())] = [name for each in rest for name in names.pop(each)]
    # The check must not pass while a service is blocked, even if another check reports the cause.
    may_pass = not is_blocked or any(each.level == RISK for each in names)
    return [
        Finding.of(
            each.level, each.code, f"{listed(subjects)} {each.predicate}", each.cause,
            remedy=each.remedy, resources=tuple(subjects), facts={"nodes": each.nodes},
        )
        for each, subjects in names.items()
        if may_pass or each.level != WELL
    ]  # fmt: skip


def _statements(service: ServiceFailover) -> Iterator[_Statement]:
    blocking = [
        each for each in service.reasons if each.effect == "blocks" and each.kind not in (DIFFERENCE, LOCAL_DATA)
    ]
    if data := [each for each in service.reasons if each.kind == LOCAL_DATA]:
        yield _statement(RISK, "failover.local-data", "would start on {} without its data", data)
    if lacking := [each for each in service.reasons if each.kind == UNREADY_ACTIVE]:
        yield _statement(RISK, "failover.active-not-ready", "runs on {}, which was not ready for it", lacking)
    if differences := [each for each in service.reasons if each.kind == DIFFERENCE]:
        yield _statement(RISK, "failover.files-differ", "may fail on {}, whose setup differs", differences)
    if service.state == "blocked" and {node for each in blocking for node in each.nodes}.issuperset(service.blocked):
        if new := [each for each in blocking if each.kind not in _REPORTED_ELSEWHERE]:
            code = "resources.no-failover-node" if all(each.kind == "probe" for each in new) else "failover.blocked"
            yield _statement(RISK, code, "cannot fail over to {}", [*new, *blocking])
    elif hidden := [each for each in blocking if each.kind in REMEDIES]:
        # The scheduler does not know these obstacles, so it may try such a node first.
        avoided = {node for each in blocking if each.kind not in (*REMEDIES, "node") for node in each.nodes}
        if hidden := [each for each in hidden if not avoided.issuperset(each.nodes)]:
            yield _statement(RISK, "failover.node-not-ready", "would fail to start on {}", hidden)
    if warnings := [each for each in service.reasons if each.effect == "warns" and each.kind in REMEDIES]:
        yield _statement(RISK, "failover.cannot-restart", "would fail to restart on {}", warnings)
    open_nodes = set(service.not_checked)
    unchecked = [each for each in service.reasons if each.effect == "not-checked" and open_nodes & set(each.nodes)]
    if missing := [each for each in unchecked if each.kind == "inspection"]:
        yield _statement(UNSEEN, "failover.not-run", "could not be checked on {}", missing)
    elif service.state == "not-checked":
        predicate = "may be able to fail over to {}, but not everything could be checked"
        yield _statement(UNSEEN, PARTLY_CHECKED, predicate, unchecked, service.not_checked)
    if service.ready:
        predicate = f"passed the failover checks on {listed(list(service.ready))}"
        yield _Statement(WELL, "failover.ok", predicate, service.ready)


def _statement(
    level: str, code: str, predicate: str, reasons: Sequence[FailoverReason], nodes: tuple[str, ...] = ()
) -> _Statement:
    nodes = nodes or tuple(dict.fromkeys(node for each in reasons for node in each.nodes))
    texts = list(dict.fromkeys(_located(each, nodes) for each in reasons))
    texts = abbreviated(texts, _REASONS_MAX, "more reasons")
    remedy = next((each.remedy for each in reasons if each.remedy is not None), None)
    return _Statement(level, code, predicate.format(listed(list(nodes))), nodes, "; ".join(texts), remedy)


def _located(reason: FailoverReason, nodes: Sequence[str]) -> str:
    """Return a reason's text with the nodes that it concerns, unless they are evident."""
    if reason.kind in ("node", "ban", "probe", "failure") or set(reason.nodes).issuperset(nodes):
        return reason.text
    return f"on {listed(list(reason.nodes))}, {reason.text}"
