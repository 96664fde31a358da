"""Combines the results of all health checks into one list of findings. Pure.

Each cause is reported once, with the resources that it stops. Its consequences are not reported again.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from cib.values.validation_reports import Report
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_check_results import by_severity
from manage.health.findings.health_finding import RISK, UNSEEN, WELL, WRONG, Finding
from manage.health.findings.node_health_checks import (
    SET_UP_FENCING,
    SHOW_MEMBERSHIP,
    about_fenced_nodes,
    about_fencing,
    about_nodes,
    about_quorum,
    cut_off_nodes,
)
from manage.health.findings.notice_health_checks import about_notices
from manage.health.findings.resource_health_checks import (
    about_failures,
    about_missing_secrets,
    about_resources,
    about_tolerated_failures,
)
from manage.health.findings.service_health_checks import about_services, about_troubled, exclude_recovering
from manage.health.findings.ticket_health_checks import about_tickets
from manage.resources.operations.move_constraints import MoveConstraint
from manage.state.simulation.inactive_resources import PLANNED, InactiveReason
from manage.state.status.fencing_attempts import Attempts, failed_attempts
from manage.state.status.model import ClusterStatus
from manage.state.status.stopped_resources import StoppedResources, listed, stopped_by_cause

ALL_RUN, FENCED = "all enabled resources are running", "fencing is enabled"
_PASSED = (
    Finding.of(WELL, "nodes.ok", "all nodes are online and can run resources"),
    Finding.of(WELL, "quorum.ok", "the partition has quorum"),
    Finding.of(WELL, "resources.ok", ALL_RUN),
    Finding.of(WELL, "failures.ok", "no operations have failed"),
    Finding.of(WELL, "fencing.ok", FENCED),
    Finding.of(WELL, "configuration.ok", "the configuration is valid"),
    Finding.of(WELL, "constraints.ok", "no move or ban restricts a resource"),
)


def findings(
    status: ClusterStatus,
    reports: list[Report],
    leftovers: list[MoveConstraint],
    why: Mapping[str, InactiveReason] | None = None,
    live: Sequence[Finding] = (),
    fencing_option: str = "stonith-enabled",
) -> list[Finding]:
    """Run the health checks and return all findings, the most severe first. A check that passes also produces a
    finding.

    `reports` lists the problems found in the configuration. `why` maps each unexpectedly stopped or blocked resource to
    the reason. `live` holds the results of the checks that query the nodes.

    `fencing_option` is the name that this configuration uses for the `stonith-enabled` option.
    """
    if not status.is_known:
        return _without_dc(status, reports, live)
    attempts, cut_off = _open_attempts(status), cut_off_nodes(status)
    idle, others = _merge_reports(status, exclude_recovering(status, stopped_by_cause(status, why or {})), reports)
    has_no_device = any(each.kind == "no-fence-device" for each in idle)
    found = [
        *about_nodes(status, attempts, {*cut_off, *_refused(live)}),
        *about_quorum(status, idle, cut_off),
        *about_services(status, idle, is_fencing_stuck=_is_fencing_stuck(status, attempts)),
        *about_tickets(status),
        *about_resources(status, idle),
        *about_failures(status, idle),
        *about_missing_secrets(status, idle),
        *about_fenced_nodes(status),
        *about_fencing(status, attempts, fencing_option),
        *(_about_report(each) for each in others if not (has_no_device and each.code == "fencing.none")),
        *map(_about_leftover, leftovers),
    ]
    found += list(about_troubled(status, found))
    found += list(about_notices(status, idle, found, reports, live))
    found += [*about_tolerated_failures(status), *live]
    is_unchecked = any(each.code == "live.not-run" for each in live)
    in_maintenance = status.summary.maintenance_mode
    inconclusive = {
        "nodes": bool(cut_off),
        "resources": bool(idle) or any(each.state == "unknown" for each in status.services),
        "failures": in_maintenance or any(each.fail_count > 0 for _, rows in status.history for each in rows),
        "configuration": len(others) < len(reports),
        "fencing": has_no_device or is_unchecked or any(node.unclean for node in status.nodes),
    }
    found = [each for each in found if not (each.level == WELL and inconclusive.get(each.check))]
    return by_severity([*_passed(status, found, inconclusive), *found])


def findings_from_status(status: ClusterStatus, reason: str, live: Sequence[Finding] = ()) -> list[Finding]:
    """Run only the health checks that do not need the configuration, and return their findings.

    `reason` explains why the other checks were not run.
    """
    attempts, cut_off = _open_attempts(status), cut_off_nodes(status)
    found = [
        *about_nodes(status, attempts, {*cut_off, *_refused(live)}),
        *about_quorum(status, [], cut_off),
        *about_services(status, [], is_fencing_stuck=_is_fencing_stuck(status, attempts)),
        *about_tolerated_failures(status),
        *about_fenced_nodes(status),
        *(
            Finding.of(RISK, "failures.troubled", f"{each.name} {each.text}", each.cause, resources=(each.name,))
            for each in status.services
            if each.state == "troubled"
        ),
    ]
    not_run = Finding.of(UNSEEN, "configuration.not-run", reason)
    return by_severity([*found, *about_notices(status, [], found), not_run, *live])


def _without_dc(status: ClusterStatus, reports: list[Report], live: Sequence[Finding]) -> list[Finding]:
    """Return the health findings for a cluster that has no DC.

    Without a DC, the states of nodes and resources are unknown.
    """
    cause = "the cluster cannot manage resources, and their state is unknown"
    found = [
        Finding.of(WRONG, "quorum.no-dc", "there is no DC", cause, remedy=SHOW_MEMBERSHIP),
        *map(_about_report, reports),
        *live,
    ]
    return by_severity([*found, *about_notices(status, [], found)])


def _passed(status: ClusterStatus, found: list[Finding], inconclusive: Mapping[str, bool]) -> Iterator[Finding]:
    """Yield a "passed" finding for each health check that found no problem.

    The checks listed in `inconclusive` are skipped, because another problem prevented a reliable result.
    """
    reporting = {each.check for each in found if each.level != WELL}
    for passed in _PASSED:
        if passed.check in reporting or inconclusive.get(passed.check):
            continue
        if passed.check != "resources":
            yield passed
        else:
            seen_at = min((each.well_at for each in status.services if each.state == "runs"), default=0)
            yield replace(passed, well_at=seen_at)


def _open_attempts(status: ClusterStatus) -> dict[str, Attempts]:
    return {each.newest.target.lower(): each for each in failed_attempts(status.fencing) if not each.overcome}


def _refused(live: Sequence[Finding]) -> set[str]:
    return {each.node for each in live if each.code == "nodes.refused"}


def _is_fencing_stuck(status: ClusterStatus, attempts: Mapping[str, Attempts]) -> bool:
    is_failing = any(node.unclean and node.name.lower() in attempts for node in status.nodes)
    return is_failing or not status.summary.allows_fencing


def _about_report(report: Report) -> Finding:
    return Finding.of(
        WRONG if report.severity == "error" else RISK,
        "fencing.configuration" if report.code.startswith("fencing.") else "configuration.report",
        report.at(0).sentence(),  # The reader has no file to which a line number could refer.
        remedy=_advice_for(report),
        facts={"report": report.code, "id": report.id},
    )


def _advice_for(report: Report) -> Remedy | None:
    if report.code in ("fencing.none", "fencing.node"):
        return SET_UP_FENCING
    if report.id and report.element in ("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket"):
        return advise("Correct the constraint", "crm configure edit", report.id)
    return None


def _about_leftover(leftover: MoveConstraint) -> Finding:
    name = leftover.constraint
    if leftover.procedure is not None:
        code, facts = "constraints.unfinished" if name else "resources.unfinished", {"procedure": leftover.procedure}
        return Finding.of(
            RISK, code, leftover.text, remedy=leftover.remedy, resources=(leftover.resource,), facts=facts
        )
    return Finding.of(RISK, "constraints.leftover", leftover.text, remedy=leftover.remedy, facts={"id": name})


def _merge_reports(
    status: ClusterStatus, idle: list[StoppedResources], reports: list[Report]
) -> tuple[list[StoppedResources], list[Report]]:
    """Attach configuration problems to the stopped resources that they explain, so that no problem is reported twice.

    Return the updated list of stopped resources and the remaining problems from `reports`.

    Resources in an ordering loop get the loop as their cause. Otherwise they would appear to be about to start, because
    the scheduler plans their start in every transition.
    """
    merged: list[Report] = []
    found: list[StoppedResources] = []
    for each in idle:
        names = _with_parents(status, each)
        causes = [report for report in reports if _explains(report, names, each)]
        loop = next((report for report in causes if report.code == "constraint.loop"), None)
        if loop is None:
            found.append(each)
        elif loop not in merged:
            stuck = [name for one in idle if _explains(loop, _with_parents(status, one), one) for name in one.names]
            summary = f"{listed(stuck)} {'are' if len(stuck) > 1 else 'is'} not running"
            found.append(replace(each, names=tuple(stuck), summary=summary, cause=loop.text, remedy=_advice_for(loop)))
        merged += causes
    return found, [report for report in reports if report not in merged]


def _explains(report: Report, names: frozenset[str], idle: StoppedResources) -> bool:
    if report.code == "constraint.nowhere":
        return report.id in names
    return report.code == "constraint.loop" and idle.kind == PLANNED and not names.isdisjoint(report.resources)


def _with_parents(status: ClusterStatus, idle: StoppedResources) -> frozenset[str]:
    parents = {top.id for top in status.resources if any(each.id in idle.names for each in top.primitives())}
    return frozenset(idle.names) | parents
