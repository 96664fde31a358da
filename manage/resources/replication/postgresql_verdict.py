"""Decides the replication state of a PostgreSQL instance from the servers' answers and the agent's attributes (pure).

The servers show whether replication works. The attributes show whether the agent would promote the instance. A standby
is in sync only if both agree.
"""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

from manage.resources.replication.postgresql import PostgresState
from manage.resources.replication.promotable_instances import PAF, PGSQL, POSTGRESQL, Instance
from manage.resources.replication.sync_states import Sync
from manage.state.status.replication_status import WalStatus
from ocf.postgres.records import Report, State, note_name, parse_report, report_name, slot_name

LAG_BYTES_MAX = 16 << 20
"""The lag that is normal for replay and for asynchronous replication: one WAL segment."""
_PGSQL_STATES = {
    "STREAMING|SYNC": Sync.IN_SYNC,
    "STREAMING|QUORUM": Sync.IN_SYNC,
    "STREAMING|ASYNC": Sync.ASYNCHRONOUS,
    "STREAMING|POTENTIAL": Sync.ASYNCHRONOUS,
    "DISCONNECT": Sync.BROKEN,
    "LATEST": Sync.UNKNOWN,  # left over from the time when this standby was the primary
}


class Fault(StrEnum):
    """A recognised cause of a PostgreSQL replication problem."""

    AUTHENTICATION = "authentication"
    UNREACHABLE = "unreachable"
    WAL_REMOVED = "wal-removed"
    DIVERGED = "diverged"
    REPLAY_PAUSED = "replay-paused"
    REPLAY_LAG = "replay-lag"
    LOW_SETTING = "low-setting"
    COMMITS_BLOCKED = "commits-blocked"
    NOT_PROMOTABLE = "not-promotable"
    REPAIR_BLOCKED = "repair-blocked"


_RECEIVER_ERRORS = {
    Fault.AUTHENTICATION: ("authentication failed", "no password supplied", "pg_hba.conf", "not permitted to log in"),
    Fault.WAL_REMOVED: ("has already been removed", "can no longer"),
    Fault.DIVERGED: ("timeline", "system identifier differs", "is ahead of the WAL flush position"),
    Fault.UNREACHABLE: ("timeout", "timed out", "Connection refused", "No route", "unreachable", "translate host"),
}
"""Parts of PostgreSQL's messages. The receiver reports most of them with the same SQLSTATE."""


class Verdict(NamedTuple):
    """An instance's replication state, with the evidence for display."""

    sync: Sync
    detail: str
    fault: Fault | None = None


def wal_status(state: PostgresState | None, primary: PostgresState | None) -> WalStatus | None:
    """Return the values that the interfaces show for a server, or None if it did not answer."""
    if state is None or not state.role:
        return None
    if state.role == "primary":
        return WalStatus("primary", state.timeline, blocked_commits=len(state.waiting))
    receive = replay = None
    if primary is not None and primary.role == "primary" and primary.system_id == state.system_id:
        receive, replay = (max(0, primary.position - each) for each in (state.position, state.replayed))
    return WalStatus("standby", state.timeline, receive, replay, state.is_paused, receiver_error=state.error)


def agent_note(instance: Instance) -> str:
    """Return the message for the administrator that Pacekeeper's agent has published, if any."""
    return instance.attributes.get(note_name(instance.resource), "") if instance.agent == POSTGRESQL else ""


def is_recorded_as_asynchronous(instance: Instance) -> bool:
    """Return whether the pgsql agent's attributes list a standby as asynchronous."""
    recorded = _by_pgsql_attributes(instance)
    return recorded is not None and recorded.sync is Sync.ASYNCHRONOUS


def judge_primary(state: PostgresState | None) -> Verdict:
    """Return the state of a promoted instance."""
    if state is not None and state.role == "standby":
        return Verdict(Sync.BROKEN, "the cluster promoted this instance, but PostgreSQL runs as a standby")
    if state is not None and state.waiting:
        commits = "1 commit is" if len(state.waiting) == 1 else f"{len(state.waiting)} commits are"
        return Verdict(Sync.PRIMARY, f"{commits} waiting for a synchronous standby", Fault.COMMITS_BLOCKED)
    if state is not None and state.lacks_standbys:
        return Verdict(Sync.PRIMARY, "too few synchronous standbys are connected", Fault.COMMITS_BLOCKED)
    return Verdict(Sync.PRIMARY, "the current primary")


def judge_standby(instance: Instance, state: PostgresState | None, primary: PostgresState | None) -> Verdict | None:
    """Return the state of an unpromoted instance, or None if there is no evidence.

    A state is None if it could not be requested, as for a CIB file.
    """
    report = parse_report(instance.attributes.get(report_name(instance.resource), ""))
    if instance.agent == POSTGRESQL and report is not None and report.is_repair_blocked:
        return Verdict(Sync.BROKEN, agent_note(instance), Fault.REPAIR_BLOCKED)
    recorded = _by_pgsql_attributes(instance) or _without_server(instance, report)
    if state is None:
        return recorded
    if not state.role:
        return _unverified(recorded, f"cannot query PostgreSQL: {state.error}")
    if problem := _problem(state, primary):
        return problem
    if primary is None:
        return recorded
    if primary.role != "primary":
        return _unverified(recorded, f"cannot query the primary: {primary.error or 'it runs as a standby'}")
    return _working_standby(instance, state, primary, recorded)


def _unverified(recorded: Verdict | None, reason: str) -> Verdict:
    """Return the state after a failed query. Attributes can then show a problem, but not its absence."""
    return recorded if recorded is not None and not recorded.sync.is_healthy else Verdict(Sync.UNKNOWN, reason)


def _problem(state: PostgresState, primary: PostgresState | None) -> Verdict | None:
    if state.role != "standby":
        return Verdict(Sync.BROKEN, "PostgreSQL runs as a primary, but the cluster did not promote it")
    if primary is not None and primary.role == "primary":
        if state.system_id != primary.system_id:
            return Verdict(Sync.BROKEN, "this instance has a different database than the primary", Fault.DIVERGED)
        low = [
            f"{name} is {value} here, but {primary.limits[name]} on the primary"
            for name, value in state.limits.items()
            if value < primary.limits.get(name, 0)
        ]
        if low:
            return Verdict(Sync.BROKEN, f"WAL replay cannot continue, because {'; '.join(low)}", Fault.LOW_SETTING)
    if state.is_stalled or not state.is_streaming:
        return _receiver_problem(state)
    return Verdict(Sync.BEHIND, "WAL replay is paused", Fault.REPLAY_PAUSED) if state.is_paused else None


def _receiver_problem(state: PostgresState) -> Verdict:
    if state.error:
        faults = (fault for fault, parts in _RECEIVER_ERRORS.items() if any(part in state.error for part in parts))
        return Verdict(Sync.BROKEN, state.error, next(faults, None))
    if state.is_stalled:
        return Verdict(Sync.BROKEN, "the connection to the primary is open, but no WAL arrives", Fault.UNREACHABLE)
    return Verdict(Sync.BROKEN, "the standby is not connected to the primary")


def _working_standby(
    instance: Instance, state: PostgresState, primary: PostgresState, recorded: Verdict | None
) -> Verdict:
    wal = wal_status(state, primary)
    assert wal is not None
    names = {name for node in (instance.node, instance.host) for name in (node.lower(), slot_name(node))}
    is_synchronous = bool(primary.standby_names) and not names.isdisjoint(primary.synchronous)
    if state.timeline != primary.timeline:
        return Verdict(Sync.BEHIND, f"{wal.text}; the primary is on timeline {primary.timeline}")
    if primary.position - state.position > LAG_BYTES_MAX:
        return Verdict(Sync.BEHIND, wal.text)
    if primary.position - state.replayed > LAG_BYTES_MAX:
        return Verdict(Sync.BEHIND, wal.text, Fault.REPLAY_LAG)
    if objection := _objection_of_agent(instance, recorded):
        return objection
    if is_synchronous and (recorded is None or recorded.sync is Sync.IN_SYNC):
        return Verdict(Sync.IN_SYNC, f"synchronous, {wal.text}")
    return Verdict(Sync.ASYNCHRONOUS, f"asynchronous, {wal.text}")


def _objection_of_agent(instance: Instance, recorded: Verdict | None) -> Verdict | None:
    if recorded is not None and recorded.sync is Sync.UNKNOWN:
        return recorded
    if recorded is not None and not recorded.sync.is_healthy:
        return Verdict(Sync.BEHIND, f"the agent still reports {recorded.detail}", Fault.NOT_PROMOTABLE)
    # With synchronous replication, pgsql deliberately gives its additional standbys a negative score.
    if (recorded is None or instance.agent != PGSQL) and (instance.promotion_score or 0) <= 0:
        reason = agent_note(instance) or "the resource agent has given this instance no positive promotion score"
        return Verdict(Sync.BEHIND, reason, Fault.NOT_PROMOTABLE)
    return None


def _without_server(instance: Instance, report: Report | None) -> Verdict | None:
    """Return the state of an instance of Pacekeeper's agent whose server does not accept connections yet."""
    if (
        instance.agent != POSTGRESQL
        or report is None
        or report.state in (State.PRIMARY, State.STREAMING, State.STANDBY)
    ):
        return None
    sync = Sync.BROKEN if report.state == State.REFUSED else Sync.BEHIND
    return Verdict(sync, agent_note(instance) or f"the state '{report.state}'", Fault.NOT_PROMOTABLE)


def _by_pgsql_attributes(instance: Instance) -> Verdict | None:
    """Return a standby's state from the pgsql agent's node attributes, which describe receiving but not replay.

    The `-data-status` attribute is permanent and can be stale after the standby disconnects, so `-status` is checked
    too. The agent on the primary updates both attributes only for the nodes in `node_list`.
    """
    if instance.agent in (POSTGRESQL, PAF):  # A converted resource may have left its attributes behind.
        return None
    listed = instance.parameters.get("node_list", "").lower().split()
    if listed and {instance.node.lower(), instance.host.lower()}.isdisjoint(listed):
        reason = f"{instance.host} is not in node_list, so the agent neither tracks nor promotes this standby"
        return Verdict(Sync.UNKNOWN, reason)
    data = instance.attributes.get(f"{instance.resource}-data-status")
    if data != "DISCONNECT" and instance.attributes.get(f"{instance.resource}-status") == "HS:alone":
        return Verdict(Sync.BROKEN, "HS:alone")
    return None if data is None else Verdict(_PGSQL_STATES.get(data, Sync.BEHIND), data)
