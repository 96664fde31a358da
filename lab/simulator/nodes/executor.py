"""Simulates the I/O of lrmd around the real executor core."""

from __future__ import annotations

from ipc.log.record import Note
from ipc.supervision import StopEverything, ViewState
from ipc.timers import CancelTimer, SetTimer
from lab.simulator.nodes.agents import SimulatedResources
from lab.simulator.nodes.host import Host
from lab.simulator.nodes.process import EndPoint, SimulatedProcess, SimulatedSocket
from lrmd.events import (
    AgentsFound,
    ClearNote,
    CrmdConnected,
    CrmdGone,
    CrmdMessage,
    DropResource,
    Effect,
    EndExecutor,
    Event,
    FindAgents,
    LeftoverGone,
    NoteOperation,
    RebootNode,
    Recovered,
    ReportResult,
    SaveHead,
    SaveOrder,
    SaveResource,
    SignalGroup,
    SpawnAgent,
    SupervisorConnected,
    SupervisorGone,
    ToSupervisor,
    UnfinishedOperation,
    ViewChanged,
)
from lrmd.executor import Executor
from lrmd.messages import Cancel, Execute, Finished, Forget, Hello, Refused


class ExecutorProcess(SimulatedProcess):
    """A simulated lrmd process."""

    name = "lrmd"

    def __init__(self, machine: Host, resources: SimulatedResources) -> None:
        super().__init__(machine)
        self._resources = resources
        self.core = Executor()
        self.listening = False
        self._told_view = 0
        self._supervisor: SimulatedSocket | None = None
        self._crmd: SimulatedSocket | None = None
        self.later(machine.world.delay(*machine.cluster.tempo.executor_start), self._begin)

    def _begin(self) -> None:
        run = self.machine.disk.run
        executions = self._resources.executions
        leftovers = []
        for run_id, note in sorted(run.notes.items()):
            alive = executions.get(run_id)
            leftovers.append(
                UnfinishedOperation(
                    run_id, note.call_id, note.operation, 1000 + run_id, note.started, alive is not None
                )
            )
            if alive is not None:
                alive.report = None
                alive.gone = lambda run_id=run_id: self.post(LeftoverGone(run_id, self._wall()), 1)
        self.dispatch(
            Recovered(run.head, tuple(run.resources.values()), run.active_order, tuple(leftovers), self._wall())
        )
        self.listening = True
        self.machine.child_ready(self)

    def _wall(self) -> int:
        return self.machine.wall_seconds(self.world.now)

    # -- connections -----------------------------------------------------------------------------------------------

    def attach_supervisor(self, connection: SimulatedSocket) -> None:
        """Start using a new connection to the supervisor."""
        self._supervisor = connection
        connection.handlers[self] = EndPoint(self._from_supervisor, self.supervisor_gone)
        self.post(SupervisorConnected())

    def attach_crmd(self, connection: SimulatedSocket) -> None:
        """Accept a connection from the controller."""
        self._crmd = connection
        connection.handlers[self] = EndPoint(
            lambda message: self.dispatch(CrmdMessage(message)), lambda: self.crmd_gone(connection)
        )
        self.post(CrmdConnected())

    def _from_supervisor(self, message: object) -> None:
        if isinstance(message, ViewState):
            self.dispatch(ViewChanged(message))
        elif isinstance(message, StopEverything):
            self.dispatch(message)

    def supervisor_gone(self) -> None:
        """Handle the loss of the connection to the supervisor."""
        self._supervisor = None
        self._told_view = 0
        self.dispatch(SupervisorGone())

    def crmd_gone(self, connection: SimulatedSocket) -> None:
        """Handle the loss of a controller's connection, unless a newer controller has already connected."""
        if connection is self._crmd:
            self._crmd = None
            self.dispatch(CrmdGone())

    def dispatch(self, event: object) -> None:
        """Pass an event to the core and perform its effects."""
        if isinstance(event, ViewChanged):
            self._told_view = event.state.number
        assert isinstance(event, Event)
        effects = self.core.handle(event, self.world.now)
        if isinstance(event, CrmdMessage) and isinstance(event.message, Execute | Cancel | Forget):
            self._check_request(event.message, effects)
        if isinstance(event, CrmdMessage) and isinstance(event.message, Hello) and self._crmd is not None:
            reports = (effect.message for effect in effects if isinstance(effect, ReportResult))
            told = (each for each in reports if isinstance(each, Finished))
            self.machine.cluster.invariants.executor.greeted(self.machine.name, told, self.machine.disk.run.resources)
        for effect in effects:
            self._perform(effect)
            if not self.alive:
                return

    def _check_request(self, order: Execute | Cancel | Forget, effects: list[Effect]) -> None:
        answers = [effect.message for effect in effects if isinstance(effect, ReportResult)]
        refused = any(isinstance(answer, Refused) and answer.request == order.request for answer in answers)
        if not refused:
            if self.machine.is_member:
                self.machine.cluster.invariants.orders.taken(self.machine.name, order, self._told_view)
            if isinstance(order, Execute):
                self.machine.cluster.invariants.executor.taken(self.machine.name, order.operation)

    def _perform(self, effect: Effect) -> None:
        run = self.machine.disk.run
        match effect:
            case NoteOperation():
                run.notes[effect.run_id] = effect
            case ClearNote():
                run.notes.pop(effect.run_id, None)
            case SpawnAgent():
                self._spawn(effect)
            case SignalGroup():
                self._resources.signal(effect.run_id)
            case ReportResult():
                if isinstance(effect.message, Finished):
                    self.machine.cluster.invariants.executor.reported(self.machine.name, effect.message, run.resources)
                    self.machine.cluster.invariants.remotes.reported(self.machine.name, effect.message)
                if self._crmd is not None:
                    self._crmd.send(self, effect.message)
            case SaveResource():
                run.resources[effect.record.resource] = effect.record
                run.saved_at[effect.record.resource] = self.world.now
            case DropResource():
                run.resources.pop(effect.resource, None)
                run.saved_at[effect.resource] = self.world.now
            case SaveHead():
                run.head = effect.head
            case SaveOrder():
                run.active_order = effect.active_order
            case FindAgents():
                self.post(AgentsFound(effect.request, ()), 1)
            case SetTimer():
                self.set_timer(effect.name, effect.at)
            case CancelTimer():
                self.cancel_timer(effect.name)
            case Note():
                self.machine.note(self, effect)
            case ToSupervisor():
                if self._supervisor is not None:
                    self._supervisor.send(self, effect.message)
            case RebootNode():
                self.machine.reboot(effect.reason)
            case EndExecutor():
                self.die(f"exit {effect.code}: {effect.reason}")

    def _spawn(self, effect: SpawnAgent) -> None:
        operation = effect.operation
        self.world.trace(str(self), f"{operation.action} {operation.resource} [{operation.interval_ms}]")
        self.machine.cluster.invariants.executor.began(self.machine.name, operation)
        self._resources.spawn(effect.run_id, operation, lambda exited: self.post(exited, 1))
