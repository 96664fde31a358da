"""Starts the jobs that give an instance usable data: a new database, a clone or a rewind."""

import time
from collections.abc import Sequence

from ocf.postgres import config_copy
from ocf.postgres.instance import Instance
from ocf.postgres.promotion_rules import NEVER
from ocf.postgres.queries import QueryError, SourceStatus
from ocf.postgres.records import Record, Report, State, record_set_name, slot_name

_JOB_PAUSE_S = 5.0
"""The pause before a failed job is repeated."""


def query_source(instance: Instance, record: Record) -> SourceStatus | None:
    """Query the primary. Add a note and return None if this instance must not copy from it."""
    host = instance.cluster.host_of(record.primary)
    instance.memory.addresses = instance.queries.source_addresses(host) or instance.memory.addresses
    try:
        source = instance.queries.source_status(host)
    except QueryError as error:
        instance.notes.append(f"cannot replicate from {record.primary}: {error}")
        return None
    if source.system_id != record.system_id:
        instance.notes.append(f"cannot replicate from {record.primary}: the server at {host} has another database")
        return None
    if not source.is_supervised:
        instance.notes.append(f"waiting, because PostgreSQL on {record.primary} was started outside the cluster")
        return None
    return source


def obtain_data(instance: Instance, record: Record | None) -> Report:
    """Clone the primary, or create the database if it is new."""
    cluster, initial = instance.cluster, instance.call.text("initial_primary")
    if record is not None:
        source = query_source(instance, record)
        if source is None or not _obtain_configuration(instance, record):
            return Report(State.EMPTY)
        return start_copy(instance, record, source, State.CLONING) or Report(State.EMPTY)
    is_new = cluster.record is None and all(each.lineage is None for each in cluster.reports.values())
    if is_new and initial not in cluster.state.nodes:
        instance.notes.append(f"initial_primary is {initial!r}, expected the node that has or creates the database")
    elif (last := cluster.record) and all(_is_empty(instance, node) for node in last.listed):
        command = f"crm configure delete {record_set_name(cluster.record_owner)}"
        instance.notes.append(f"no node has the data. Mount or restore it. To create a new database, run '{command}'")
    elif not is_new or initial != instance.node or not instance.data.is_empty():
        instance.notes.append("waiting for a primary to clone")
    elif _may_start(instance, State.INITIALIZING, 0):
        instance.jobs.start(State.INITIALIZING)
        return job_report(instance, State.INITIALIZING)
    return Report(State.EMPTY)


def _is_empty(instance: Instance, node: str) -> bool:
    report = instance.cluster.reports.get(node)
    return report is not None and report.state is State.EMPTY


def _obtain_configuration(instance: Instance, record: Record) -> bool:
    """Copy the primary's configuration directory unless the agent has already used this node's. Return the success."""
    installation = instance.installation
    if not instance.call.flag("copy_config"):
        return True
    if installation.config_candidates()[-1].is_file() and instance.access_rules.block() is not None:
        return True
    if error := config_copy.fetch(installation, instance.queries, instance.cluster.host_of(record.primary)):
        instance.notes.append(f"cannot copy the configuration from {record.primary}: {error}")
    return not error


def start_copy(
    instance: Instance, record: Record, source: SourceStatus, kind: State, kept_wal: Sequence[str] = ()
) -> Report | None:
    """Start a rewind or a clone. Return None if it cannot start yet."""
    host, slot = instance.cluster.host_of(record.primary), slot_name(instance.node)
    if source.checkpoint_timeline != source.timeline or slot not in source.slots:
        instance.notes.append(f"waiting for a checkpoint and a replication slot on {record.primary}")
        return None
    wal_bytes = (len(source.segments) + len(kept_wal)) * source.segment_bytes
    try:
        size = instance.queries.source_bytes(host) if kind is State.CLONING else wal_bytes
    except QueryError as error:
        instance.notes.append(f"cannot determine the size of the database on {record.primary}: {error}")
        return None
    if not _may_start(instance, kind, size, source.tablespaces):
        return None
    instance.renew_token()
    instance.cluster.set_score(instance.node, NEVER)
    instance.memory.rewinds += kind is State.REWINDING
    instance.stop_server()
    instance.jobs.start(kind, instance.queries.conninfo(host), slot, kept_wal, source.tablespaces)
    return job_report(instance, kind)


def _may_start(instance: Instance, kind: State, copied_bytes: int, tablespaces: Sequence[str] = ()) -> bool:
    memory = instance.memory
    if memory.last_job is not None and time.monotonic() < memory.last_job + _JOB_PAUSE_S:
        instance.notes.append(f"{kind} will be retried: {instance.jobs.error() or 'the last attempt was incomplete'}")
        return False
    if obstacle := instance.jobs.obstacle(kind, copied_bytes, tablespaces):
        instance.notes.append(f"{kind} is not possible: {obstacle}")
        instance.is_repair_blocked = True
        return False
    memory.last_job = time.monotonic()
    return True


def job_report(instance: Instance, kind: State) -> Report:
    """Return the report for a running job, and add its progress to the notes."""
    record = instance.cluster.record
    instance.notes.append(f"{kind} from {record.primary}: {instance.jobs.progress()}" if record else "running initdb")
    return Report(kind)
