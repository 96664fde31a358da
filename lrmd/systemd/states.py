"""What the state of a unit means for an operation of the cluster.

Source: org.freedesktop.systemd1(5), "Properties" of units, "JobRemoved"; Pacemaker's executor for which state of a unit
is which exit code.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

from ocf.agent import Exit

NOTHING = ("/bin/true", "/usr/bin/true")
"""What a service runs that is there for the sake of others alone, as Debian's postgresql.service is."""

_RUNNING = ("active", "reloading", "refreshing")
_CHANGING = ("activating", "deactivating")
"""All other states (inactive, failed, maintenance) are of units that do not run."""

_WHY_NOT_STARTED = {
    "canceled": "its start was canceled: somebody ordered something else for the unit",
    "dependency": "a unit that it requires did not start",
    "timeout": "systemd gave up: it took longer than the unit's own TimeoutStartSec",
}
"""By the result of the job."""


@dataclass(frozen=True, slots=True)
class UnitState:
    """What systemd says of a unit."""

    active: str
    """`ActiveState`."""
    sub: str = ""
    """`SubState`."""
    has_job: bool = False
    """Something is ordered and not done yet."""
    result: str = ""
    """How it last ended: `exit-code`, `signal`, `timeout` …; `success`, or empty where the kind of unit has none."""
    is_condition_met: bool = True
    is_remnant: bool = False
    """Active without a process, which only a former file of the unit allowed: systemd does not look again."""

    def __str__(self) -> str:
        return f"{self.active} ({self.sub})" if self.sub else self.active

    @property
    def is_running(self) -> bool:
        """Whether it does what it is there for."""
        return self.active in _RUNNING

    @property
    def is_changing(self) -> bool:
        """Whether it is on its way to another state."""
        return self.active in _CHANGING

    @property
    def is_empty(self) -> bool:
        """Whether it is active without any process."""
        return self.is_running and self.sub == "exited"


class Said(Enum):
    """What an init script says of its service."""

    RUNS = "runs"
    STOPPED = "does not run"
    REMOVED = "is not installed"
    """It ends at once with success, whatever it is asked, as scripts do whose package is removed."""
    NOTHING = "may run or not"


@dataclass(frozen=True, slots=True)
class UnitVerdict:
    """How an operation ends."""

    exit_code: Exit
    reason: str = ""


def monitored(state: UnitState) -> UnitVerdict | None:
    """What a monitor says; None while the state does not last."""
    if state.is_changing:
        return None
    if state.is_remnant:
        return UnitVerdict(Exit.NOT_RUNNING, f"the unit is {state}, but nothing of it runs")
    if state.is_running:
        return UnitVerdict(Exit.OK)
    return UnitVerdict(Exit.NOT_RUNNING, f"the unit has failed{_how(state)}" if state.active == "failed" else "")


def started(state: UnitState, job_result: str) -> UnitVerdict | None:
    """What came of a start; None while nothing has."""
    if state.has_job or state.is_changing:
        return None
    if state.is_running:
        return UnitVerdict(Exit.OK)
    return UnitVerdict(Exit.GENERIC, _why_not_started(state, job_result))


def stopped(state: UnitState) -> UnitVerdict | None:
    """What came of a stop; None while nothing has, or when something has started the unit again."""
    if state.has_job or state.is_changing or state.is_running:
        return None
    return UnitVerdict(Exit.OK)


def parts_monitored(parts: Mapping[str, UnitState]) -> UnitVerdict | None:
    """What a monitor says of a unit that only stands for these; None while a state does not last."""
    if any(state.is_changing for state in parts.values()):
        return None
    down = _down(parts)
    if not down:
        return UnitVerdict(Exit.OK)
    failed = [f"{unit} has failed{_how(state)}" for unit, state in down.items() if state.active == "failed"]
    if any(state.is_running for state in parts.values()):
        return UnitVerdict(Exit.GENERIC, ", ".join(failed) or f"not running: {', '.join(down)}")
    return UnitVerdict(Exit.NOT_RUNNING, ", ".join(failed))


def parts_started(parts: Mapping[str, UnitState]) -> UnitVerdict | None:
    """What came of the start of a unit that only stands for these; None while nothing has."""
    if any(state.has_job or state.is_changing for state in parts.values()):
        return None
    reasons = [f"{unit}: {_why_not_started(state, '')}" for unit, state in _down(parts).items()]
    return UnitVerdict(Exit.GENERIC if reasons else Exit.OK, "; ".join(reasons))


def by_script(state: UnitState, script: str, said: Said) -> UnitVerdict | None:
    """What a monitor says where the script contradicts its unit; None where it does not."""
    if not state.is_running:
        return UnitVerdict(Exit.OK) if said is Said.RUNS else None
    if said is Said.STOPPED or (said is Said.REMOVED and state.is_empty):
        reason = f"the unit is {state}, but by `{script} status` the service {said.value}"
        return UnitVerdict(Exit.NOT_RUNNING if state.is_empty else Exit.GENERIC, reason)
    return None


def _down(parts: Mapping[str, UnitState]) -> dict[str, UnitState]:
    """Those that should run and do not. One whose conditions leave it out need not, unless all are left out."""
    needed = {unit: state for unit, state in parts.items() if state.is_condition_met} or parts
    return {unit: state for unit, state in needed.items() if not state.is_running}


def _why_not_started(state: UnitState, job_result: str) -> str:
    if not state.is_condition_met:
        return "a condition or an assertion of the unit is not met on this node"
    if state.active == "failed":
        return f"the unit has failed{_how(state)}"
    return _WHY_NOT_STARTED.get(job_result) or (
        "it started and has ended already, so that nothing is left to monitor (a oneshot needs RemainAfterExit=yes)"
    )


def _how(state: UnitState) -> str:
    return f" ({state.result})" if state.result not in ("", "success") else ""
