"""Enforces the timeouts of running agents, escalating from SIGTERM to SIGKILL to reporting them as stuck."""

from dataclasses import dataclass
from enum import Enum

from ipc.pause_aware_timeout import PauseAwareTimeout
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer
from lrmd.events import ClearNote, Effect, NoteOperation, SignalGroup, SpawnAgent
from lrmd.messages import Operation

SIGTERM = 15
SIGKILL = 9

DEFAULT_TIMEOUT_MS = 20_000
"""Pacemaker's default for operations that name no timeout."""

_TIMER = "run:"


class KillPhase(Enum):
    """The stage of escalation in terminating an agent."""

    RUNNING = "running"
    """The timeout has not expired."""
    TERMINATED = "terminated"
    """The timeout expired, and the process group was sent SIGTERM."""
    KILLED = "killed"
    """The process group was sent SIGKILL."""
    STUCK = "stuck"
    """The process survived SIGKILL because it is blocked in the kernel, as on a dead NFS server or a failed disk."""


@dataclass(slots=True)
class ProcessRun:
    """A running agent's process group and the state of its timeout."""

    run_id: int
    operation: Operation
    patience: PauseAwareTimeout | None = None
    """A timeout that excludes pauses of the machine. None if the run has a fixed deadline."""
    phase: KillPhase = KillPhase.RUNNING

    @property
    def timed_out(self) -> bool:
        """Whether the timeout expired. The result is then TIMEOUT, regardless of the agent's exit code."""
        return self.phase is not KillPhase.RUNNING


class ProcessRuns:
    """Tracks the running agent processes and enforces their timeouts. Each has exactly one timer from start to exit."""

    def __init__(self, kill_grace_ms: int, stuck_ms: int) -> None:
        self._kill_grace_ms = kill_grace_ms
        self._stuck_ms = stuck_ms
        self._runs: dict[int, ProcessRun] = {}
        self.next_run_id = 1

    def __len__(self) -> int:
        return len(self._runs)

    def begin(
        self,
        call_id: int,
        operation: Operation,
        now: Milliseconds,
        limit_from: Milliseconds | None = None,
        secrets_since: int = 0,
    ) -> tuple[int, list[Effect]]:
        """Begin one execution of an agent.

        Return its new run id and three requests that the caller must carry out in order: record the run on disk, spawn
        the agent, and set its timer. If an operation executes several processes in turn, pass `limit_from` as the time
        from which their timeout is counted.
        """
        run_id = self.next_run_id
        self.next_run_id += 1
        begun = now if limit_from is None else limit_from
        limit = self._watch(run_id, operation, begun, now)
        return run_id, [
            NoteOperation(run_id, call_id, operation, begun),
            SpawnAgent(run_id, operation, secrets_since),
            limit,
        ]

    def adopt(self, run_id: int, operation: Operation, started: Milliseconds, now: Milliseconds) -> list[Effect]:
        """Start tracking an agent process that was still running when the executor restarted.

        It gets the remainder of its original timeout.
        """
        self.next_run_id = max(self.next_run_id, run_id + 1)
        return [self._watch(run_id, operation, started, now)]

    def _watch(self, run_id: int, operation: Operation, since: Milliseconds, now: Milliseconds) -> SetTimer:
        """Start tracking an agent process, and return the timer that enforces its timeout.

        For a resource agent, time during which the machine is paused does not count. For a fence agent it does, because
        other nodes assume that the agent cannot act after its deadline.
        """
        limit_ms = operation.timeout_ms or DEFAULT_TIMEOUT_MS
        patience = PauseAwareTimeout(_name(run_id), limit_ms, since) if operation.resource else None
        self._runs[run_id] = ProcessRun(run_id, operation, patience)
        return patience.step(now) if patience else SetTimer(_name(run_id), Milliseconds(max(now, since + limit_ms)))

    def give_up(self, run_id: int, now: Milliseconds) -> list[Effect]:
        """Kill a running agent immediately with SIGKILL, without sending SIGTERM first."""
        run = self._runs[run_id]
        run.phase = KillPhase.KILLED
        return [SignalGroup(run_id, SIGKILL), SetTimer(_name(run_id), Milliseconds(now + self._stuck_ms))]

    def renew_monitor_timeout(self, name: str, now: Milliseconds) -> SetTimer | None:
        """Restart a resource monitor's timeout while DLM grants no locks. Return None for any other run.

        Access to a cluster filesystem blocks until the lost node is fenced. A timeout would get this healthy node
        fenced too. The monitor of the DLM daemon keeps its timeout, because a hung daemon prevents the recovery.
        """
        run = self._runs.get(int(name.removeprefix(_TIMER)))
        if run is None or run.timed_out or not run.operation.resource:
            return None
        if run.operation.action != "monitor" or run.operation.agent.type == "controld":
            return None
        return self._watch(run.run_id, run.operation, now, now)

    def timer(self, name: str, now: Milliseconds) -> tuple[ProcessRun | None, list[Effect]]:
        """Handle the timer of an agent that has timed out, by sending it SIGTERM first and SIGKILL the next time.

        Return two values: the agent's ProcessRun if it has survived even SIGKILL (otherwise None), and the requests
        that the caller must carry out.
        """
        run = self._runs.get(int(name.removeprefix(_TIMER)))
        if run is None:
            return None, []
        match run.phase:
            case KillPhase.RUNNING if run.patience is not None and (step := run.patience.fired(now)) is not None:
                return None, [step]
            case KillPhase.RUNNING:
                run.phase = KillPhase.TERMINATED
                return None, [SignalGroup(run.run_id, SIGTERM), self._again(run, now, self._kill_grace_ms)]
            case KillPhase.TERMINATED:
                run.phase = KillPhase.KILLED
                return None, [SignalGroup(run.run_id, SIGKILL), self._again(run, now, self._stuck_ms)]
            case KillPhase.KILLED:
                run.phase = KillPhase.STUCK
                return run, []
            case KillPhase.STUCK:
                return None, []

    def end(self, run_id: int) -> tuple[ProcessRun | None, list[Effect]]:
        """Handle an agent's exit: kill the rest of its process group if it timed out, then clear its record."""
        run = self._runs.pop(run_id, None)
        if run is None:
            return None, []
        effects: list[Effect] = [CancelTimer(_name(run_id))]
        if run.timed_out:
            effects.append(SignalGroup(run_id, SIGKILL))
        return run, [*effects, ClearNote(run_id)]

    def _again(self, run: ProcessRun, now: Milliseconds, after_ms: int) -> SetTimer:
        return SetTimer(_name(run.run_id), Milliseconds(now + after_ms))


def is_run_timer(name: str) -> bool:
    """Return whether the named timer is the timeout timer of an agent run."""
    return name.startswith(_TIMER)


def _name(run_id: int) -> str:
    return f"{_TIMER}{run_id}"
