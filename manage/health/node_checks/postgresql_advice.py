"""The repairs for PostgreSQL's replication faults. They depend on the agent."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cib.values.attribute_names import base_name
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import RISK, Finding
from manage.resources.replication.postgresql_verdict import Fault
from manage.resources.replication.promotable_instances import POSTGRESQL, Instance
from manage.state.status.stopped_resources import listed
from pengine.working_set.cluster_model import Cluster

_MANUAL = "crm help manual databases"
_LOCK = "PGSQL.lock"
_REBUILD = "Rebuild the standby on {place} with pg_basebackup, because it cannot catch up"
_ADVICE = {
    Fault.AUTHENTICATION: "Correct the replication password on {place}, or the role and pg_hba.conf on the primary",
    Fault.UNREACHABLE: "Check the firewall and the network between {place} and the primary's database port",
    Fault.WAL_REMOVED: _REBUILD,
    Fault.DIVERGED: _REBUILD,
    Fault.REPLAY_PAUSED: "Unless a backup needs the pause, execute SELECT pg_wal_replay_resume() on {place}",
    Fault.REPLAY_LAG: "Check the disk load and long-running queries on {place}",
    Fault.LOW_SETTING: "Raise the setting on {place}, and restart that instance before any switchover",
    Fault.COMMITS_BLOCKED: "Repair or start a synchronous standby",
}
_AUTOMATIC = "The agent repairs this standby automatically. If the problem persists, check the database's log"
_ADVICE_FOR_OWN_AGENT = _ADVICE | {
    Fault.AUTHENTICATION: "The agent restores the password. If the problem persists, check the primary's pg_hba.conf",
    Fault.WAL_REMOVED: _AUTOMATIC,
    Fault.DIVERGED: _AUTOMATIC,
    Fault.COMMITS_BLOCKED: "Start a synchronous standby, correct any error that the agent reports, or end maintenance",
    Fault.LOW_SETTING: "Add the primary's value to the 'settings' parameter of {name}, which applies to all nodes",
}


def remedy_for(instance: Instance, fault: Fault) -> Remedy | None:
    """Return the repair for an instance's fault, if there is one."""
    text = (_ADVICE_FOR_OWN_AGENT if instance.agent == POSTGRESQL else _ADVICE).get(fault)
    return advise(text.format(place=instance.place, name=instance.resource)) if text else None


def about_lock_files(cluster: Cluster, instances: Sequence[Instance]) -> Iterator[Finding]:
    """Report where the pgsql agent's advice to remove its lock file is safe: only on the last primary."""
    running = {(each.resource, each.node) for each in instances}
    locked = {
        (base_name(each.resource_id), each.node.name)
        for each in cluster.failed_operations
        if _LOCK in (each.entry.exit_reason or "")
    }
    for name, node in sorted(locked - running):
        primaries = [each.node for each in instances if each.resource == name and each.is_promoted]
        latest = [each.name for each in cluster.nodes if each.attributes.get(f"{name}-data-status") == "LATEST"]
        current = primaries or latest
        if current == [node]:
            code, cause = "replication.locked", f"{node} was the last primary and has the current data"
            remedy = advise(f"Remove {_LOCK} only on {node}, and then clear the failure", "crm resource cleanup", name)
        else:
            code = "replication.rebuild-needed"
            cause = f"its data may have diverged from the current data{f' on {listed(current)}' if current else ''}"
            remedy = advise(f"Do not just remove the file. Once a primary runs, rebuild {node} (see '{_MANUAL}')")
        summary = f"{_LOCK} keeps {name} from starting on {node}"
        yield Finding.of(RISK, code, summary, cause, remedy=remedy, resources=(name,), node=node)
