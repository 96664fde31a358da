"""Detects that an administrator has started, stopped, promoted, restored or replaced an instance.

Any such change ends the instance's token. If the instance may also have accepted writes, it is marked as unsupervised,
and `declare` makes the next promotion compare the data of all instances.
"""

from ocf.postgres.instance import Instance
from ocf.postgres.promotion_rules import NEVER, after_maintenance, after_unsupervised_run
from ocf.processes import lives

_WRITE_ATTEMPTS = 3


def check_server(instance: Instance, *, was_unmonitored: bool = False) -> None:
    """Check that the running server is the one that the agent started, and that it has kept its role.

    A server that has exited counts as crashed, unless no monitor was running at the time.
    """
    memory, postmaster = instance.memory, instance.server.postmaster()
    if postmaster is None:
        if memory.expects_server and was_unmonitored:
            memory.is_started = memory.is_promoted = memory.expects_server = False
            _handle_change(instance, may_have_run=True)
        return
    is_primary = not instance.data.is_standby()
    if not memory.is_started and _has_only_lost_memory(instance, is_primary):
        memory.postmaster, memory.is_promoted, memory.token = postmaster, is_primary, ""
    if postmaster != memory.postmaster or (is_primary and not memory.is_promoted):
        _handle_change(instance, may_have_run=True)
        memory.postmaster, memory.is_promoted = postmaster, is_primary
        memory.raised_limits, memory.waits_since, memory.on_trial = {}, None, None
    memory.is_started = memory.expects_server = True


def _has_only_lost_memory(instance: Instance, is_primary: bool) -> bool:
    if instance.memory.fingerprint or not instance.server.was_started_by_agent():
        return False
    record = instance.cluster.record if instance.cluster.refresh() else None
    is_recorded = record is None or record.primary == instance.node
    return not is_primary or (is_recorded and not instance.config.has_standby_role())


def check_stopped_data(instance: Instance) -> None:
    """Check that the data directory is as the agent left it. The cluster's state must be up to date."""
    memory, data, record = instance.memory, instance.data, instance.cluster.record
    fingerprint = data.fingerprint()
    is_holder = record is not None and record.vouches_for(instance.node, memory.token)
    has_lost_data = is_holder and record is not None and record.system_id != data.system_id()
    if fingerprint == memory.fingerprint and not has_lost_data:
        return
    # After a reboot, only the files can show a change.
    was_promoted = not data.is_standby() and instance.config.has_standby_role()
    has_changed = bool(memory.fingerprint) or was_promoted or not instance.server.was_started_by_agent()
    _handle_change(instance, may_have_run=has_changed and instance.server.has_ever_run())
    memory.fingerprint = fingerprint


def check_connection(instance: Instance, *, was_unmonitored: bool) -> None:
    """End a standby's token if it lost its primary during maintenance, which may have run on without it."""
    memory, record = instance.memory, instance.cluster.record
    if memory.receiver is None or lives(memory.receiver):
        return
    memory.receiver = None
    if was_unmonitored or (record is not None and instance.cluster.is_in_maintenance(record.primary)):
        _handle_change(instance, may_have_run=False)


def end_maintenance(instance: Instance) -> None:
    """Make the standbys holders again if this primary has waited for them throughout maintenance."""
    cluster, waited = instance.cluster, instance.memory.suspended
    if waited is None:
        return
    instance.memory.suspended = None  # From now on, releasing a standby needs a new final write.
    instance.save()
    for _ in range(_WRITE_ATTEMPTS):  # The probe of another node may write at the same time.
        if cluster.refresh() and (record := cluster.record):
            changed = after_maintenance(record, instance.node, waited)
            if changed == record or not cluster.write_record(changed):
                return


def _handle_change(instance: Instance, *, may_have_run: bool) -> None:
    data, cluster = instance.data, instance.cluster
    instance.renew_token()
    instance.memory.has_declared = False
    record = cluster.record if cluster.refresh() else None
    if record is None or record.primary != instance.node or not instance.server.postmaster():
        cluster.set_score(instance.node, NEVER)
    if not may_have_run or not data.system_id() or (record is not None and record.system_id != data.system_id()):
        return
    is_ahead = record is not None and (record.primary == instance.node or data.timeline() > record.floor.timeline)
    if is_ahead or not data.is_standby() or data.has_left_recovery():
        data.mark()


def needs_confirmation(instance: Instance) -> bool:
    """Return whether a running primary was started or promoted by hand, and has not been adopted."""
    return instance.data.is_marked() or not instance.server.was_started_by_agent()


def is_unsupervised(instance: Instance) -> bool:
    """Return whether the instance may have changes that the record does not know, and that are not yet abandoned."""
    data, record = instance.data, instance.cluster.record
    if record is not None and (system_id := data.system_id()) != record.system_id:
        return bool(system_id) and record.primary == instance.node  # for example, after pg_upgrade
    if data.has_unfinished_restore():
        return record is not None and instance.node in record.listed
    return data.is_marked()


def declare(instance: Instance) -> str:
    """Record that the instance is unsupervised. Return the reason if the record cannot be written, or "".

    This is repeated while another node reports a primary, because that report may be outdated.
    """
    cluster = instance.cluster
    if instance.memory.has_declared or not is_unsupervised(instance):
        return ""
    if (record := cluster.record) is None:  # The first record will be based on this instance's report.
        instance.memory.has_declared = True
        return ""
    is_same_database = record.system_id == instance.data.system_id()
    timeline = instance.backlog.archived_timeline() if is_same_database else 0
    changed = after_unsupervised_run(record, instance.node, cluster.reports, timeline)
    if changed != record and (error := cluster.write_record(changed)):
        return error
    instance.memory.has_declared = not any(changed.holders.values())
    for node in record.holders:
        if not changed.holders[node] and not (node == instance.node and instance.memory.is_promoted):
            cluster.set_score(node, NEVER)
    return ""
