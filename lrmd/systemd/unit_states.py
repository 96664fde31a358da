"""Maps the states of systemd units to the OCF results of start, stop and monitor operations.

Source: org.freedesktop.systemd1(5), "Properties" of units and "JobRemoved"; Pacemaker's executor for the exit codes.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

from ocf.agent import Exit

NO_OP_PROGRAMS = ("/bin/true", "/usr/bin/true")
"""The commands of umbrella services, such as Debian's postgresql.service, which only group other units."""

_RUNNING = ("active", "reloading", "refreshing")
_CHANGING = ("activating", "deactivating")
"""Transitional states. All remaining states (inactive, failed, maintenance) mean that the unit is not running."""

_WHY_NOT_STARTED = {
    "canceled": "the start job was cancelled by another systemd job for the unit",
    "dependency": "a required unit did not start",
    "failed": "systemd refused to start the unit, as it does for a timer without its service: see the journal",
    "timeout": "the start took longer than the unit's own TimeoutStartSec",
}
"""Exit reasons, keyed by the result of the start job."""


@dataclass(frozen=True, slots=True)
class UnitState:
    """A unit's state as reported by systemd."""

    active: str
    """`ActiveState`."""
    sub: str = ""
    """`SubState`."""
    has_job: bool = False
    """Whether a job is pending for the unit."""
    result: str = ""
    """The `Result` property, such as `success`, `exit-code` or `timeout`. Empty for unit types without one."""
    is_condition_met: bool = True
    is_remnant: bool = False
    """Whether the unit is active without a process only because an earlier unit file had RemainAfterExit."""

    def __str__(self) -> str:
        return f"{self.active} ({self.sub})" if self.sub else self.active

    @property
    def is_running(self) -> bool:
        return self.active in _RUNNING

    @property
    def is_changing(self) -> bool:
        """Whether the unit is activating or deactivating."""
        return self.active in _CHANGING

    @property
    def is_restarting(self) -> bool:
        """Whether the unit's process has ended, and systemd is about to restart it."""
        return "auto-restart" in self.sub

    @property
    def was_killed(self) -> bool:
        """Whether the unit failed because its process was killed."""
        return self.result.startswith(("signal", "core-dump", "oom-kill", "watchdog"))

    @property
    def is_empty(self) -> bool:
        """Whether the unit is active but has no process."""
        return self.is_running and self.sub == "exited"


@dataclass(frozen=True, slots=True)
class UnitRun:
    """Identifies a service's latest run."""

    restarts: int = 0
    """`NRestarts`: the restarts by systemd since the last start on request."""
    started_us: int = 0
    """`InactiveExitTimestampMonotonic`."""


class ScriptStatus(Enum):
    """A service's status as reported by its init script."""

    RUNS = "runs"
    STOPPED = "is not running"
    REMOVED = "is not installed"
    """The script succeeds silently for every action, as scripts do after their package is removed."""
    NOTHING = "is in an unknown state"


@dataclass(frozen=True, slots=True)
class UnitVerdict:
    """The OCF exit code and exit reason of an operation on a unit."""

    exit_code: Exit
    reason: str = ""


def monitored(state: UnitState) -> UnitVerdict | None:
    """Return the monitor result for a unit state, or None while the unit is changing state."""
    if state.is_changing:
        return None
    if state.is_remnant:
        return UnitVerdict(Exit.NOT_RUNNING, f"the unit is {state}, but has no running process")
    if state.is_running:
        return UnitVerdict(Exit.OK)
    return UnitVerdict(Exit.NOT_RUNNING, f"the unit has failed{_how(state)}" if state.active == "failed" else "")


def started(state: UnitState, job_result: str) -> UnitVerdict | None:
    """Return the result of a start, or None while it is in progress."""
    if (state.has_job or state.is_changing) and not state.is_restarting:
        return None
    if state.is_running:
        return UnitVerdict(Exit.OK)
    return UnitVerdict(Exit.GENERIC, _why_not_started(state, job_result))


def stopped(state: UnitState) -> UnitVerdict | None:
    """Return the result of a stop, or None while it is in progress or the unit has been started again."""
    if state.has_job or state.is_changing or state.is_running:
        return None
    return UnitVerdict(Exit.OK)


def was_restarted(state: UnitState, run: UnitRun, earlier: UnitRun | None) -> bool:
    """Return whether systemd is restarting a unit, or has done so since the run `earlier`.

    A start on request resets the count, so any other count than 0 or the earlier one shows a restart.
    """
    return state.is_restarting or run.restarts not in (0, (earlier or run).restarts)


def servers_monitored(servers: Mapping[str, UnitState]) -> UnitVerdict | None:
    """Return a failure if a service that a socket starts on demand has failed."""
    failed = _failures(servers)
    return UnitVerdict(Exit.GENERIC, failed) if failed else None


def parts_monitored(parts: Mapping[str, UnitState]) -> UnitVerdict | None:
    """Return the monitor result for a systemd unit that only groups other units, based on the states of those units.

    Return None while any of them is changing state.
    """
    if any(state.is_changing for state in parts.values()):
        return None
    down = _down(parts)
    if not down:
        return UnitVerdict(Exit.OK)
    failed = _failures(down)
    if any(state.is_running for state in parts.values()):
        return UnitVerdict(Exit.GENERIC, failed or f"not running: {', '.join(down)}")
    return UnitVerdict(Exit.NOT_RUNNING, failed)


def parts_started(parts: Mapping[str, UnitState]) -> UnitVerdict | None:
    """Return the start result for a systemd unit that only groups other units, based on the states of those units.

    Return None while any of them is still starting.
    """
    if any(started(state, "") is None for state in parts.values()):
        return None
    reasons = [f"{unit}: {_why_not_started(state, '')}" for unit, state in _down(parts).items()]
    return UnitVerdict(Exit.GENERIC if reasons else Exit.OK, "; ".join(reasons))


def by_script(state: UnitState, script: str, said: ScriptStatus) -> UnitVerdict | None:
    """Check whether an init script's `status` contradicts the state of its systemd unit.

    If so, return the monitor result to report instead. Otherwise return None.
    """
    if not state.is_running:
        return UnitVerdict(Exit.OK) if said is ScriptStatus.RUNS else None
    if said is ScriptStatus.STOPPED or (said is ScriptStatus.REMOVED and state.is_empty):
        reason = f"the unit is {state}, but `{script} status` reports that the service {said.value}"
        return UnitVerdict(Exit.NOT_RUNNING if state.is_empty else Exit.GENERIC, reason)
    return None


def _down(parts: Mapping[str, UnitState]) -> dict[str, UnitState]:
    """Return the systemd units in `parts` that should be running but are not.

    A unit that systemd skipped because of an unmet start condition does not count, unless all the units were skipped.
    """
    needed = {unit: state for unit, state in parts.items() if state.is_condition_met} or parts
    return {unit: state for unit, state in needed.items() if not state.is_running}


def _why_not_started(state: UnitState, job_result: str) -> str:
    if state.is_restarting:
        return "the unit has ended, and systemd is restarting it"
    if not state.is_condition_met:
        return "a condition or an assertion of the unit is not met on this node"
    if state.active == "failed":
        return f"the unit has failed{_how(state)}"
    return _WHY_NOT_STARTED.get(job_result) or (
        "the unit started and then exited, so it cannot be monitored. For a oneshot service, set RemainAfterExit=yes"
    )


def _failures(states: Mapping[str, UnitState]) -> str:
    return ", ".join(f"{unit} has failed{_how(state)}" for unit, state in states.items() if state.active == "failed")


def _how(state: UnitState) -> str:
    return f" ({state.result})" if state.result not in ("", "success") else ""
