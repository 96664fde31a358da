"""Health findings about replication. A monitor operation succeeds even for a replica that receives no data."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from cib.values.attribute_names import FAIL_COUNT, base_name
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import RISK, UNSEEN, WELL, WRONG, Finding
from manage.health.node_checks.postgresql_advice import about_lock_files, remedy_for
from manage.health.node_checks.postgresql_upkeep import about_conflicts, about_upkeep
from manage.resources.replication.postgresql_verdict import Fault, agent_note
from manage.resources.replication.promotable_instances import (
    DRBD,
    POSTGRESQL_AGENTS,
    REDIS,
    Instance,
    running_instances,
)
from manage.resources.replication.replica_sync_state import Reading, Replica, Sync, judge_replicas
from manage.state.status.model import ClusterStatus
from manage.state.status.replication_status import ReplicaStatus
from manage.state.status.stopped_resources import listed, show_failures
from pengine.working_set.cluster_model import Cluster

_CHECKED = (REDIS, DRBD, *POSTGRESQL_AGENTS)
_UNCHECKED = ("mysql", "mariadb", "db2", "SAPHana", "SAPHanaController")
"""Agents that are known to replicate data, and for which there is no check."""
_NOTE = "replication.agent-note"
_SETTINGS = {
    REDIS: "bind, protected-mode, requirepass and masterauth in redis.conf",
    **dict.fromkeys(POSTGRESQL_AGENTS, "pg_hba.conf on the primary"),
}
_SLOW_REPLAY = "{name} on {place} does not keep up with {primary}, so a failover would be slow"
_SUMMARIES: dict[Fault | None, str] = {
    Fault.REPLAY_PAUSED: _SLOW_REPLAY,
    Fault.REPLAY_LAG: _SLOW_REPLAY,
    Fault.LOW_SETTING: "{name} on {place} would shut down if it were promoted",
    Fault.NOT_PROMOTABLE: "{name} on {place} is not ready to take over from {primary}",
}
"""The faults whose consequence is not a loss of data."""


def about_replication(
    status: ClusterStatus, model: Callable[[], Cluster], readings: Iterable[Reading] = ()
) -> Iterator[Finding]:
    """Check each replicated database that has a primary. `readings` are the answers of the databases themselves."""
    if _has_promotable(status):
        cluster = model()
        instances = list(running_instances(cluster))
        yield from replication_findings(judge_replicas(instances, readings))
        yield from _without_replicas(cluster, instances)
        yield from about_lock_files(cluster, instances)


def replica_statuses(
    status: ClusterStatus, model: Callable[[], Cluster], readings: Iterable[Reading], now: int
) -> Iterator[ReplicaStatus]:
    """Yield the state of each instance for which there is a check, with each primary before its replicas."""
    instances = (
        [each for each in running_instances(model()) if each.agent in _CHECKED] if _has_promotable(status) else []
    )
    instances.sort(key=lambda each: (each.resource, not each.is_promoted, each.node))
    for each in judge_replicas(instances, readings):
        own = each.instance
        finding = _problem(each, "the primary") if _has_problem(each) else _note(each)
        level, cause = (finding.level, finding.cause) if finding else (WELL, "")
        yield ReplicaStatus(own.resource, own.node, own.is_promoted, each.sync.value, level, cause, now, each.wal)


def _without_replicas(cluster: Cluster, instances: list[Instance]) -> Iterator[Finding]:
    """Report the databases whose replicas have all failed. A node that is offline or in standby has its own finding."""
    counts = Counter(each.resource for each in instances)
    for primary in instances:
        name = primary.resource
        if counts[name] > 1 or not primary.is_promoted or primary.agent not in (*_CHECKED, *_UNCHECKED):
            continue
        top = next(each for each in cluster.by_id.values() if each.base_id == name).outermost()
        parts = {each.base_id for each in cluster.by_id.values() if each.outermost() is top}
        failed = {each.node for each in cluster.failed_operations if base_name(each.resource_id) in parts}
        counters = {f"{FAIL_COUNT}{each}" for each in parts}
        failed |= {
            node
            for node in cluster.nodes
            if any(key.partition("#")[0] in counters and value != "0" for key, value in node.attributes.items())
        }
        nodes = sorted({each.name for each in failed if each.available()} - {primary.node, primary.host})
        if nodes and len(top.instances()) > 1:
            yield Finding.of(
                WRONG,
                "replication.no-replica",
                f"{name} has no working replica, so {primary.place} has the only current copy of the data",
                f"{name} has failed on {listed(nodes)}",
                remedy=show_failures(top.id),
                resources=(name,),
                facts={"nodes": tuple(nodes)},
            )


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
        if (agent := group[0].instance.agent) in _UNCHECKED:
            if primaries and standbys:
                cause = f"there is no replication check for the {agent} agent"
                summary = f"replication of {name} was not checked"
                yield Finding.of(UNSEEN, "replication.not-run", summary, cause, resources=(name,))
            continue
        problems = [_problem(each, primaries) for each in group if primaries and _has_problem(each)]
        yield from problems
        yield from about_conflicts(group)
        yield from about_upkeep(group)
        reported = {(each.node, each.cause) for each in problems}
        yield from (note for note in map(_note, group) if note and (note.node, note.cause) not in reported)
        if primaries and standbys and not problems:
            summary = f"{name} is replicated from {primaries} to {', '.join(each.instance.place for each in standbys)}"
            evidence = "; ".join(f"{each.instance.node} is {each.detail}" for each in standbys if each.wal)
            yield Finding.of(WELL, "replication.ok", summary, evidence, resources=(name,))
            yield from _not_promotable(standbys)


def _has_problem(replica: Replica) -> bool:
    return not replica.sync.is_healthy or replica.fault is not None


def _note(replica: Replica) -> Finding | None:
    note = agent_note(replica.instance)
    summary = f"the agent of {replica.instance.resource} on {replica.instance.place} has a warning"
    return _finding(replica, RISK, _NOTE, summary, note) if note else None


def _problem(replica: Replica, primary: str) -> Finding:
    name, place = replica.instance.resource, replica.instance.place
    specific = _SUMMARIES.get(replica.fault, "").format(name=name, place=place, primary=primary)
    if replica.fault is Fault.COMMITS_BLOCKED:
        summary = f"{name} on {place} cannot commit transactions"
        return _finding(replica, WRONG, "replication.commits-blocked", summary, replica.detail)
    if replica.sync is Sync.UNKNOWN:
        summary = f"replication of {name} to {place} was not checked"
        return _finding(replica, UNSEEN, "replication.not-run", summary, replica.detail)
    if replica.sync is Sync.BEHIND:
        if replica.instance.is_promoted:
            specific = specific or f"{name} on {place} has no current copy of the data, and depends on its peer"
        summary = specific or f"{name} on {place} is not in sync with {primary}, so a failover can lose data"
        return _finding(replica, RISK, "replication.behind", summary, replica.detail)
    if replica.instance.is_promoted:
        return _finding(replica, WRONG, "replication.wrong-role", f"{name} on {place} rejects writes", replica.detail)
    summary = specific or f"{name} is not replicated from {primary} to {place}, so a failover would fail or lose data"
    settings = _SETTINGS.get(replica.instance.agent, "the replication settings")
    remedy = advise(f"Check the database's log, the firewall between the hosts, and {settings}")
    if replica.instance.agent == DRBD:
        remedy = advise("Read the kernel log, check the firewall between the hosts, and see 'crm help manual drbd'")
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
    if replica.fault is not None and code != _NOTE:
        facts["fault"], remedy = replica.fault.value, remedy_for(instance, replica.fault)
    return Finding.of(
        level, code, summary, cause, remedy=remedy, resources=(instance.resource,), node=instance.host, facts=facts
    )
