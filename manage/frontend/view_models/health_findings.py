"""View models for health findings, each split into its problem, cause and remedies."""

from __future__ import annotations

from functools import lru_cache

from msgspec import Struct

from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.capitalisation import begun
from manage.frontend.view_models.suggested_fixes import Way, remedy_view
from manage.health.findings.health_check_results import CheckResult, check_results
from manage.health.findings.health_finding import LEVELS, RISK, UNSEEN, WELL, WRONG, Fact, Finding
from manage.health.findings.merged_findings import merge_equal
from manage.health.findings.service_health_checks import names_of
from manage.state.status.display_words import BUSY, OFF
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.model import ClusterStatus
from manage.state.status.replication_status import ReplicaStatus
from manage.state.status.stopped_resources import listed

HEALTHY = "Cluster is healthy"
INCOMPLETE = "No problem was found, but some checks were not run"


class Trouble(Struct, frozen=True):
    """One health finding. `level` is "wrong" (critical), "risk" (warning), "?" (not checked) or "well" (OK)."""

    level: str
    text: str
    cause: str
    """The underlying cause. Empty if there is none or it is unknown."""
    ways: tuple[Way, ...]
    last: int | None
    """The time of the latest related failure in seconds since the epoch, or null."""
    resources: tuple[str, ...]
    node: str
    """The affected node, if any. In `resources`, the resource that caused the problem comes first."""
    is_mending: bool = False
    """Whether the cluster is recovering automatically, so that no intervention is needed yet."""
    is_about_fencing: bool = False
    """Whether the problem will be resolved when a node has been fenced."""
    deed: str = ""
    """The configuration change that caused the finding, as listed in `Version.changed`. Empty if there is none."""
    code: str = ""
    """A stable identifier, such as `nodes.standby`."""
    check: str = ""
    facts: dict[str, Fact] = {}
    """Further values. The keys depend on the code."""
    checked_at: int = 0
    """When the evidence was collected, in seconds since the epoch. 0 if it is the current cluster state."""


class Health(Struct, frozen=True):
    """All health findings, most severe first. `level` is the highest severity."""

    sentence: str
    level: str
    findings: list[Trouble]
    state: str = ""
    """The CIB version on which the findings are based."""
    tone: str = ""
    """The display level. It equals `level`, but is busy during automatic recovery and off if information is missing."""
    checks: list[CheckResult] = []
    failover: list[ServiceFailover] = []
    """The failover readiness of each running service."""
    replication: list[ReplicaStatus] = []
    """The replication state of each running Redis, PostgreSQL and DRBD instance."""


@lru_cache(maxsize=2)  # Every page header needs the result.
def health(snapshot: Snapshot, *, merged: bool = True) -> Health:
    """Return the health summary and findings of the cluster. Raises Failure.

    Programs and the pages of single nodes need `merged=False`, which keeps the equal findings of several nodes apart.
    """
    status = snapshot.brief_status
    names = {each.id for view in status.resources for each in (view, *view.primitives())}
    names |= {each.name for each in status.services} | {each.name for each in status.nodes}
    waiting = {name for each in status.services if each.awaited for name in names_of(each)}
    waiting |= {node.name for node in status.nodes if node.unclean}
    findings = merge_equal(snapshot.findings) if merged else snapshot.findings
    troubles = [_trouble(snapshot, finding, names, waiting) for finding in findings]
    # Within a level, findings that the user can act on come first.
    troubles.sort(key=lambda each: (LEVELS.index(each.level), bool(each.resources) and not each.ways))
    notable_codes = {each.code for each in snapshot.findings if each.is_notable}
    notable = [each for each in troubles if each.code in notable_codes]
    sentence = _sentence(notable, status) or _without_problems(notable, snapshot)
    level = notable[0].level if notable else WELL
    checks, failover = check_results(snapshot.findings), list(snapshot.failover.values())
    return Health(
        sentence, level, troubles, status.summary.state, _tone(notable, status), checks, failover, snapshot.replication
    )


def _without_problems(troubles: list[Trouble], snapshot: Snapshot) -> str:
    if not snapshot.is_whole:
        return "No problems are visible to you" if snapshot.reading.part is not None else "All services are running"
    return INCOMPLETE if any(each.level == UNSEEN for each in troubles) else HEALTHY


def _tone(troubles: list[Trouble], status: ClusterStatus) -> str:
    wrong = [each for each in troubles if each.level == WRONG]
    if wrong:
        return BUSY if all(each.is_mending for each in wrong) else WRONG
    if any(each.level == RISK for each in troubles):
        return RISK
    is_incomplete = any(each.level == UNSEEN for each in troubles)
    return OFF if is_incomplete or any(each.state == "unknown" for each in status.services) else WELL


def _sentence(troubles: list[Trouble], status: ClusterStatus) -> str:
    """Summarize the problems, or return "" if there are none. Service outages come first."""
    wrong = [trouble for trouble in troubles if trouble.level == WRONG]
    needing = [trouble for trouble in wrong if not trouble.is_mending]
    risks = sum(trouble.level == RISK for trouble in troubles)
    if away := [each for each in status.services if each.targets or each.awaited]:
        more = f"; {len(away) - 1} more {'is' if len(away) == 2 else 'are'} down" if away[1:] else ""
        return f"{away[0].name} {away[0].text}{more}"
    if len(needing) > 1:
        return f"{len(needing)} problems need attention"
    if wrong:
        return (needing or wrong)[0].text
    if unknown := [each for each in status.services if each.state == "unknown"]:
        which = "all services" if len(unknown) == len(status.services) else (listed([each.name for each in unknown]))
        return f"The state of {which} is unknown: {unknown[0].cause}"
    if risks:
        return f"No critical problems, {risks} {'warning' if risks == 1 else 'warnings'}"
    return ""


def _trouble(snapshot: Snapshot, finding: Finding, names: set[str], waiting: set[str]) -> Trouble:
    """Convert a health check result for display in the console.

    `names` lists all resource and node names. `waiting` lists the names of those that are blocked until fencing
    completes.
    """
    ways = [remedy_view(snapshot, finding.remedy)] if finding.remedy is not None else []
    ways = [each for each in ways if each.resource not in finding.resources]  # These already have links.
    if not ways and finding.level == WRONG and finding.resources and not finding.is_mending:
        ways = [remedy_view(snapshot, each) for each in snapshot.remedies(finding.resources[0])]
    failed = [one.last_change or 0 for one in snapshot.brief_status.failures if one.resource in finding.resources[:1]]
    is_about_state = finding.check in ("nodes", "resources", "failures")
    return Trouble(
        level=finding.level,
        text=begun(finding.summary or finding.text, names),
        cause=begun(finding.cause, names),
        ways=tuple(ways),
        last=finding.last or (max(failed, default=0) if is_about_state else 0) or None,
        resources=finding.resources,
        node=finding.node,
        is_mending=finding.is_mending,
        is_about_fencing=is_about_state and not waiting.isdisjoint((finding.node, *finding.resources)),
        deed=finding.deed,
        code=finding.code,
        check=finding.check,
        facts=finding.facts,
        checked_at=finding.checked_at,
    )


def problems_of(snapshot: Snapshot, check: str) -> list[Trouble]:
    """Return the findings of one check that did not pass. Raises Failure."""
    return [each for each in health(snapshot, merged=False).findings if each.check == check and each.level != WELL]
