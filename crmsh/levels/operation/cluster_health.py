"""`crm cluster health`: print the health findings as text or JSON."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from msgspec import Struct

from crmsh.invocation.json_output import json_text
from crmsh.levels.fencing import sbd_health
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from host.health.runner import examine
from ipc.lazy_import import on_demand
from manage.status.display_words import finding_lines
from manage.status.failover_readiness import ServiceFailover
from manage.status.health_check_results import CheckResult, check_results, failure_summary
from manage.status.health_finding import Finding
from manage.status.merged_findings import merge_equal
from manage.status.replication_status import ReplicaStatus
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
    given = parse_options("health [-q|--quiet] [--json]", arguments)
    seen, found = examine(session.backend)
    checks = check_results(found)
    if given.has("--quiet"):
        found = [each for each in found if each.is_notable and each.code not in _TUNING]
    document = ClusterHealth(seen.summary.state, seen.services, found, checks, seen.failover, seen.replication)
    found = merge_equal(found)
    lines = finding_lines(found, int(time.time()))
    session.report(document, json_text(document) if given.has("--json") else lines)
    if verdict := failure_summary(found):
        raise CommandError(verdict)
