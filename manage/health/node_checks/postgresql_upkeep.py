"""Health findings about PostgreSQL's archive, slots and settings, and about data that was changed by hand."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.resources.replication.promotable_instances import POSTGRESQL
from manage.resources.replication.replica_sync_state import Replica
from manage.resources.replication.switchover_risks import BACKLOG_FILES, unprotected_slots
from ocf.postgres.records import Report, State, parse_report, report_name

_NODE_SETTINGS = frozenset({
    "synchronous_standby_names", "synchronized_standby_slots", "primary_conninfo", "primary_slot_name", "wal_recycle",
    "listen_addresses", "cluster_name", "recovery_target_action", "recovery_target_inclusive",
})  # fmt: skip
"""Settings that depend on the role or the node, or that only a restore uses."""
_NAMED_SETTINGS = 8


def about_conflicts(replicas: Sequence[Replica]) -> Iterator[Finding]:
    """Report a database without a primary if only the administrator can decide which data to keep."""
    name = replicas[0].instance.resource
    if replicas[0].instance.agent != POSTGRESQL or any(each.instance.is_promoted for each in replicas):
        return
    texts = {each.instance.node: each.instance.attributes.get(report_name(name), "") for each in replicas}
    reports = {node: report for node, text in sorted(texts.items()) if (report := parse_report(text))}
    is_replaced = any(each.state is State.REFUSED and each.is_unsupervised for each in reports.values())
    if not is_replaced and not any(each.conflicts for each in reports.values()):
        return
    choices = [node for node, each in reports.items() if each.position or (each.system_id and not each.checkpoint)]
    commands = " or ".join(f"'crm resource force-promote {name} {node}'" for node in choices)
    yield Finding.of(
        WRONG,
        "replication.conflict",
        f"{name} has no primary, because its data was changed outside the cluster",
        "; ".join(f"{node} {_describe(each)}" for node, each in reports.items()),
        remedy=advise(
            f"Choose the data to keep, and run {commands}" if choices else "Complete the recovery by hand",
            risk="The changes that only other nodes have will leave the database.",
        ),
        resources=(name,),
        facts={"nodes": tuple(choices)},
    )


def _describe(report: Report) -> str:
    if report.state is State.REFUSED:
        return "has another database" if report.system_id else "has no usable database, such as an unfinished restore"
    if report.position is None:
        return "has no data" if report.state is State.EMPTY else f"is in the state '{report.state}'"
    origin = "was changed outside the cluster" if report.is_unsupervised else "has the replicated data"
    return f"{origin}, up to {report.position}"


def about_upkeep(replicas: Sequence[Replica]) -> Iterator[Finding]:
    """Check the archiver of one database. With Pacekeeper's agent, also check its slots and settings."""
    standbys = [each for each in replicas if not each.instance.is_promoted]
    for primary in (each for each in replicas if each.instance.is_promoted):
        yield from _about_archiver(primary)
        if primary.instance.agent == POSTGRESQL:
            yield from _about_slots(primary, standbys)
            yield from _about_commits(primary)
            yield from (finding for each in standbys for finding in _about_settings(primary, each))


def _about_archiver(primary: Replica) -> Iterator[Finding]:
    if (details := primary.details) is None:
        return
    subject = f"{primary.instance.resource} on {primary.instance.place}"
    waiting = f"{details.unarchived} WAL file(s) are waiting"
    remedy = advise("Check archive_command and the database's log")
    if details.failed_file:
        summary = f"{subject} cannot archive its WAL, so backups fall behind and its disk fills up"
        cause = f"archiving {details.failed_file} has failed, and {waiting}"
        yield _finding(primary, WRONG, "replication.archive-failing", summary, cause, remedy)
    elif details.unarchived >= BACKLOG_FILES:
        yield _finding(
            primary, RISK, "replication.archive-behind", f"the WAL archive of {subject} is behind", waiting, remedy
        )


def _about_commits(primary: Replica) -> Iterator[Finding]:
    if primary.details is not None and primary.details.unsynchronised:
        summary = f"a failover of {primary.instance.resource} can lose some acknowledged commits"
        cause = f"synchronous_commit is lowered for {', '.join(primary.details.unsynchronised)}"
        remedy = advise("Unless this is intended, reset it with ALTER ROLE or ALTER DATABASE")
        yield _finding(primary, RISK, "replication.commits-not-synchronous", summary, cause, remedy)


def _about_slots(primary: Replica, standbys: Sequence[Replica]) -> Iterator[Finding]:
    name = primary.instance.resource
    if slots := unprotected_slots(primary, standbys):
        summary = f"a failover of {name} would lose replication slots"
        remedy = advise(
            "Use failover slots (PostgreSQL 17 or newer) with a running consumer, or plan to create these slots again"
        )
        yield _finding(primary, RISK, "replication.slot-not-replicated", summary, ", ".join(slots), remedy)
    for each in standbys:
        unused = (
            [slot.name for slot in each.details.slots if not slot.is_synced and not slot.is_active]
            if each.details
            else []
        )
        if unused:
            summary = f"{name} on {each.instance.place} is a standby, but keeps WAL for unused replication slots"
            remedy = advise(f"If they are obsolete, drop them with pg_drop_replication_slot() on {each.instance.place}")
            yield _finding(each, RISK, "replication.slot-unused", summary, ", ".join(unused), remedy)


def _about_settings(primary: Replica, standby: Replica) -> Iterator[Finding]:
    if primary.details is None or standby.details is None:
        return
    here, there = primary.details.settings, standby.details.settings
    ignored = {*_NODE_SETTINGS, *primary.details.pending}  # The agent reports the primary's pending restart.
    names = sorted(name for name in {*here, *there} - ignored if here.get(name) != there.get(name))
    if not names:
        return

    def compare(name: str) -> str:
        values = here.get(name, "the default"), there.get(name, "the default")
        if any(each.startswith("#") for each in values):
            return name
        return f"{name} ({values[0]} on {primary.instance.node}, {values[1]} on {standby.instance.node})"

    resource = primary.instance.resource
    yield _finding(
        standby,
        RISK,
        "replication.settings-differ",
        f"{resource} would run with other settings after a failover to {standby.instance.place}",
        ", ".join(map(compare, names[:_NAMED_SETTINGS])) + (", and more" if names[_NAMED_SETTINGS:] else ""),
        advise(f"Make the same change on every node, or use the parameters 'settings' and 'hba' of {resource}"),
    )


def _finding(replica: Replica, level: str, code: str, summary: str, cause: str, remedy: Remedy) -> Finding:
    own = replica.instance
    return Finding.of(level, code, summary, cause, remedy=remedy, resources=(own.resource,), node=own.host)
