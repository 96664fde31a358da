"""Prepares the findings of the background health check for unprivileged clients and for alerts."""

from __future__ import annotations

import time
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from crmd.health_report import HealthRun, Problem
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.health.checks_on_nodes import run_live_checks
from manage.health.failover_readiness.not_ready_attribute import publish_readiness
from manage.health.findings.background_health_results import encode_failover
from manage.health.findings.health_check_results import RESULTS
from manage.health.findings.health_finding import Finding
from manage.health.runner import assess, read_state

QUOTING_FILES = frozenset({
    "machines.file-problem", "machines.reload-pending", "machines.restart-pending", "machines.no-answer",
    "machines.corosync-unreadable", "surroundings.cannot-start",
})  # fmt: skip
"""The codes of findings whose cause may quote a file that only root can read."""


def run_in_background(backend: Backend, *, with_problems: bool) -> HealthRun:
    """Run the background health checks that query the nodes, and publish the nodes' readiness to the scheduler.

    If `with_problems` is set, run all the other health checks too. Raises Failure.
    """
    data, status = read_state(backend)
    started = int(time.time())
    results = run_live_checks(backend, status, data, is_for_root=False)
    with suppress(Failure):  # The findings are still valid, and the next run repeats the write.
        publish_readiness(backend, status, results.failover)
    live = [finding_for_clients(each, started) for each in results.findings]
    found = assess(backend, status, data, live) if with_problems else []
    problems = tuple(problem_of(each) for each in found if each.is_notable)
    replication = msgspec.json.encode(results.replication)
    return HealthRun(msgspec.json.encode(live), problems, encode_failover(results.failover), replication)


def finding_for_clients(finding: Finding, checked_at: int) -> Finding:
    """Return a health finding for display to clients: add the check time and remove text quoted from
    protected files.
    """
    if finding.code in QUOTING_FILES:
        cause = "for the details, run 'crm cluster health' in a root shell"
        finding = replace(finding, text=f"{finding.summary}: {cause}", cause=cause)
    return replace(finding, checked_at=finding.checked_at or checked_at)


def problem_of(finding: Finding) -> Problem:
    """Convert a health finding to the `Problem` record that is used to send alerts."""
    identity = (finding.facts.get(name, "") for name in ("id", "report", "nodes"))
    key = repr((finding.code, finding.node, finding.resources[:1], *identity))
    variables = {
        "code": finding.code,
        "desc": finding.text,
        "node": finding.node,
        "rsc": ",".join(finding.resources),
        "advice": str(finding.remedy or ""),
    }
    return Problem(key, finding.check, RESULTS[finding.level], bool(finding.checked_at), variables)
