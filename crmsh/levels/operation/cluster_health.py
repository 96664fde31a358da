"""`crm cluster health`: print the health findings as text or JSON."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from msgspec import Struct

from crmsh.invocation.json_output import json_text
from crmsh.levels.fencing import sbd_health
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from ipc.lazy_import import on_demand
from manage.common.suggested_fix import advise
from manage.health.findings.health_check_results import CheckResult, by_severity, check_results, failure_summary
from manage.health.findings.health_finding import UNSEEN, WELL, Finding
from manage.health.findings.merged_findings import merge_equal
from manage.health.runner import examine
from manage.state.status.display_words import finding_lines
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.replication_status import ReplicaStatus
from manage.state.status.text_layout import plural
from pengine.explain.availability_types import Service

if TYPE_CHECKING:
    from crmsh.levels.stack import knet_health
else:
    knet_health = on_demand("crmsh.levels.stack.knet_health")

_TUNING = ("fencing.sbd-slow",)
"""Advice about a setup that works. Printing it with --quiet would make cron send mail about a healthy cluster."""


class ClusterHealth(Struct, frozen=True):
    """The state of the services and the results of the health checks."""

    state: str
    """The version of the CIB that was checked."""
    services: list[Service]
    findings: list[Finding]
    checks: list[CheckResult]
    failover: list[ServiceFailover]
    """The failover readiness of each running service."""
    replication: list[ReplicaStatus]
    """The replication state of each running Redis, PostgreSQL and DRBD instance."""


def health(session: ShellSession, arguments: list[str]) -> None:
    """Report current problems and risks, each with its remedy."""
    if arguments[:1] == ["sbd"]:
        sbd_health.health(session, arguments[1:])
        return
    if arguments[:1] in (["knet"], ["sles16"]):
        knet_health.health(session, arguments)
        return
    given = parse_options("health [-a|--all] [-q|--quiet] [--json]", arguments)
    seen, found = examine(session.backend)
    checks = check_results(found)
    if given.has("--quiet"):
        found = [each for each in found if each.is_notable and each.code not in _TUNING]
    document = ClusterHealth(seen.summary.state, seen.services, found, checks, seen.failover, seen.replication)
    found = merge_equal(found)
    is_complete = given.has("--all") or given.has("--quiet")
    lines = finding_lines(found if is_complete else _condensed(found), int(time.time()))
    session.report(document, json_text(document) if given.has("--json") else lines)
    if verdict := failure_summary(found):
        raise CommandError(verdict)


def _condensed(findings: list[Finding]) -> list[Finding]:
    """Replace the passed checks with one line, and those that only a real failover can complete with another."""
    # A passed check that offers advice is kept, because the user would not look for the advice.
    passed = [each for each in findings if each.level == WELL and each.remedy is None]
    untested = [each for each in findings if each.level == UNSEEN and not each.is_notable]
    shown = [each for each in findings if each not in passed and each not in untested]
    if untested:
        text = f"{plural(len(untested), 'check')} can be completed only by a real failover or a fencing test"
        shown.append(Finding(UNSEEN, text))
    if passed:
        text = f"{plural(len(passed), 'check')} passed"
        shown.append(Finding(WELL, text, advise("List all results", "crm cluster health", "--all")))
    return by_severity(shown)
