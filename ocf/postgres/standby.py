"""Brings an unpromoted instance closer to streaming from the primary, and publishes whether it may be promoted."""

import time

from msgspec.structs import replace

from ocf.agent import Exit, fail
from ocf.postgres import repairs, supervision, upkeep
from ocf.postgres.data_directory import DIGEST_LENGTH
from ocf.postgres.instance import Instance
from ocf.postgres.primary import can_resume
from ocf.postgres.promotion_rules import HOLDER_SCORE, PRIMARY_SCORE
from ocf.postgres.queries import QueryError, SourceStatus, StandbyStatus
from ocf.postgres.records import Position, Record, Report, State
from ocf.postgres.repair_rules import (
    Repair,
    Wal,
    can_send_wal,
    choose_repair,
    parse_history,
    segment_before,
    shared_end,
)
from ocf.processes import process

_READY_S = 1.0
_CONNECT_S = 0.15
"""The time that a standby normally needs to connect. Waiting for it saves a monitor interval."""
_READ_FILES_S = 5.0
"""How long a server that accepts no queries must stay at one WAL file before the agent reads the files itself."""
_STALLED_S = 10.0
"""How long recovery must wait for WAL that the primary has removed before the standby is cloned."""
_STALLED_FORK_S = 4.0
"""How long a standby may stay at the end of an old timeline, although it can reach the primary."""
_STALLED_SEGMENT_S = 30.0
"""The same for a server that accepts no queries, whose progress is known only in whole WAL files."""
_AWAIT_PROMOTION_S = 120.0
"""How long a former primary stays down to keep its unlogged tables. Other nodes may need its position after that."""


def maintain(instance: Instance) -> Report | None:
    """Take the next steps and publish the result. Return None if the cluster's state is unavailable.

    Raises QueryError and AgentError.
    """
    if instance.memory.expects_server and not instance.server.postmaster():
        _handle_exit(instance)
    if not instance.refresh():
        return None
    if instance.cluster.state.nodes[instance.node].is_remote:
        fail(Exit.NOT_INSTALLED, "remote and guest nodes cannot run this agent. Ban the database from this node")
    supervision.check_connection(instance, was_unmonitored=False)
    memory, report = instance.memory, _advance(instance)
    if error := supervision.declare(instance):
        fail(Exit.GENERIC, f"cannot record that the data was changed outside the cluster: {error}")
    upkeep.archive_backlog(instance)
    report = replace(
        report,
        token=memory.token,
        is_unsupervised=supervision.is_unsupervised(instance),
        is_misconfigured=memory.is_misconfigured and memory.expects_server,
        is_repair_blocked=instance.is_repair_blocked,
        addresses=memory.addresses,
    )
    record = instance.cluster.record
    if record is None and (system_id := instance.data.system_id()):
        report = replace(report, lineage=instance.data.lineage(), system_id=system_id)
    elif record is not None and report.position:
        report = replace(report, generation=record.generation)
    elif report.state in (State.STARTING, State.STANDBY) and not _record_with_primary(instance):
        report = instance.with_checkpoint(report)
    verdict = instance.verdict(report)
    if verdict.reason:
        instance.notes.append(f"not promoted: {verdict.reason}")
    # Constraints use the score, so the primary's maintenance must not change it. A promotion checks the verdict.
    is_suspended = record is not None and record.suspended.get(instance.node) == memory.token
    keeps_score = is_suspended and report.state is State.STREAMING and not report.is_misconfigured
    instance.publish(replace(report, conflicts=verdict.conflicts), HOLDER_SCORE if keeps_score else verdict.score)
    return report


def _handle_exit(instance: Instance) -> None:
    """Raise AgentError for a server that has exited, unless the agent can remove the cause."""
    has_new_limits = instance.data.system_id() and instance.data.primary_limits() != instance.memory.primary_limits
    if not has_new_limits:
        if not instance.jobs.is_rewind_unconfirmed():
            fail(Exit.GENERIC, instance.server.exit_reason())
        instance.jobs.conclude_rewind(succeeded=False)
    instance.stop_server()


def _advance(instance: Instance) -> Report:
    memory, server = instance.memory, instance.server
    if not memory.expects_server:
        if kind := instance.jobs.running():
            memory.last_job = time.monotonic()
            return repairs.job_report(instance, kind)
        instance.jobs.stop()  # A survivor would occupy the replication slot, or write to the data directory.
    record = _record_with_primary(instance)
    if refusal := _refusal(instance):
        instance.stop_server()
        supervision.check_stopped_data(instance)
        advice = "Move the directory away, and the node will clone the primary" if record else "It is left unchanged"
        instance.notes.append(f"{refusal}. {advice}")
        return Report(
            State.REFUSED, system_id="" if instance.data.has_unfinished_restore() else instance.data.system_id()
        )
    if not memory.expects_server:
        instance.jobs.install_new_directory()
        supervision.check_stopped_data(instance)
        supervision.declare(instance)  # The start may fail.
        if instance.data.is_empty() or instance.jobs.is_damaged():
            return repairs.obtain_data(instance, record)
        if record is None and (report := _await_promotion(instance)):
            return report
        instance.launch_standby()
        server.wait_until_ready(_READY_S)
    _choose_source(instance, record)
    if not server.postmaster() or not server.is_ready():
        return _check_startup(instance, record)
    instance.jobs.conclude_rewind(succeeded=True)
    server.adopt()
    instance.restore_access()
    status = instance.queries.standby_status()
    memory.is_misconfigured = not status.configuration.can_reload
    memory.receiver = process(status.receiver_pid) if status.receiver_pid else None
    has_changed = upkeep.apply_parameters(instance, status.configuration)
    if _needs_restart(instance, status):
        instance.stop_server()
        instance.launch_standby()
        _choose_source(instance, record)
        return Report(State.STARTING)
    instance.notes += [
        f"{name} is raised to {value} until the primary's value is lowered"
        for name, value in memory.raised_limits.items()
    ]
    if record is None:
        return _position_report(instance, status)
    report = _follow(instance, record, status)
    if has_changed:
        memory.steady = None
    return report


def _await_promotion(instance: Instance) -> Report | None:
    """Return a report if the server must stay down until its promotion. Recovery empties unlogged tables."""
    data, token = instance.data, instance.memory.token
    if not (can_resume(instance) and data.has_written_shutdown_checkpoint() and data.filled_unlogged_tables()):
        return None
    report = instance.with_checkpoint(Report(State.STOPPED, token))
    if instance.verdict(report).score != PRIMARY_SCORE or _unchanged_s(instance, "down", token) >= _AWAIT_PROMOTION_S:
        return None
    instance.notes.append("PostgreSQL stays stopped until its promotion, so that the unlogged tables keep their rows")
    return report


def _refusal(instance: Instance) -> str:
    data, record = instance.data, instance.cluster.record
    system_id = data.system_id()
    if not system_id and not data.is_empty() and not instance.jobs.is_damaged():
        return f"{data.path} is neither empty nor a PostgreSQL data directory"
    if system_id and record is not None and system_id != record.system_id:
        return f"{data.path} holds another database (system identifier {system_id}, expected {record.system_id})"
    if data.has_unfinished_restore():
        return f"{data.path} holds a restored backup, whose recovery must be completed outside the cluster"
    return ""


def _record_with_primary(instance: Instance) -> Record | None:
    """Return the record if its primary is running on another node."""
    record = instance.cluster.record
    if record is None or record.primary == instance.node:
        return None
    report = instance.cluster.reports.get(record.primary)
    return record if report is not None and report.state is State.PRIMARY else None


def _choose_source(instance: Instance, record: Record | None) -> None:
    cluster = instance.cluster
    if cluster.record and cluster.record.primary in cluster.present - cluster.reports.keys():
        return  # The primary's node is joining a new DC, which must not interrupt replication.
    may_follow = record is not None and instance.data.lineage() == record.lineage and not instance.data.is_marked()
    host = cluster.host_of(record.primary) if record and may_follow else ""
    if record is not None:
        instance.memory.resumes_with, instance.memory.source = None, record.primary
        instance.memory.was_stopped = False
        try:
            upkeep.take_over_backlog(instance)
        except OSError as error:
            instance.notes.append(f"the WAL archive may lack files that are marked as ready in pg_wal: {error}")
    if instance.config.write_standby_role(instance.node, host):
        instance.server.reload()
        if host:
            time.sleep(_CONNECT_S)


def _needs_restart(instance: Instance, status: StandbyStatus) -> bool:
    """Return whether a changed setting, here or on the primary, requires a restart."""
    memory, configuration = instance.memory, status.configuration
    if upkeep.configuration_errors(instance, configuration):
        return False  # The server would not start again.
    if configuration.pending_restart:
        return True
    if not status.is_paused and not memory.raised_limits:
        return False
    limits = instance.data.primary_limits()
    return limits != memory.primary_limits or instance.config.raised_limits(limits) != memory.raised_limits


def _position_report(instance: Instance, status: StandbyStatus) -> Report:
    if status.sender or not status.is_drained:
        return Report(State.STANDBY)
    data = instance.data
    return Report(
        State.STANDBY,
        position=data.wal(status.replayed).end,
        system_id=data.system_id(),
        lineage=data.lineage(),
        digest=data.digest(status.replayed),
    )


def _follow(instance: Instance, record: Record, status: StandbyStatus) -> Report:
    memory = instance.memory
    if status.slots:  # The slots of a former primary would retain WAL.
        instance.queries.change_slots(status.slots)
    if status.sender == instance.cluster.host_of(record.primary) and status.timeline:
        memory.waiting_at = {}
        if status.timeline == record.floor.timeline:
            memory.rewinds, memory.last_job = 0, None
            if record.is_in_sync(instance.node, memory.token):
                instance.mark_steady([status.receiver_pid or 0])
        return Report(State.STREAMING, timeline=status.timeline)
    data, own = instance.data, instance.data.wal(status.replayed)
    if not status.is_drained or (source := repairs.query_source(instance, record)) is None:
        return Report(State.STANDBY)
    if not supervision.declare(instance):
        memory.has_declared = True  # This primary's data is current. A later crash must not wait for a comparison.
    primary = Wal(parse_history(source.history), Position(source.timeline, source.flushed))
    shared = shared_end(own, primary)
    try:
        has_same_wal = _has_same_wal(instance, record, source, shared.lsn) if shared else None
    except QueryError as error:
        instance.notes.append(f"cannot compare the WAL with {record.primary}: {error}")
        return Report(State.STANDBY)
    repair = choose_repair(
        own,
        primary,
        record,
        lineage=data.lineage() or 0,
        lacks_wal=_lacks_wal(instance, source, primary, own.end),
        failed_rewinds=memory.rewinds,
        is_unsupervised=data.is_marked(),
        has_same_wal=has_same_wal,
    )
    if repair is Repair.NONE:
        data.set_lineage(record.lineage)
        data.unmark()
        if own.end in primary.history and _unchanged_s(instance, "fork", str(own.end)) >= _STALLED_FORK_S:
            _drop_incomplete_record(instance, own.end)
        _choose_source(instance, record)
        return Report(State.STANDBY)
    if repair is Repair.REWIND and shared is not None:
        kept_wal = data.segments_between(shared, own.end)
        return repairs.start_copy(instance, record, source, State.REWINDING, kept_wal) or Report(State.STANDBY)
    return repairs.start_copy(instance, record, source, State.CLONING) or Report(State.STANDBY)


def _drop_incomplete_record(instance: Instance, end: Position) -> None:
    """Restart a standby whose WAL ends with the first part of a record, where the primary began a new timeline.

    If the rest would be in the next WAL file, as after a full disk, PostgreSQL keeps waiting for it.
    """
    if instance.data.has_bytes_after(end):
        instance.stop_server()
        instance.data.erase_bytes_after(end)
        instance.launch_standby()
        instance.server.wait_until_ready(instance.remaining_s / 4)


def _has_same_wal(instance: Instance, record: Record, source: SourceStatus, lsn: int) -> bool | None:
    """Compare the WAL before an LSN with the primary's. Return None if either lacks the file. Raises QueryError."""
    host = instance.cluster.host_of(record.primary)
    theirs = instance.queries.source_digest(host, *segment_before(lsn, source.segment_bytes))[:DIGEST_LENGTH]
    own = instance.data.digest(lsn)
    return own == theirs if own and theirs else None


def _check_startup(instance: Instance, record: Record | None) -> Report:
    """Handle a server that accepts no queries.

    This can last until it receives more WAL: after a rewind, or if a transaction with many subtransactions was open.
    """
    segment = instance.server.recovering_segment()
    waited_s = _unchanged_s(instance, "segment", segment) if segment else 0
    if not instance.jobs.is_rewind_unconfirmed():
        if waited_s < _READ_FILES_S or (end := instance.data.read_end_of_wal(segment)) is None:
            return Report(State.STARTING)
        status = StandbyStatus(is_drained=True, replayed=end)
        return _position_report(instance, status) if record is None else _follow(instance, record, status)
    if record is None:
        return Report(State.EMPTY)
    source = repairs.query_source(instance, record)
    if source and waited_s >= _STALLED_SEGMENT_S and all(segment[8:] < each[8:] for each in source.segments):
        instance.stop_server()
        instance.jobs.conclude_rewind(succeeded=False)
    return Report(State.STARTING)


def _lacks_wal(instance: Instance, source: SourceStatus, primary: Wal, end: Position) -> bool:
    if can_send_wal(primary, source.segments, source.segment_bytes, end):
        return False
    instance.notes.append("the primary has removed WAL that this standby needs")
    return _unchanged_s(instance, "lsn", str(end.lsn)) >= _STALLED_S


def _unchanged_s(instance: Instance, measure: str, value: str) -> float:
    """Return for how long a measure of the recovery's progress has had this value."""
    seen = instance.memory.waiting_at
    if measure not in seen or seen[measure][0] != value:
        seen[measure] = value, time.monotonic()
    return time.monotonic() - seen[measure][1]
