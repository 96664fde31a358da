"""Promotes an instance, and maintains the primary's role, slots, wait set and record."""

import hashlib
import time
from contextlib import suppress
from typing import NoReturn

from msgspec.structs import replace

from ipc.system.waiting import wait_for
from ocf.agent import AgentError, Exit, fail
from ocf.postgres import config_copy, supervision, sync_rules, upkeep
from ocf.postgres.instance import FULL_CHECK_S, Instance
from ocf.postgres.promotion_rules import (
    HOLDER_SCORE,
    NEVER,
    PRIMARY_SCORE,
    after_promotion,
    after_restart,
    may_restart_unrecorded,
)
from ocf.postgres.queries import PrimaryStatus, QueryError
from ocf.postgres.records import Position, Record, Report, State, slot_name
from ocf.postgres.server import growing_pause
from ocf.postgres.sync_rules import Mode, SetStandbyNames, Situation, TakeBarrier, WriteRecord

_RECORD_S = 15.0
"""How long a promotion tries to write the record. The fencing of a lost node may be waiting for this action."""
_STEPS = 16
"""The most steps in one action. The next monitor continues."""
_RETRY_S = 0.05
_CHECKPOINT_S = 1.0
_BLOCKED_S = 0.25
"""How often a promotion checks whether queries block the replay of the remaining WAL."""
_LAG_CHECK_S = 2.0
_LEAVING_S = 10.0
"""How long a standby stays out of the wait set after its stop was announced."""
_TRIAL_S = 15.0
"""How long the standbys have to confirm a primary that was started by hand."""


def promote(instance: Instance) -> None:
    """Make the instance the primary. Raise AgentError unless it is known to hold every acknowledged commit."""
    memory, server = instance.memory, instance.server
    if not server.postmaster():
        instance.stop_server()
        instance.refresh()
        supervision.check_stopped_data(instance)
    elif server.is_ready() and not instance.is_steady():
        with suppress(QueryError):
            memory.is_misconfigured = not instance.queries.standby_status().configuration.can_reload
    memory.steady = memory.suspended = None
    former, record = _record_promotion(instance)
    if former is not None and former.primary not in instance.cluster.present:
        try:
            upkeep.keep_wal_of_lost_primary(instance)
        except (AgentError, OSError) as error:
            instance.warnings.append(f"the WAL archive may lack the last files of {former.primary}: {error}")
    instance.data.set_lineage(record.lineage)
    instance.data.unmark()
    if memory.resumes_with is None:
        _leave_recovery(instance, record)
        if memory.raised_limits or instance.config.has_old_limits():  # Only a primary can start with lower values.
            server.stop(instance.remaining_s / 2)
            instance.config.remove_old_files()
            instance.launch({})
    else:
        _resume(instance, memory.resumes_with)
    server.wait_until_ready(instance.remaining_s)
    if not server.postmaster():
        fail(Exit.GENERIC, server.exit_reason())
    memory.resumes_with = instance.config.standby_names()
    memory.was_stopped = False
    instance.publish(Report(State.PRIMARY, memory.token, addresses=memory.addresses), PRIMARY_SCORE)


def _record_promotion(instance: Instance) -> tuple[Record | None, Record]:
    """Write the promotion to the record, and return the previous and the new record."""
    cluster, memory, deadline = instance.cluster, instance.memory, time.monotonic() + _RECORD_S
    while True:
        error = "the cluster's state is not available"
        if instance.refresh() and not (error := supervision.declare(instance)):
            token, report = memory.token, cluster.reports.get(instance.node)
            report = report if report and report.token == token else Report(State.STARTING, token)
            verdict = instance.verdict(replace(report, is_misconfigured=memory.is_misconfigured))
            if verdict.score == NEVER:
                cluster.set_score(instance.node, NEVER)
                fail(Exit.GENERIC, f"not promoted: {verdict.reason or 'the instance may lack acknowledged commits'}")
            former = cluster.record
            if former is not None and can_resume(instance):
                if may_restart_unrecorded(cluster.state):
                    return former, former
                record = after_restart(former)
            else:
                memory.resumes_with = None
                record = after_promotion(former, instance.node, token, instance.data.system_id())
            if not (error := cluster.write_record(record)):
                return former, record
        if time.monotonic() > deadline:
            fail(Exit.GENERIC, f"cannot record the promotion: {error}")
        time.sleep(4 * _RETRY_S)


def can_resume(instance: Instance) -> bool:
    """Return whether the instance is the recorded primary, and can continue its timeline with the same standbys."""
    record, memory = instance.cluster.record, instance.memory
    return (
        record is not None
        and memory.resumes_with is not None
        and (record.primary, record.lineage) == (instance.node, instance.data.lineage())
        and record.vouches_for(instance.node, memory.token)
    )


def _resume(instance: Instance, standby_names: str) -> None:
    """Restart the server as the primary that it was. If that fails, its standbys can still take over."""
    memory = instance.memory
    instance.server.stop(instance.remaining_s / 4)
    instance.config.remove_old_files()
    instance.accept_settings()
    instance.config.write_primary_role(standby_names)
    instance.restore_access()
    memory.is_promoted, memory.waits_since, memory.leaving = True, None, {}
    instance.save()
    instance.installation.remove(instance.data.path / "standby.signal")
    instance.launch({})


def _leave_recovery(instance: Instance, record: Record) -> None:
    memory, server, data = instance.memory, instance.server, instance.data
    next_check = time.monotonic() + _BLOCKED_S

    def has_ended() -> bool:
        nonlocal next_check
        if data.is_standby():
            server.request_promotion()
            if time.monotonic() > next_check and server.is_ready():
                with suppress(QueryError):
                    instance.queries.end_queries_that_block_replay()
                next_check = time.monotonic() + _BLOCKED_S
        return not server.postmaster() or (not data.is_standby() and data.is_in_production())

    while True:
        if not server.postmaster():
            instance.launch_standby()
        if record.used_timeline > data.timeline():
            wait_for(
                lambda: server.recovering_segment() or server.is_ready() or not server.postmaster(),
                _RECORD_S,
                growing_pause,
            )
            data.reserve_timelines(record.used_timeline)
        memory.is_promoted, memory.waits_since, memory.role_digest, memory.leaving = True, None, "", {}
        memory.receiver = None
        instance.save()
        instance.config.write_primary_role(sync_rules.standby_names((), Mode(instance.call.text("mode"))))
        server.reload()
        if not wait_for(has_ended, instance.remaining_s - 1, growing_pause):
            fail(Exit.GENERIC, "PostgreSQL is still replaying WAL. Increase the timeout of the promote operation")
        instance.installation.remove(data.path / "promote")
        if server.postmaster():
            return
        # The server exits if the remaining WAL raises a setting such as max_connections.
        if data.primary_limits() == memory.primary_limits:
            fail(Exit.GENERIC, server.exit_reason())


def demote(instance: Instance) -> None:
    """Shut the primary down, which sends all WAL to the standbys. The next monitor starts the server as a standby."""
    if instance.server.postmaster():
        with suppress(QueryError):  # Clients can still write during this checkpoint, which shortens the final one.
            instance.queries.checkpoint(min(15, instance.remaining_s / 4))
    instance.stop_server()


def maintain(instance: Instance) -> None:
    """Check the primary and bring its replication up to date. Raises QueryError and AgentError."""
    supervision.end_maintenance(instance)
    has_state = instance.refresh()
    if has_state and (error := supervision.declare(instance)):
        instance.notes.append(f"cannot record that PostgreSQL was started outside the cluster: {error}")
    if (is_unconfirmed := supervision.needs_confirmation(instance)) and not _is_recorded_primary(instance):
        _reject(instance)
    instance.restore_access()
    status = instance.queries.primary_status()
    if not has_state or (is_unconfirmed and not _adopt(instance, status)):
        return
    is_settled = sync_rules.is_settled(_situation(instance, status))
    _update_wait_set(instance, status)
    _update_scores(instance)
    try:
        upkeep.archive_backlog(instance)
        if upkeep.apply_parameters(instance, status.configuration):
            is_settled = False
        if _update_roles(instance, status):
            is_settled = False
        _update_slots(instance, status)
        needs_copy = any(each.state is State.EMPTY for each in instance.cluster.reports.values())
        config_copy.offer(instance.installation, is_wanted=needs_copy and instance.call.flag("copy_config"))
        if status.checkpoint_timeline != status.timeline:  # pg_rewind reads the timeline of the last checkpoint.
            instance.queries.checkpoint(_CHECKPOINT_S)
        elif is_settled:
            is_async = instance.call.text("mode") == Mode.ASYNC
            instance.mark_steady(status.sender_pids, _LAG_CHECK_S if is_async else FULL_CHECK_S)
    except (QueryError, AgentError, OSError) as error:
        instance.notes.append(f"cannot configure the primary: {error}")
    _publish(instance, status)


def _publish(instance: Instance, status: PrimaryStatus) -> None:
    errors = []
    with suppress(AgentError, OSError):
        errors = upkeep.configuration_errors(instance, status.configuration)
    instance.warnings += errors
    if not status.configuration.can_reload:
        instance.warnings.append("until the configuration is corrected, commits block if a synchronous standby fails")
    if status.configuration.pending_restart:
        names = ", ".join(status.configuration.pending_restart)
        instance.notes.append(f"restart pending for {names}. Switch over with 'crm resource move'")
    report = Report(State.PRIMARY, instance.memory.token, addresses=instance.memory.addresses)
    instance.publish(replace(report, is_misconfigured=bool(errors)), PRIMARY_SCORE)


def release_lost_standbys(instance: Instance) -> None:
    """In maintenance, stop waiting for the standbys that have disconnected. Raises QueryError and AgentError."""
    server, data = instance.server, instance.data
    if not (server.postmaster() and server.is_ready()) or data.is_standby() or data.has_unfinished_restore():
        return
    if not instance.refresh() or not _is_recorded_primary(instance):
        return
    supervision.check_server(instance)
    supervision.declare(instance)
    status = instance.queries.primary_status()
    if supervision.needs_confirmation(instance):
        if instance.memory.on_trial:  # The time limit begins when maintenance ends.
            instance.memory.on_trial = time.monotonic(), instance.memory.on_trial[1]
        if not _has_own_wait_set(instance, status) or not _adopt(instance, status):
            return
    if sync_rules.is_settled(_situation(instance, status)):
        instance.mark_steady(status.sender_pids)
    _update_wait_set(instance, status)
    _update_scores(instance)
    _publish(instance, status)


def _is_recorded_primary(instance: Instance) -> bool:
    record, data = instance.cluster.record, instance.data
    wanted = (instance.node, data.system_id(), data.lineage())
    return record is not None and (record.primary, record.system_id, record.lineage) == wanted


def _has_own_wait_set(instance: Instance, status: PrimaryStatus) -> bool:
    return status.standby_names == instance.config.standby_names() and instance.config.has_role()


def _adopt(instance: Instance, status: PrimaryStatus) -> bool:
    """Return whether the standbys have confirmed a primary that was started by hand. Raise AgentError if none will."""
    memory = instance.memory
    since, replayed = memory.on_trial = memory.on_trial or (time.monotonic(), {})
    if not _has_own_wait_set(instance, status):
        _reject(instance)  # Commits may not wait for the holders.
    if memory.has_declared and sync_rules.is_confirmed(_situation(instance, status), replayed):
        instance.server.adopt()
        instance.data.unmark()
        memory.on_trial = None
        return True
    if time.monotonic() > since + _TRIAL_S:
        _reject(instance)
    replayed |= {name: slot.replayed for name, slot in status.slots.items() if slot.replayed and name not in replayed}
    return False


def _reject(instance: Instance) -> NoReturn:
    instance.publish(Report(State.STARTING, instance.memory.token, is_unsupervised=True), NEVER)
    fail(Exit.FAILED_PROMOTED, "PostgreSQL was started or promoted outside the cluster")


def _update_wait_set(instance: Instance, status: PrimaryStatus) -> None:
    memory = instance.memory
    is_final, barrier = memory.suspended is not None, None
    if not instance.config.has_role():  # Release 1.1 kept the wait set in another file.
        instance.config.write_primary_role(status.standby_names)
    for _ in range(_STEPS):
        match sync_rules.next_step(replace(_situation(instance, status), is_final=is_final, barrier=barrier)):
            case None:
                break
            case WriteRecord(record):
                if error := instance.cluster.write_record(record):
                    instance.notes.append(f"cannot change the synchronous standbys: {error}")
                    break
                is_final = True
                if instance.in_maintenance and instance.call.text("mode") == Mode.SYNC:
                    memory.suspended = sync_rules.wait_set(instance.config.standby_names(), record.suspended)
                barrier = None  # The write has read new reports, whose tokens may be newer than the barrier.
                continue
            case SetStandbyNames(value):
                if not status.standby_names or not value:
                    memory.waits_since = None
                if memory.suspended:
                    memory.suspended = sync_rules.wait_set(value, memory.suspended)
                memory.resumes_with = None
                instance.save()
                instance.config.write_primary_role(value)
                instance.server.reload()
                barrier = None
            case TakeBarrier():
                if (barrier := _take_barrier(instance, status)) is None:
                    break
            case _:
                time.sleep(_RETRY_S)
        status = instance.queries.primary_status()
    memory.resumes_with = instance.config.standby_names()
    if status.standby_names == sync_rules.BLOCK_COMMITS:
        instance.notes.append("commits are blocked until a standby is in sync")
        instance.queries.free_connections()  # That standby may first need an ordinary connection for pg_rewind.


def _situation(instance: Instance, status: PrimaryStatus) -> Situation:
    cluster, memory = instance.cluster, instance.memory
    leaving = {node for node, since in memory.leaving.items() if time.monotonic() < since + _LEAVING_S}
    return Situation(
        node=instance.node,
        token=memory.token,
        mode=Mode(instance.call.text("mode")),
        max_lag=instance.call.number("max_lag_mb") << 20,
        position=Position(status.timeline, status.flushed),
        standby_names=status.standby_names,
        slots=status.slots,
        nodes=cluster.state.nodes,
        # In maintenance, a standby keeps running while its node is outside the cluster.
        available=cluster.state.nodes if instance.in_maintenance else cluster.present - leaving,
        is_final=memory.suspended is not None,
        in_maintenance=instance.in_maintenance,
        reports=cluster.reports,
        record=_own_record(instance, status),
        has_just_started=status.writable_s < 2 * instance.call.number("replication_timeout"),
        can_reload=status.configuration.can_reload,
    )


def _own_record(instance: Instance, status: PrimaryStatus) -> Record:
    """Return the record to build on, even if it was deleted or reverted. Raise AgentError if it has a later primary."""
    record, lineage, system_id = instance.cluster.record, instance.data.lineage() or 0, instance.data.system_id()
    if record is None or record.system_id != system_id or record.lineage < lineage:
        generation = record.generation if record else 0
        return Record(generation=generation, system_id=system_id, primary=instance.node, holders={}, lineage=lineage)
    if (record.lineage, record.floor.timeline) > (lineage, status.timeline):
        instance.cluster.set_score(instance.node, NEVER)
        fail(Exit.FAILED_PROMOTED, f"the instance on {record.primary} was promoted after this one")
    return record


def _take_barrier(instance: Instance, status: PrimaryStatus) -> int | None:
    """Return an LSN after which all commits wait for the wait set, or None if that is not yet certain."""
    memory = instance.memory
    if instance.config.write_primary_role(status.standby_names):  # An interrupted action left another value.
        instance.server.reload()
        memory.waits_since = None
        return None
    if memory.waits_since is None:
        memory.waits_since = status.inserted
    if status.checkpoint_start < memory.waits_since:
        instance.queries.checkpoint(_CHECKPOINT_S)
    status = instance.queries.primary_status()
    # The status reads its fields in no defined order, so the position needs a later query.
    return instance.queries.primary_status().flushed if status.checkpoint_start >= memory.waits_since else None


def _update_scores(instance: Instance) -> None:
    """Set the standbys' scores. A running standby would do so only at its next monitor, and a stopped one never."""
    record = instance.cluster.record
    for node, report in instance.cluster.reports.items():
        if record is not None and node != instance.node:
            can_take_over = record.is_in_sync(node, report.token) and not report.is_misconfigured
            instance.cluster.set_score(node, HOLDER_SCORE if can_take_over else NEVER)


def _update_roles(instance: Instance, status: PrimaryStatus) -> bool:
    """Write the agent's roles if they or the password have changed, and return whether that was necessary."""

    def digest(roles: str) -> str:
        return hashlib.sha256((roles + instance.call.text("replication_password")).encode()).hexdigest()

    if digest(status.roles) == instance.memory.role_digest:
        return False
    instance.memory.role_digest = digest(instance.queries.ensure_roles())
    return True


def _update_slots(instance: Instance, status: PrimaryStatus) -> None:
    """Keep a slot for each node with an instance and each absent member. A lost slot is renewed when it is needed."""
    nodes = {name: node for name, node in instance.cluster.state.nodes.items() if name != instance.node}
    reports = {name: report for name, report in instance.cluster.reports.items() if name in nodes}
    active = {slot_name(name) for name, each in reports.items() if each.state not in (State.STOPPED, State.REFUSED)}
    absent = {name for name, node in nodes.items() if not node.is_present and not node.is_remote}
    wanted = set(map(slot_name, absent | reports.keys()))
    known = set(map(slot_name, nodes))
    dropped = {name for name, slot in status.slots.items() if name not in known or (slot.is_lost and name in active)}
    if dropped or wanted - status.slots.keys():
        instance.queries.change_slots(dropped, wanted)
