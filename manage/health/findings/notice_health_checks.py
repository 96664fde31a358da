"""Health findings for the notices of the controller and the scheduler that no other finding covers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cib.values.validation_reports import Report
from ipc.status_notices import CIB_EDIT, OTHER, SCHEDULER_FAILED, TCP_UNAVAILABLE
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.state.status.model import ClusterStatus
from manage.state.status.stopped_resources import StoppedResources

_COVERED_BY = {
    "no-quorum": {"quorum.lost", "quorum.partitioned"},
    "fencing-disabled": {"fencing.disabled"},
    "ticket-expired": {"tickets.expired"},
    TCP_UNAVAILABLE: {"machines.link-no-tcp"},
}
"""For a notice's code, the codes of the findings that report the same condition."""


def about_notices(
    status: ClusterStatus,
    idle: list[StoppedResources],
    found: Sequence[Finding],
    reports: Sequence[Report] = (),
    live: Sequence[Finding] = (),
) -> Iterator[Finding]:
    """Yield a warning for each notice in the cluster status, unless a finding in `found` or `live` already reports
    the same problem.
    """
    codes = {each.code for each in (*found, *live)}
    failing = {name for each in found for name in each.resources}
    misconfigured = {str(each.facts["id"]) for each in found if each.code == "configuration.report"}
    stopped = {name for each in idle for name in each.names}
    groups = ([member.id for member in resource.primitives()] for resource in status.resources)
    explained = stopped | {member for members in groups if not stopped.isdisjoint(members) for member in members}
    explained |= {node.name for node in status.nodes if node.unclean or node.absent}
    # The notice that a node must be fenced lasts until the end of the transition that fenced it.
    explained |= {each.node for each in found if each.code in ("nodes.fenced", "failures.node-fenced")}
    in_loop = {name for each in reports if each.code == "constraint.loop" for name in each.resources}
    covered = {"repeating": failing, "configuration": misconfigured, "state": explained, "ordering-loop": in_loop}
    for text in status.advice:
        topic = status.topics.get(text, OTHER)
        if not codes.isdisjoint(_COVERED_BY.get(topic.code, ())):
            continue
        if topic.code == CIB_EDIT:
            yield from map(about_pending_edit, topic.subjects)
        elif topic.code == SCHEDULER_FAILED:
            advice = advise("The DC retries by itself. If the error persists, check the configuration", "crm verify")
            yield Finding.of(WRONG, "notices.scheduler-failed", text, remedy=advice)
        elif not any(name in covered.get(topic.code, ()) for name in topic.subjects):
            yield Finding.of(RISK, f"notices.{topic.code}", text, facts={"id": ",".join(topic.subjects)})


def about_pending_edit(node: str = "") -> Finding:
    """Return the finding for an edit of cib.xml on a running node, by default the local one."""
    summary = f"cib.xml was edited on {node or 'this node'}, but the edit is not applied"
    advice = advise("Review the edit", "crm cib apply-edit", on=node)
    return Finding.of(RISK, "configuration.diverged", summary, remedy=advice, node=node)
