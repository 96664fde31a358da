"""Decides the next action of a rolling restart (pure).

The decision depends only on the stored run and the current observation, so a new process can continue at any point.
"""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct

from manage.drill.failover_forecast import abbreviated_list
from manage.drill.live.state_machine import PATIENCE_MS, SETTLE_MS
from manage.nodes.rolling_restart.run_state import Phase, Run
from manage.state.status.node_patching import AWAY, BEGIN, EMPTY, LOST

_WITH_STANDBY: tuple[Phase, ...] = ("check", "drain", "update", "restart", "sync", "verify")
_WITH_MAINTENANCE: tuple[Phase, ...] = ("check", "update", "unmanage", "restart", "manage", "verify")


class Act(Enum):
    """An action of the coordinator."""

    WAIT = auto()
    ADVANCE = auto()
    """Begin the next phase if the checks for it pass."""
    LAUNCH = auto()
    """Start the phase's job if the checks for it pass."""
    START = auto()
    """Start the cluster software on a node that has rebooted."""
    RELEASE = auto()
    DELETE_MARK = auto()
    END_MAINTENANCE = auto()
    UNBAN = auto()
    STOP = auto()
    STOP_AFTER_JOB = auto()
    """Stop, and repeat the failed job when the run is resumed."""
    ROLL_BACK = auto()
    """Return the unchanged node to service, and stop."""
    ERASE = auto()
    END = auto()


class Observation(Struct, frozen=True, kw_only=True):
    """A snapshot of a cluster that has a DC and quorum."""

    step: str
    """The `patching_step` of the current node."""
    idle_ms: int = 0
    """How long the cluster has been idle since the coordinator's last action."""
    has_record: bool = True
    is_held: bool = False
    """Whether the node has a standby that the run must end."""
    has_maintenance: bool = False
    """Whether the run's maintenance mode is in effect."""
    end_risks: tuple[str, ...] = ()
    """The reasons against ending that maintenance mode."""
    has_stale_mark: bool = False
    """See `manage.nodes.rolling_restart.maintenance.has_stale_mark`."""
    has_bans: bool = False
    problems: tuple[str, ...] = ()
    """Failed operations, fencing and lost nodes since the run was started or resumed."""
    down: tuple[str, ...] = ()
    unmonitored: tuple[str, ...] = ()
    unsynced: tuple[str, ...] = ()
    instances: dict[str, int] = {}


class Job(Struct, frozen=True, kw_only=True):
    """The state of an update, restart or reboot on a node."""

    exists: bool = True
    is_running: bool = False
    has_rebooted: bool = False
    """Whether the node has booted since the job was launched."""
    exit_code: int | None = None
    log: str = ""
    """The path of the job's output on the node."""


Decision = tuple[Act, str]
"""An action, with the reason for waiting or stopping."""


def next_phase(run: Run) -> Phase:
    """Return the phase after the current one. `check` belongs to the next node."""
    phases = _WITH_MAINTENANCE if run.no_downtime else _WITH_STANDBY
    later = phases[phases.index(run.phase) + 1 :]
    return next((each for each in later if each != "update" or run.update), "check")


def decide(run: Run, seen: Observation | None, job: Job | None) -> Decision:
    """Return the next action. `seen` or `job` is None if the cluster or the node cannot be queried."""
    if seen is not None and (decision := _interruption(run, seen)):
        return decision
    # Follow the job even without an observation, because the job may have stopped the local cluster software.
    if run.phase in ("update", "restart") and (decision := _follow_job(run, seen, job)):
        return decision
    if seen is None:
        return Act.WAIT, f"{run.coordinator} has no contact with a DC that has quorum"
    # This precedes the wait for the replicas, because the node's instances cannot start or catch up in standby.
    if run.phase == "sync" and seen.is_held:
        return Act.RELEASE, ""
    if reason := _unsettled(run, seen):
        return Act.WAIT, reason
    return _when_settled(run, seen, job)


def _when_settled(run: Run, seen: Observation, job: Job | None) -> Decision:
    if run.phase == "manage" and seen.has_maintenance:
        if seen.has_stale_mark:
            return Act.DELETE_MARK, ""
        if seen.end_risks:  # The attributes that the probes have set may still be dampened.
            return Act.WAIT if seen.idle_ms < PATIENCE_MS else Act.STOP, "; ".join(seen.end_risks)
        return Act.END_MAINTENANCE, ""
    # The bans are lifted only in a settled cluster, so that no instance is promoted before it is in sync.
    if run.phase == "sync" and seen.has_bans:
        return Act.UNBAN, ""
    return Act.LAUNCH if job is not None and not job.exists else Act.ADVANCE, ""


def _interruption(run: Run, seen: Observation) -> Decision | None:
    # The record is gone after an abort, and after the run's own ERASE.
    if not seen.has_record:
        return Act.END, ""
    if not run.pending:
        return Act.ERASE, ""
    # Outside maintenance mode, the restart would stop the node's resources.
    if run.needs_maintenance and not seen.has_maintenance:
        return Act.STOP, "the run's maintenance mode was changed or is not in effect"
    if run.needs_standby and seen.step == BEGIN:
        return Act.STOP, f"{run.node} is no longer in standby"
    if run.phase == "drain" and (seen.down or seen.problems):
        # After a failure, the cluster may still recover the service on a third node.
        if seen.idle_ms < (SETTLE_MS if seen.problems else PATIENCE_MS):
            return Act.WAIT, "; ".join(seen.problems) or "the cluster is busy"
        down = [f"{abbreviated_list(seen.down)} did not fail over"] if seen.down else []
        return Act.ROLL_BACK, "; ".join((*down, *seen.problems))
    return (Act.STOP, "; ".join(seen.problems)) if seen.problems else None


def _follow_job(run: Run, seen: Observation | None, job: Job | None) -> Decision | None:
    """Return None if the job has succeeded or is not launched yet."""
    if job is None:
        return Act.WAIT, f"{run.node} is not reachable"
    if not job.exists:
        return None
    if run.phase == "restart" and run.reboot:
        # Only a new boot ID proves a reboot. The command can succeed, or be killed, while the node is still shutting
        # down.
        if job.has_rebooted:
            return (Act.START, f"{run.node} is not online") if seen is None or seen.step == AWAY else None
        if not job.exit_code:
            return Act.WAIT, f"{run.node} has not rebooted yet"
    what = f"the {'update command' if run.phase == 'update' else run.verb} on {run.node}"
    if job.exit_code is None and job.is_running:
        return Act.WAIT, f"{what} is running"
    result = "was interrupted" if job.exit_code is None else f"failed with exit code {job.exit_code}"
    return None if job.exit_code == 0 else (Act.STOP_AFTER_JOB, f"{what} {result}. See {job.log} on that node")


def affected_names(run: Run, seen: Observation) -> dict[str, tuple[str, ...]]:
    """Return the complete lists that the reasons for waiting or stopping abbreviate. Empty lists are omitted."""
    lists = {"down": seen.down, "unknown": seen.unmonitored, "missing": _missing(run, seen), "unsynced": seen.unsynced}
    return {key: names for key, names in lists.items() if names}


def _missing(run: Run, seen: Observation) -> tuple[str, ...]:
    # A primitive without any instance is either down or was disabled by a user.
    return tuple(name for name, count in run.instances.items() if 0 < seen.instances.get(name, 0) < count)


def _unsettled(run: Run, seen: Observation) -> str:
    """Return why the run cannot continue yet, or an empty string."""
    missing = _missing(run, seen)
    is_back = run.phase in ("sync", "verify") and seen.step == BEGIN
    reasons = (
        (seen.step in (AWAY, LOST), f"{run.node} is not online"),
        (seen.idle_ms < SETTLE_MS, "the cluster is busy"),
        (run.needs_standby and seen.step != EMPTY, f"{run.node} still runs resources"),
        (seen.down and not seen.has_maintenance, f"services are down: {abbreviated_list(seen.down)}"),
        (
            seen.unmonitored and not run.no_downtime,
            f"the state of services is unknown: {abbreviated_list(seen.unmonitored)}",
        ),
        (is_back and missing, f"an instance of {abbreviated_list(missing)} has not started again"),
        (seen.unsynced, f"replicas are not in sync: {abbreviated_list(seen.unsynced)}"),
    )
    return next((text for applies, text in reasons if applies), "")
