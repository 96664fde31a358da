"""Reads the results of the health checks that the DC runs in the background."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from cib.values.attribute_names import base_name
from crmd.client import Client, ClientError
from crmd.health_report import EXPIRE_HEALTH, READ_HEALTH, HealthReport
from ipc import exit_codes
from ipc.system.waiting import wait_for
from ipc.transport.safe_decoding import from_json
from manage.health.findings.health_finding import UNSEEN, Finding
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.model import ClusterStatus
from manage.state.status.replication_status import ReplicaStatus

NO_DC = "there is no DC"
RESTRICTED = "the check results are available only on a cluster member, to users who may read the whole configuration"
_FAILOVER_BYTES_MAX = 64 << 20
_FAILOVER_BYTES_SENT = 16 << 20
"""The size before compression above which reasons are omitted. It also fits a remote node's frames once compressed."""
_WAIT_S = 20.0


class LiveResults(NamedTuple):
    """The results of the health checks that query the nodes."""

    findings: list[Finding]
    failover: Sequence[ServiceFailover] = ()
    replication: Sequence[ReplicaStatus] = ()


def encode_failover(services: Sequence[ServiceFailover]) -> bytes:
    """Encode `HealthReport.failover`. Clients poll it, and the node lists of many services compress well.

    A client discards an oversized result, and would then warn about no service at all. So if nodes lack very many
    files, similar reasons are only counted.
    """
    data = msgspec.json.encode(services)
    for most in (1000, 100, 10, 1):
        if len(data) <= _FAILOVER_BYTES_SENT:
            break
        data = msgspec.json.encode([_with_fewer_reasons(each, most) for each in services])
    return zlib.compress(data)


def _with_fewer_reasons(service: ServiceFailover, most: int) -> ServiceFailover:
    """Keep `most` of the reasons that differ only in their wording, so that no warning or refusal is lost."""
    counts: Counter[tuple[object, ...]] = Counter()
    kept = []
    for reason in service.reasons:
        key = (reason.effect, reason.kind, reason.resource, reason.nodes)
        counts[key] += 1
        if counts[key] <= most:
            kept.append(reason)
    return replace(service, reasons=tuple(kept), omitted_reasons=len(service.reasons) - len(kept))


@lru_cache(maxsize=1)
def decode_failover(data: bytes) -> tuple[ServiceFailover, ...]:
    """Decode `HealthReport.failover`. The result is empty if the DC reported none."""
    try:
        return tuple(from_json(zlib.decompressobj().decompress(data, _FAILOVER_BYTES_MAX), list[ServiceFailover]))
    except zlib.error, msgspec.MsgspecError:
        return ()


def still_current(results: Sequence[ServiceFailover], status: ClusterStatus) -> list[ServiceFailover]:
    """Drop the results for services that have stopped, moved or lost a ready node since the background check."""
    members = {each.name for each in status.nodes if each.kind == "cluster"}
    running = {each.name: members.intersection(each.nodes) for each in status.services if each.is_served}
    unusable = {each.name for each in status.nodes if each.unclean or each.standby or not each.online}
    results = [each for each in results if unusable.isdisjoint(each.ready)]
    return [each for each in results if each.service in running and running[each.service].issubset(each.active)]


def decode_replication(data: bytes) -> tuple[ReplicaStatus, ...]:
    """Decode `HealthReport.replication`. The result is empty if the DC reported none."""
    try:
        return tuple(from_json(data, list[ReplicaStatus]))
    except msgspec.MsgspecError:
        return ()


def current_replicas(results: Sequence[ReplicaStatus], status: ClusterStatus) -> list[ReplicaStatus]:
    """Drop the instances that have stopped or changed roles since the background check, and their replicas."""
    if not results:
        return []
    online = {each.name for each in status.nodes if each.online and not each.unclean}
    running = {
        (base_name(each.id), node.name, each.role == "Promoted")
        for top in status.resources
        for each in top.primitives()
        for node in each.nodes
        if node.name in online and not each.failed
    }
    changed = {each for each in results if (each.resource, each.node, each.is_promoted) not in running}
    switched = {each.resource for each in changed if each.is_promoted}
    return [each for each in results if each not in changed and each.resource not in switched]


def decode_report(answer: bytes) -> HealthReport:
    """Decode the results of the background health check, which the DC returns for a READ_HEALTH request."""
    try:
        return from_json(answer, HealthReport)
    except msgspec.MsgspecError:
        return HealthReport(b"", "the DC runs a version without the background health check")


def findings_in(report: HealthReport) -> list[Finding]:
    """Return the findings of the DC's background health check, or one finding that explains why they are
    unavailable.
    """
    try:
        return from_json(report.findings, list[Finding])
    except msgspec.MsgspecError:
        return [not_run(report.reason or "the DC's report cannot be read")]


def not_run(reason: str) -> Finding:
    """Return a finding that says that the health checks on the nodes were not run, and why."""
    return Finding.of(UNSEEN, "live.not-run", "the checks on the nodes were not run", reason)


A_FILE = not_run("the input is a CIB file, not a running cluster")


def read_report(client: Client, wait_s: float = _WAIT_S) -> LiveResults:
    """Fetch the results of the background health check from the DC. Wait up to `wait_s` if the DC has none yet."""
    report: HealthReport | None = None

    def has_answer() -> bool:
        nonlocal report
        dc = client.state().dc
        report = decode_report(client.incidents(dc, READ_HEALTH)) if dc else None
        return report is None or not report.is_pending

    try:
        wait_for(has_answer, wait_s, pause_s=0.5)
    except ClientError as error:
        return LiveResults([not_run(RESTRICTED if error.rc == exit_codes.INSUFFICIENT_PRIVILEGES else error.text)])
    if report is None:
        return LiveResults([not_run(NO_DC)])
    return LiveResults(findings_in(report), decode_failover(report.failover), decode_replication(report.replication))


def expire_report(client: Client) -> None:
    """Ask the DC to repeat its background health check ahead of schedule.

    If the request fails, the next regular run updates the results.
    """
    with suppress(ClientError):
        client.incidents(client.state().dc, EXPIRE_HEALTH)
