"""Health findings about replication. A monitor operation succeeds even for a replica that receives no data."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from cib.document import Document
from manage.common.suggested_fix import Remedy, advise
from manage.replication.promotable_instances import DRBD, REDIS, running_instances
from manage.replication.redis_state_collection import check_replication
from manage.replication.replica_sync_state import Replica, Sync, judge_replicas
from manage.status.health_finding import RISK, UNSEEN, WELL, WRONG, Finding
from manage.status.model import ClusterStatus
from pengine.working_set.cluster_model import Cluster

_CHECKED = (REDIS, DRBD, "pgsql")
_UNCHECKED = ("mysql", "mariadb", "pgsqlms", "db2", "SAPHana", "SAPHanaController")
"""Agents that are known to replicate data, and for which there is no check."""
_SETTINGS = {
    REDIS: "bind, protected-mode, requirepass and masterauth in redis.conf",
    "pgsql": "pg_hba.conf on the primary",
}


def about_replication(status: ClusterStatus, cib: Document | bytes) -> Iterator[Finding]:
    """Check each replicated database that has a primary, and query the nodes where necessary."""
    if _has_promotable(status):
        yield from replication_findings(check_replication(Document.of(cib, "the CIB"), is_live=True))


def about_recorded_replication(status: ClusterStatus, model: Callable[[], Cluster]) -> Iterator[Finding]:
    """Check each replicated database that has a primary, using only the state that the CIB records."""
    if _has_promotable(status):
        yield from replication_findings(judge_replicas(list(running_instances(model())), ()))


def _has_promotable(status: ClusterStatus) -> bool:
    return any(each.promotable for resource in status.resources for each in resource.primitives())


def replication_findings(replicas: Iterable[Replica]) -> Iterator[Finding]:
    """Yield a finding for each database instance with a replication problem, and one for each healthy resource."""
    by_resource: dict[str, list[Replica]] = {}
    for each in replicas:
        if each.instance.agent in (*_CHECKED, *_UNCHECKED):
            by_resource.setdefault(each.instance.resource, []).append(each)
    for name, group in by_resource.items():
        primaries = ", ".join(each.instance.place for each in group if each.instance.is_promoted)
        standbys = [each for each in group if not each.instance.is_promoted]
        if not primaries or not standbys:
            continue
        if (agent := group[0].instance.agent) in _UNCHECKED:
            summary, cause = (
                f"replication of {name} was not checked",
                (f"there is no replication check for the {agent} agent"),
            )
            yield Finding.of(UNSEEN, "replication.not-run", summary, cause, resources=(name,))
        elif problems := [_problem(each, primaries) for each in group if not each.sync.is_healthy]:
            yield from problems
        else:
            summary = f"{name} is replicated from {primaries} to {', '.join(each.instance.place for each in standbys)}"
            yield Finding.of(WELL, "replication.ok", summary, resources=(name,))
            yield from _not_promotable(standbys)


def _problem(replica: Replica, primary: str) -> Finding:
    name, place = replica.instance.resource, replica.instance.place
    if replica.sync is Sync.UNKNOWN:
        summary = f"replication of {name} to {place} was not checked"
        return _finding(replica, UNSEEN, "replication.not-run", summary, replica.detail)
    if replica.sync is Sync.BEHIND:
        summary = f"{name} on {place} is not in sync with {primary}, so a failover can lose data"
        return _finding(replica, RISK, "replication.behind", summary, replica.detail)
    if replica.instance.is_promoted:
        return _finding(replica, WRONG, "replication.wrong-role", f"{name} on {place} rejects writes", replica.detail)
    summary = f"{name} is not replicated from {primary} to {place}, so a failover would fail or lose data"
    settings = _SETTINGS.get(replica.instance.agent, "the replication settings")
    remedy = advise(f"Check the database's log, the firewall between the hosts, and {settings}")
    return _finding(replica, WRONG, "replication.broken", summary, replica.detail, remedy)


def _not_promotable(standbys: list[Replica]) -> Iterator[Finding]:
    for each in standbys:
        if each.instance.agent == REDIS and (each.instance.promotion_score or 0) <= 0:
            summary = f"{each.instance.resource} on {each.instance.place} cannot be promoted yet"
            yield _finding(
                each,
                RISK,
                "replication.no-score",
                summary,
                "the resource agent has given this instance no promotion score",
            )


def _finding(
    replica: Replica, level: str, code: str, summary: str, cause: str, remedy: Remedy | None = None
) -> Finding:
    instance = replica.instance
    facts = {"replica": instance.node}
    return Finding.of(
        level, code, summary, cause, remedy=remedy, resources=(instance.resource,), node=instance.host, facts=facts
    )
