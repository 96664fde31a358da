"""The pure core that keeps lrmd and crmd running and shuts the node down cleanly.

- Startup: lrmd starts before crmd. The node may join once both are attached and lrmd knows the state of its resources.
- Restart: a dead child is restarted immediately, with exponential backoff from the third death within a minute.
  Timeouts exclude time in which the child could not run (`ipc.pause_aware_timeout`).
- Shutdown: crmd moves resources away, lrmd stops the rest and exits, and the node announces that it is leaving. Peers
  then start its resources without fencing it, so the announcement is sent only if lrmd reported that all have stopped.
- Controller failure: once crmd is reported as gone, peers may start this node's resources. Without fencing, the node
  must therefore stop them before it reports that.
"""

from dataclasses import dataclass
from enum import Enum

from heartbeat.messages import PeerState, StillHere, StopReady, StopRequested, StopWaits
from heartbeat.supervision.events import (
    Begin,
    ChildAttached,
    ChildDetached,
    CompanyChanged,
    ControllerTold,
    EndHeartbeat,
    ExecutorReported,
    KillProcess,
    Panic,
    ProcessExited,
    ProcessStarted,
    ProcessStarved,
    SayGoodbye,
    StartProcess,
    StopNodeAsked,
    SupervisorEffect,
    SupervisorEvent,
    TellExecutor,
    ToController,
)
from ipc.log.record import Level, Note
from ipc.node_options import FAIL_FAST
from ipc.pause_aware_timeout import STRETCH_MAX, PauseAwareTimeout
from ipc.supervision import ProcessName, StopEverything
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired

DEATHS_MAX = 3
"""After this many deaths within DEATHS_WINDOW_MS, restarts are delayed and crmd is reported as gone."""

DEATHS_WINDOW_MS = 60_000
ATTACH_MS = 20_000
"""A child that runs but does not attach within this time is killed and started again."""
ATTACH_STRETCH_MAX = 50
"""How far CPU starvation extends `ATTACH_MS`. Restarting a child that is merely slow would repeat all its work."""

HANG_MS = 10_000
"""A controller that stops sending keepalives for this long is killed and restarted."""

BACKOFF_FIRST_MS = 1000
BACKOFF_MAX_MS = 30_000
MOVING_MS_MAX = 20 * 60_000
"""The timeout for moving resources away during a shutdown, which applies only while crmd is not attached."""

DRAIN_MS_MAX = 20 * 60_000
"""The timeout for lrmd to stop the remaining resources."""

_DRAIN_BOUND = f"; if this takes more than {DRAIN_MS_MAX // 60_000} min, the node exits and is treated as lost"
SURRENDER_MS_MAX = 60_000
"""Without fencing, how long lrmd may take to stop all resources before crmd is reported as gone."""

_BOUND_TIMER = "supervisor.bound"
_PHASE_TIMER = "supervisor.phase"
_SILENCE_TIMER = "supervisor.silence"
_SURRENDER_TIMER = "supervisor.surrender"
_LAST_CALL_TIMER = "supervisor.last_call"
_MACHINE_TIMER = "supervisor.machine"


class NodePhase(Enum):
    """The node's progress from running to shut down. Phases are never revisited."""

    RUNNING = "running"
    MOVING = "moving resources away"
    EMPTYING = "stopping the remaining resources"
    OVER = "leaving"


class ChildState(Enum):
    """The lifecycle state of a child process."""

    ABSENT = "not started"
    """The process is not running, and no start is pending."""
    STARTING = "starting"
    """A start was requested. The I/O shell waits for any predecessor to exit."""
    WAITING = "waiting to be started again"
    """The restart is delayed, for example after repeated crashes."""
    RUNNING = "running, not attached"
    ATTACHED = "running"


class _Child:
    """The supervisor's record of a child process. `pid` is 0 while it is not running."""

    def __init__(self, name: ProcessName) -> None:
        self.name: ProcessName = name
        self.state = ChildState.ABSENT
        self.pid = 0
        self.deaths: list[Milliseconds] = []
        self.timer = f"supervisor.{name}"
        self.starved_ms = 0
        """The last reported total time that the process has waited for a CPU."""

    @property
    def alive(self) -> bool:
        return self.state in (ChildState.RUNNING, ChildState.ATTACHED)


@dataclass(slots=True)
class _Limit:
    """A running timeout for a child process."""

    child: _Child
    patience: PauseAwareTimeout
    starved_ms: int
    """The child's total CPU wait time at the last timer step."""


class Supervisor:
    """The state machine for the child processes and the node's shutdown."""

    def __init__(self, crmd_restart_bound_ms: int = 5000) -> None:
        self._crmd_restart_bound_ms = crmd_restart_bound_ms
        self._phase = NodePhase.RUNNING
        self._lrmd = _Child("lrmd")
        self._crmd = _Child("crmd")
        self._controller: PeerState = "gone"
        self._executor_empty = False
        self._executor_settled = False
        self._was_ready = False
        self._stop_reason = ""
        self._machine_goes_down = False
        self.left_running: tuple[str, ...] = ()
        """The resources that lrmd must leave running when the node stops."""
        self._waits = ""
        """The controller's explanation of why the shutdown is waiting."""
        self._surrender_reason = ""
        """The reason why lrmd is draining the node after crmd failed without fencing, or an empty string."""
        self._fencing = True
        self._fail_fast = False
        self._accompanied = False
        self._limits: dict[str, _Limit] = {}
        """The most recent timeout for each timer name."""

    @property
    def phase(self) -> NodePhase:
        """The node's current shutdown phase."""
        return self._phase

    @property
    def controller(self) -> PeerState:
        """The controller state to advertise to the peers."""
        if self._controller == "gone" and not self._fencing and not self._accompanied:
            # A lone node keeps its resources running. A joining peer acts on the state that it received before the
            # view, so that state must not be "gone".
            return "emptying"
        return self._controller

    @property
    def is_fencing_enabled(self) -> bool:
        """Whether fencing is enabled, as last reported by the controller."""
        return self._fencing

    @property
    def ready(self) -> bool:
        """Whether the node may be a cluster member.

        To become ready, it needs a connected controller and a report from the executor. The report must say either that
        no resource is active, or that all resources left from an earlier run are known and will be probed. The node
        then stays ready until its shutdown is complete, even if the controller or executor crashes.
        """
        return self._was_ready and self._phase is not NodePhase.OVER

    @property
    def processes(self) -> tuple[tuple[str, str], ...]:
        """The name and state of each child for `heartbeat status`, preceded by the node's phase during a shutdown."""
        phase = self._phase
        following = {NodePhase.MOVING: f": {self._waits}" if self._waits else "", NodePhase.EMPTYING: _DRAIN_BOUND}
        stopping = (("node", phase.value + following.get(phase, "")),) if phase is not NodePhase.RUNNING else ()
        return (*stopping, *((child.name, _describe(child)) for child in (self._lrmd, self._crmd)))

    def handle(self, event: SupervisorEvent, now: Milliseconds) -> list[SupervisorEffect]:
        """Update the supervisor's state for one event.

        Return the requests (effects) that the caller must carry out, in order.
        """
        effects: list[SupervisorEffect] = []
        match event:
            case Begin(fail_fast):
                self._fail_fast = fail_fast
                self._start(self._lrmd, effects)
                self._start(self._crmd, effects)
            case ProcessStarted(process, pid):
                self._started(self._child(process), pid, now, effects)
            case ProcessExited(process, pid, status):
                self._exited(self._child(process), pid, status, now, effects)
            case ProcessStarved(process, pid, total_ms):
                if pid == self._child(process).pid:
                    self._child(process).starved_ms = total_ms
            case ChildAttached(process, pid):
                self._attached(self._child(process), pid, effects)
            case ChildDetached(process, pid):
                self._detached(self._child(process), pid, now, effects)
            case ExecutorReported(state):
                self._executor_empty, self._executor_settled = state.empty, state.settled
            case StopNodeAsked(reason, within_ms):
                self._stop_asked(reason, now, effects)
                self._end_within(within_ms, now, effects)
            case ControllerTold(StopReady(leave)):
                self.left_running = leave
                self._controller_ready(now, effects)
            case ControllerTold(StopWaits(text)):
                self._waits = text
            case ControllerTold(StillHere(fencing)):
                self._fencing = fencing
                effects.append(self._limit(_SILENCE_TIMER, self._crmd, HANG_MS, now))
            case CompanyChanged(accompanied):
                self._accompanied = accompanied
                if self._controller == "gone" and self._was_ready:
                    self._drain_without_controller(
                        "crmd is not running, and other nodes may take over the resources", now, effects
                    )
            case TimerFired(timer):
                self._timer(timer, now, effects)
        self._notice_readiness()
        return effects

    def _child(self, name: ProcessName) -> _Child:
        return self._lrmd if name == "lrmd" else self._crmd

    def _notice_readiness(self) -> None:
        executor = self._lrmd.state is ChildState.ATTACHED and (self._executor_empty or self._executor_settled)
        if executor and self._crmd.state is ChildState.ATTACHED:
            self._was_ready = True

    # child lifecycle

    def _start(self, child: _Child, effects: list[SupervisorEffect]) -> None:
        child.state = ChildState.STARTING
        child.pid = 0
        effects.append(StartProcess(child.name))

    def _started(self, child: _Child, pid: int, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if child.alive:
            return  # a surviving child attached meanwhile; the new one finds the lock held and exits
        child.state, child.pid = ChildState.RUNNING, pid
        effects.append(self._limit(child.timer, child, ATTACH_MS, now, ATTACH_STRETCH_MAX))
        effects.append(_note("info", "process.started", f"{child.name} is started", child))

    def _attached(self, child: _Child, pid: int, effects: list[SupervisorEffect]) -> None:
        child.state, child.pid = ChildState.ATTACHED, pid
        effects.append(CancelTimer(child.timer))
        effects.append(_note("info", "process.attached", f"{child.name} is attached", child))
        if child is self._crmd:
            if self._surrender_reason:
                text = "crmd reconnected while all resources are being stopped; it will be restarted afterwards"
                effects.append(_note("notice", "process.too_late", text, child))
                effects.append(KillProcess(child.name, pid))
                return
            effects.append(CancelTimer(_BOUND_TIMER))
            self._controller = "up"
            if self._phase is NodePhase.MOVING:
                effects.append(ToController(StopRequested(self._stop_reason)))
            return
        self._executor_empty = self._executor_settled = False  # discard the previous lrmd's report
        if self._phase is NodePhase.EMPTYING:
            effects.append(TellExecutor(StopEverything(self._stop_reason, self.left_running)))
        elif self._surrender_reason:
            effects.append(TellExecutor(StopEverything(self._surrender_reason)))

    def _detached(self, child: _Child, pid: int, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        """Handle a child's disconnection. Usually its exit is reported next, but it may also reconnect."""
        if pid != child.pid or child.state is not ChildState.ATTACHED:
            return
        child.state = ChildState.RUNNING
        effects.append(self._limit(child.timer, child, ATTACH_MS, now, ATTACH_STRETCH_MAX))
        if child is self._crmd:
            effects.append(CancelTimer(_SILENCE_TIMER))
            self._controller_down(now, effects)

    def _exited(self, child: _Child, pid: int, status: str, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        failed_to_start = pid == 0 and child.state is ChildState.STARTING
        if not failed_to_start and (pid != child.pid or not child.alive):
            return
        child.state, child.pid, child.starved_ms = ChildState.ABSENT, 0, 0
        self._limits.pop(child.timer, None)
        for limit in self._limits.values():
            if limit.child is child:
                limit.starved_ms = 0
        effects.append(CancelTimer(child.timer))
        if self._is_wanted_end(child):
            self._leave(child, effects)
            return
        if child is self._lrmd and self._surrender_reason and self._executor_empty:
            self._start(child, effects)
            self._finish_controller_drain(effects)
            return
        child.deaths = [*_recent(child.deaths, now), now]
        fields: dict[str, str | int | bool] = {"process": child.name, "pid": pid}
        effects.append(Note("error", "process.died", f"{child.name} ended: {status}", fields))
        # A child that cannot even start would reboot the machine in an endless loop.
        if self._fail_fast and self._was_ready and self._phase is NodePhase.RUNNING:
            self._phase = NodePhase.OVER
            effects.append(Panic(f"{child.name} ended unexpectedly, and {FAIL_FAST} is set"))
            return
        if child is self._crmd:
            effects.append(CancelTimer(_SILENCE_TIMER))
            self._controller_down(now, effects)
        elif self._phase is NodePhase.EMPTYING and len(child.deaths) >= DEATHS_MAX:
            self._exit_uncleanly(f"lrmd died {len(child.deaths)} times while stopping resources", effects)
        if child is self._lrmd or self._phase in (NodePhase.RUNNING, NodePhase.MOVING):
            self._respawn(child, now, effects)

    def _is_wanted_end(self, child: _Child) -> bool:
        return self._phase is NodePhase.OVER or (
            child is self._lrmd and self._phase is NodePhase.EMPTYING and self._executor_empty
        )

    def _respawn(self, child: _Child, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if self._phase is NodePhase.OVER:
            return
        if child is self._crmd and self._surrender_reason:
            child.state = ChildState.WAITING  # it is started when everything is stopped
            return
        excess = len(child.deaths) - DEATHS_MAX
        if excess < 0:
            self._start(child, effects)
            return
        delay = min(BACKOFF_FIRST_MS << min(excess, 10), BACKOFF_MAX_MS)
        child.state = ChildState.WAITING
        text = f"{child.name} died {len(child.deaths)} times within a minute; restarting it in {delay} ms"
        effects.append(_note("error", "process.backoff", text, child))
        effects.append(SetTimer(child.timer, Milliseconds(now + delay)))

    def _child_timer(self, child: _Child, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if child.state is ChildState.WAITING and not (child is self._crmd and self._surrender_reason):
            self._start(child, effects)
        elif child.state is ChildState.RUNNING:
            text = f"{child.name} is running but has not connected to heartbeat; killing and restarting it"
            effects.append(_note("error", "process.unattached", text, child))
            effects.append(KillProcess(child.name, child.pid))
            effects.append(self._limit(child.timer, child, ATTACH_MS, now, ATTACH_STRETCH_MAX))

    # the controller state that peers see

    def _controller_down(self, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if len(_recent(self._crmd.deaths, now)) >= DEATHS_MAX:
            self._controller_gone(now, effects)
        elif self._controller == "up" and not self._fencing and self._phase is NodePhase.EMPTYING:
            self._controller = "emptying"
        elif self._controller == "up":
            self._controller = "restarting"
            effects.append(self._limit(_BOUND_TIMER, self._crmd, self._crmd_restart_bound_ms, now))

    def _controller_gone(self, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if self._controller == "emptying":
            return
        effects.append(CancelTimer(_BOUND_TIMER))
        self._controller = "gone"
        if self._phase is NodePhase.MOVING:
            self._drain(now, effects)
        self._drain_without_controller("crmd has failed and fencing is disabled", now, effects)

    def _drain_without_controller(self, reason: str, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        """Stop all local resources after the controller has failed, if fencing is disabled.

        They must stop before the peers learn that the controller is gone, because the peers then start them. A lone
        node keeps its resources, since no peer can take over and the controller may recover.
        """
        if self._fencing or self._phase is NodePhase.OVER or self._surrender_reason:
            return
        if self._phase is NodePhase.EMPTYING:
            self._controller = "emptying"  # until the node leaves or the stop times out
            return
        if not self._accompanied:
            return
        self._controller = "emptying"
        self._surrender_reason = reason
        effects.append(_note("error", "node.surrender", f"Stopping all resources on this node: {reason}", self._crmd))
        effects.append(SetTimer(_SURRENDER_TIMER, Milliseconds(now + SURRENDER_MS_MAX)))
        if self._lrmd.state is ChildState.ATTACHED:
            effects.append(TellExecutor(StopEverything(reason)))

    def _finish_controller_drain(self, effects: list[SupervisorEffect]) -> None:
        """Finish recovering from a controller failure, now that the local resources have stopped.

        Tell the peers that the controller is down, so that they take over, and restart the controller.
        """
        self._surrender_reason = ""
        self._controller = "gone"
        effects.append(CancelTimer(_SURRENDER_TIMER))
        if self._crmd.state is ChildState.WAITING:
            effects.append(CancelTimer(self._crmd.timer))
            self._start(self._crmd, effects)

    # leaving

    def _stop_asked(self, reason: str, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if self._phase is not NodePhase.RUNNING:
            return
        self._stop_reason = reason
        effects.append(Note("notice", "node.stopping", f"Stopping this node: {reason}"))
        if self._controller in ("gone", "emptying"):
            self._surrender_reason = ""  # the drain in progress becomes part of the shutdown
            effects.append(CancelTimer(_SURRENDER_TIMER))
            self._drain(now, effects)
            return
        self._enter(NodePhase.MOVING, MOVING_MS_MAX, now, effects)
        if self._crmd.state is ChildState.ATTACHED:
            effects.append(ToController(StopRequested(reason)))

    def _end_within(self, within_ms: int, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        """Set deadlines so that the node stops within `within_ms` during a system shutdown.

        The last fifth of that time is reserved for lrmd to stop any remaining resources.
        """
        if within_ms and not self._machine_goes_down:
            self._machine_goes_down = True
            effects.append(SetTimer(_LAST_CALL_TIMER, Milliseconds(now + within_ms * 4 // 5)))
            effects.append(SetTimer(_MACHINE_TIMER, Milliseconds(now + within_ms)))

    def _controller_ready(self, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if self._phase is NodePhase.RUNNING:
            self._stop_reason = "requested by the controller"
        if self._phase in (NodePhase.RUNNING, NodePhase.MOVING):
            self._drain(now, effects)

    def _drain(self, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        self._enter(NodePhase.EMPTYING, DRAIN_MS_MAX, now, effects)
        if self._lrmd.state is ChildState.ATTACHED:
            effects.append(TellExecutor(StopEverything(self._stop_reason, self.left_running)))

    def _leave(self, child: _Child, effects: list[SupervisorEffect]) -> None:
        """Tell the peers that this node is leaving cleanly and needs no fencing.

        This is safe because lrmd reported no active resources and has since exited.
        """
        if self._phase is NodePhase.OVER:
            return
        assert child is self._lrmd
        self._phase = NodePhase.OVER
        effects.append(CancelTimer(_PHASE_TIMER))
        effects.append(SayGoodbye(self._stop_reason))

    def _exit_uncleanly(self, reason: str, effects: list[SupervisorEffect]) -> None:
        """Exit without a leave announcement, so that peers treat this node as lost. Resources may still be active."""
        self._phase = NodePhase.OVER
        text = f"Cannot leave the cluster cleanly, so the other nodes will treat this node as lost: {reason}"
        effects.append(Note("critical", "node.failed_stop", text))
        effects.append(EndHeartbeat(1, reason))

    def _enter(self, phase: NodePhase, limit_ms: int, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        self._phase = phase
        effects.append(Note("info", "node.phase", f"This node is {phase.value}"))
        effects.append(SetTimer(_PHASE_TIMER, Milliseconds(now + limit_ms)))

    # timers

    def _limit(
        self, timer: str, child: _Child, limit_ms: int, now: Milliseconds, stretch_max: int = STRETCH_MAX
    ) -> SetTimer:
        patience = PauseAwareTimeout(timer, limit_ms, now, stretch_max)
        self._limits[timer] = _Limit(child, patience, child.starved_ms)
        return patience.step(now)

    def _next_step(self, timer: str, now: Milliseconds) -> SetTimer | None:
        """Continue counting down a child process's timeout, which runs as a series of shorter timers.

        Given the timer that just fired, return the next one to set. Return None if the timeout is used up, or if
        `timer` is not part of such a series.
        """
        limit = self._limits.get(timer)
        if limit is None:
            return None
        before, limit.starved_ms = limit.starved_ms, limit.child.starved_ms
        return limit.patience.fired(now, max(0, limit.starved_ms - before))

    def _timer(self, name: str, now: Milliseconds, effects: list[SupervisorEffect]) -> None:
        if (step := self._next_step(name, now)) is not None:
            effects.append(step)
        elif name == self._lrmd.timer:
            self._child_timer(self._lrmd, now, effects)
        elif name == self._crmd.timer:
            self._child_timer(self._crmd, now, effects)
        elif name == _BOUND_TIMER and self._controller == "restarting":
            text = (
                f"crmd did not restart within {self._crmd_restart_bound_ms} ms; the other nodes will treat it as failed"
            )
            effects.append(_note("error", "process.gone", text, self._crmd))
            self._controller_gone(now, effects)
        elif name == _SURRENDER_TIMER and self._surrender_reason:
            text = f"Some resources did not stop within {SURRENDER_MS_MAX} ms; the other nodes may start them anyway"
            effects.append(Note("critical", "node.surrender_failed", text))
            self._finish_controller_drain(effects)
        elif name == _SILENCE_TIMER and self._crmd.alive:
            text = f"crmd has not responded for {HANG_MS} ms; killing and restarting it"
            effects.append(_note("error", "process.hangs", text, self._crmd))
            effects.append(KillProcess(self._crmd.name, self._crmd.pid))
            self._controller_down(now, effects)  # a process that is blocked on a disk does not exit
        elif name == _PHASE_TIMER and self._phase is NodePhase.MOVING and self._crmd.state is ChildState.ATTACHED:
            # crmd has its own timeout (shutdown-escalation) and knows which resources to leave running. If it hangs, it
            # is killed.
            effects.append(SetTimer(_PHASE_TIMER, Milliseconds(now + MOVING_MS_MAX)))
        elif name == _PHASE_TIMER and self._phase is NodePhase.MOVING:
            text = "crmd did not move the resources away in time; stopping them locally"
            effects.append(Note("error", "node.moving_timeout", text))
            self._drain(now, effects)
        elif name == _PHASE_TIMER and self._phase is NodePhase.EMPTYING:
            self._exit_uncleanly("lrmd did not stop all resources in time", effects)
        elif name == _LAST_CALL_TIMER and self._phase is NodePhase.MOVING:
            text = "The machine is shutting down before its resources have moved away; stopping them locally"
            effects.append(Note("error", "node.moving_timeout", text))
            self._drain(now, effects)
        elif name == _MACHINE_TIMER and self._phase is not NodePhase.OVER:
            self._exit_uncleanly("the machine is shutting down, and some resources have not stopped", effects)


def _describe(child: _Child) -> str:
    return f"{child.state.value} (pid {child.pid})" if child.alive else child.state.value


def _note(level: Level, event: str, text: str, child: _Child) -> Note:
    return Note(level, event, text, {"process": child.name, "pid": child.pid})


def _recent(deaths: list[Milliseconds], now: Milliseconds) -> list[Milliseconds]:
    return [at for at in deaths if now - at < DEATHS_WINDOW_MS]
