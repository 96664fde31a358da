"""Simulates the resources of one machine and the agents that operate on them.

A resource is active from the beginning of its start, which may already touch data, until a successful stop or a power
cut. An agent's result can differ from the real state: the agent checks only the location that its parameters name, and
cannot stop a resource that another program is using.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Protocol

from lab.simulator.checks.resources import ResourceWatch, is_ordered, promotion_of
from lab.simulator.nodes.host import Host
from lrmd.events import AgentExited, AgentNotRun
from lrmd.messages import AgentTraits, OcfExit, Operation, OperationStatus

ABSENT_CODES = (OcfExit.NOT_INSTALLED, OcfExit.NOT_CONFIGURED)
"""The exit codes with which a failed start has had no effect."""
FENCE_ACTIONS = ("off", "reboot", "on", "status", "list", "metadata", "meta-data")


@dataclass
class AgentFault:
    """A fault that affects the next `times` executions of one agent action."""

    kind: str
    """How the action misbehaves.

    - `fail`: it exits with `code`.
    - `hang`: it runs until it is killed.
    - `slow`: it takes longer.
    - `lie`: it reports a running resource as stopped.
    - `lost`: it has no effect, and its result is lost.

    For `migrate_to`, the kind may also be a failure mode from `nodes.hypervisor`.
    """
    times: int
    code: int = OcfExit.GENERIC
    until_started: bool = False
    """Whether the fault ignores `times` and lasts until the resource is restarted."""
    lasts_ms: int | None = None
    """How long the operation takes."""


class Migration(Protocol):
    """A live migration that a `migrate_to` agent is waiting for."""

    def end(self, failure: str = "") -> int: ...
    def interrupt(self) -> None: ...


class AgentServices(Protocol):
    """The parts of the cluster outside their own machine that simulated agents need."""

    def fault_of(self, node: str, operation: Operation) -> AgentFault | None: ...
    def run_fence_agent(self, node: str, operation: Operation, done: Callable[[int, str], None]) -> None: ...
    def reaches_fence_device(self, node: str, operation: Operation) -> bool: ...
    def begin_migration(self, node: str, operation: Operation) -> Migration: ...
    def in_flight(self, node: str) -> list[tuple[str, Operation]]: ...
    def in_maintenance(self, member: str) -> bool: ...


@dataclass(eq=False)
class AgentRun:
    """A running agent process."""

    run_id: int
    operation: Operation
    began: int
    report: Callable[[AgentExited | AgentNotRun], None] | None
    """Delivers the result to the executor that started the agent. None if that executor has died."""
    gone: Callable[[], None] | None = None
    """Notifies a replacement executor that the agent has exited."""
    fault: AgentFault | None = None
    transfer: Migration | None = None
    program: Generator[int] | None = None
    """The remaining steps of a fence agent."""
    over: bool = False


class SimulatedResources:
    """The resources of one machine and the agents that work on them."""

    def __init__(self, machine: Host, services: AgentServices) -> None:
        self._services = services
        self._machine = machine
        self._world = machine.world
        self.active: dict[str, str] = {}
        """Each active resource's state: `started`, or `dirty` during a start or after a failed start or stop."""
        self.promoted: dict[str, None] = {}
        """The resources whose promotion has begun and that have not been demoted or stopped since."""
        self._containers: dict[str, str] = {}
        """For each resource, the container in which its agent last ran."""
        self.held: set[str] = set()
        """The resources that are in use outside the agent's control, such as by a bind mount or container."""
        self._places: dict[str, str] = {}
        """The value of the `place` parameter with which each resource was started."""
        self._left_behind: set[str] = set()
        """The resources that are still active although their stop reported success."""
        self.traits: AgentTraits | None = None
        """The capabilities that every agent's metadata declares."""
        self.executions: dict[int, AgentRun] = {}
        self.faults: dict[tuple[str, str], AgentFault] = {}
        self.blocked: set[str] = set()
        """The resources whose agents wait for paused storage."""
        self._frozen: list[Callable[[], None]] = []

    # Machine events

    def power_off(self) -> None:
        """Discard all running agents and resources."""
        for execution in self.executions.values():
            execution.over = True
            if execution.program is not None:
                execution.program.close()
        self.executions.clear()
        self._frozen.clear()
        for resource in [*self.active, *self._left_behind]:
            self._vanish(resource)
        self._left_behind.clear()
        self.held.clear()

    def lose_disks(self) -> None:
        """Record that fabric fencing has cut this machine's resources off from their data."""
        for resource in [*self.active, *self._left_behind, *map(promotion_of, self.promoted)]:
            self._watch.gone(self._machine.name, resource)

    def get_disks_back(self) -> None:
        """Record that this machine's resources can access their data again."""
        for resource in [*self.active, *self._left_behind]:
            if resource not in self._machine.cluster.scenario.fence_devices:
                self._watch.activated(self._machine.name, resource)

    def release(self, resource: str) -> None:
        """End the outside use that prevented a resource from stopping."""
        self.held.discard(resource)
        if resource in self._left_behind:
            self._left_behind.discard(resource)
            self._watch.gone(self._machine.name, resource)

    def executor_died(self) -> None:
        """Let the running agents continue, but discard their results."""
        for execution in self.executions.values():
            execution.report = None
        for run_id, note in self._machine.disk.run.notes.items():
            if run_id not in self.executions and _registers_device(note.operation):
                # The agent had just exited, but the executor had not yet received the result.
                self.active.pop(note.operation.resource, None)

    def resume(self) -> None:
        """Continue the agents that would have acted while the machine was paused."""
        frozen, self._frozen = self._frozen, []
        for action in frozen:
            action()

    def unblock(self) -> None:
        """Continue the agents that wait for storage."""
        self.blocked.clear()
        self.resume()

    def is_changing(self) -> bool:
        """Return whether any resource is starting or stopping."""
        return any(execution.operation.action in ("start", "stop") for execution in self.executions.values())

    def mark_running(self, resource: str, container: str = "", *, promoted: bool = False) -> None:
        """Mark a resource as already running before the simulation begins."""
        self.active[resource] = "started"
        if container:
            self._containers[resource] = container
        if promoted:
            self.promoted[resource] = None
        self._machine.resource_changed(resource)

    def crash(self, resource: str) -> bool:
        """Crash a resource, and return whether it was running."""
        if self.active.get(resource) != "started":
            return False
        self._vanish(resource)
        if resource in self._containers.values():
            self._machine.container_died(resource)
        return True

    # -- agents ----------------------------------------------------------------------------------------------------

    def spawn(self, run_id: int, operation: Operation, report: Callable[[AgentExited | AgentNotRun], None]) -> None:
        """Start an agent."""
        execution = AgentRun(run_id, operation, self._world.now, report)
        running = [other.operation.resource for other in self.executions.values() if not other.over]
        self._watch.began(self._machine.name, operation, running)
        cluster = self._machine.cluster
        cluster.invariants.isolation.began(self._machine.name, operation, self._services.in_flight(self._machine.name))
        cluster.invariants.interruption.began(self._machine.name, operation)
        self.executions[run_id] = execution
        # An operation without a resource queries the device directly.
        if operation.agent.standard == "stonith" and (operation.action in FENCE_ACTIONS or not operation.resource):
            self._services.run_fence_agent(
                self._machine.name, operation, lambda code, out: self._fenced(execution, code, out)
            )
            return
        fault = self._services.fault_of(self._machine.name, operation) or self._fault(operation)
        if operation.container:
            self._containers[operation.resource] = operation.container
        if operation.action == "start":
            if self._machine.cut_off:
                fault = AgentFault("fail", 1, OcfExit.NOT_INSTALLED)
            elif not self._lacks_container(operation):
                self._activate(operation)
        elif operation.action == "promote" and operation.resource in self.active:
            self.promoted[operation.resource] = None
            self._watch.activated(self._machine.name, promotion_of(operation.resource), self._services.in_maintenance)
        tempo = self._machine.cluster.tempo
        if operation.action == "migrate_to":
            execution.transfer = self._services.begin_migration(self._machine.name, operation)
        duration = self._world.delay(*tempo.agents.get(operation.action, tempo.other_agents))
        if fault is not None and fault.kind == "hang":
            return
        if fault is not None and fault.lasts_ms is not None:
            duration = fault.lasts_ms
        elif fault is not None and fault.kind == "slow":
            duration += self._world.delay(1000, 8000)
        execution.fault = fault
        if _contacts_device(operation) and not self._services.reaches_fence_device(self._machine.name, operation):
            self._services.run_fence_agent(
                self._machine.name, operation, lambda code, _: self._device_contacted(execution, code)
            )
        else:
            self._world.after(duration, lambda: self._end(execution))

    def _device_contacted(self, execution: AgentRun, code: int) -> None:
        if code:
            execution.fault = AgentFault("fail", 1)
        self._end(execution)

    def run_program(self, operation: Operation, program: Generator[int]) -> None:
        """Run the steps of a spawned agent, which yield the time to sleep. They pause and end with its process."""
        execution = next(each for each in self.executions.values() if each.operation is operation)
        execution.program = program

        def advance() -> None:
            if self._machine.paused:
                self._frozen.append(advance)
            elif (sleep_ms := next(program, None)) is not None:
                self._world.after(sleep_ms, advance)

        advance()

    def _fault(self, operation: Operation) -> AgentFault | None:
        fault = self.faults.get((operation.resource, operation.action))
        if fault is None or (operation.action == "monitor" and operation.interval_ms == 0):
            return None
        if fault.until_started:
            return fault
        fault.times -= 1
        if fault.times <= 0:
            del self.faults[(operation.resource, operation.action)]
        return fault

    def _fenced(self, execution: AgentRun, code: int, output: str) -> None:
        if not execution.over:
            self._exit(execution, code, output=output)

    def _end(self, execution: AgentRun) -> None:
        if execution.over:
            return
        if self._machine.paused or self._waits_for_storage(execution.operation):
            self._frozen.append(lambda: self._end(execution))
            return
        fault = execution.fault
        if execution.transfer is None or (fault is not None and fault.kind in ("fail", "lost")):
            self._exit(execution, self._perform(execution.operation, fault))
        else:
            self._exit(execution, execution.transfer.end("" if fault is None or fault.kind == "slow" else fault.kind))

    def _waits_for_storage(self, operation: Operation) -> bool:
        return operation.resource in self.blocked and operation.resource in self.active

    def _lacks_container(self, operation: Operation) -> bool:
        return bool(operation.container) and operation.container not in self.active

    def _perform(self, operation: Operation, fault: AgentFault | None) -> int:
        is_gone = self._lacks_container(operation) or (operation.container and operation.resource not in self.active)
        if is_gone and operation.action not in ("stop", "monitor", "notify"):
            return OcfExit.GENERIC
        if fault is not None and fault.kind == "fail":
            return self._fail(operation, fault.code)
        if fault is not None and fault.kind == "lost":
            return OcfExit.UNKNOWN
        resource = operation.resource
        if operation.action == "start":
            self.active[resource] = "started"
            self._machine.resource_changed(resource)
        elif operation.action == "stop":
            if resource in self.active and resource in self.held and self._sees_what_holds(resource):
                return self._fail(operation, OcfExit.GENERIC)
            self._deactivate(operation)
        elif operation.action == "demote":
            self._demote(resource, heard=True)
        elif operation.action in ("monitor", "migrate_from"):
            return self._monitor(operation, lie=fault is not None and fault.kind == "lie")
        return OcfExit.OK

    def _sees_what_holds(self, resource: str) -> bool:
        """Return whether the agent's stop action detects that the resource is still in use."""
        return resource in self.held

    def _fail(self, operation: Operation, code: int) -> int:
        if operation.action == "start" and code in ABSENT_CODES:
            self._deactivate(operation)
        elif operation.action in ("start", "stop"):
            self._mark_dirty(operation.resource)
        return code

    def _monitor(self, operation: Operation, *, lie: bool) -> int:
        state = self.active.get(operation.resource)
        if state is not None and not self._matches_start(operation):
            return OcfExit.NOT_RUNNING
        if state is None:
            self._stopped(operation.resource, heard=True)
            return OcfExit.NOT_RUNNING
        if lie:
            self._watch.lied(self._machine.name, operation.resource)
            return OcfExit.NOT_RUNNING
        if state != "started":
            return OcfExit.GENERIC
        if operation.resource in self.promoted:
            return OcfExit.RUNNING_PROMOTED
        self._demote(operation.resource, heard=True)
        return OcfExit.OK

    def signal(self, run_id: int) -> None:
        """Kill an agent after a short delay, leaving its action incomplete."""
        execution = self.executions.get(run_id)
        if execution is not None:
            self._world.after(self._world.delay(*self._machine.cluster.tempo.signal), lambda: self._killed(execution))

    def _killed(self, execution: AgentRun) -> None:
        if execution.over:
            return
        if self._machine.paused:
            self._frozen.append(lambda: self._killed(execution))
            return
        if execution.program is not None:
            execution.program.close()
        if execution.operation.action in ("start", "stop"):
            self._mark_dirty(execution.operation.resource)
        elif execution.transfer is not None:
            execution.transfer.interrupt()
        self._exit(execution, 0, signal=15)

    def _exit(self, execution: AgentRun, code: int, *, signal: int = 0, output: str = "") -> None:
        execution.over = True
        self._watch.ended(self._machine.name, execution.operation)
        self.executions.pop(execution.run_id, None)
        lost = execution.fault is not None and execution.fault.kind == "lost"
        if execution.report is not None and lost:
            at = self._machine.wall_seconds(self._world.now)
            execution.report(AgentNotRun(execution.run_id, code, OperationStatus.ERROR, "lost", at, is_lost=True))
        elif execution.report is not None:
            execution.report(
                AgentExited(
                    run_id=execution.run_id,
                    exit_code=code,
                    signal=signal,
                    output=output,
                    exec_ms=self._world.now - execution.began,
                    started_at=self._machine.wall_seconds(execution.began),
                    ended_at=self._machine.wall_seconds(self._world.now),
                    traits=self.traits,
                )
            )
        else:
            if _registers_device(execution.operation):
                # A started fence device exists only in its executor, and that executor has died.
                self.active.pop(execution.operation.resource, None)
            if execution.gone is not None:
                execution.gone()

    # Resource state

    @property
    def _watch(self) -> ResourceWatch:
        return self._machine.cluster.invariants.resources

    def _matches_start(self, operation: Operation) -> bool:
        """Return whether an operation has the same `place` parameter as the resource's start."""
        return operation.parameters.get("place", "") == self._places.get(operation.resource, "")

    def _activate(self, operation: Operation) -> None:
        monitor = self.faults.get((operation.resource, "monitor"))
        if monitor is not None and monitor.until_started:
            del self.faults[(operation.resource, "monitor")]
        if operation.resource in self._left_behind:
            self._watch.started_beside(self._machine.name, operation.resource)
        self._places[operation.resource] = operation.parameters.get("place", "")
        if self.active.get(operation.resource) == "started":
            self._watch.started_again(self._machine.name, operation)
        self.active.setdefault(operation.resource, "dirty")
        # Starting a fence device only registers it and touches no data. It must be possible before the device's
        # previous node is fenced.
        if operation.agent.standard != "stonith":
            self._watch.activated(self._machine.name, operation.resource, self._services.in_maintenance)
            self._machine.cluster.invariants.fencing.started(self._machine)

    def _mark_dirty(self, resource: str) -> None:
        if resource in self.active:
            self.active[resource] = "dirty"

    def _deactivate(self, operation: Operation) -> None:
        """Mark a resource as inactive after a stop, or after a start that had no effect.

        The DC learns of a local stop only if the node has joined it. Otherwise the node reports its state in the next
        join.
        """
        resource = operation.resource
        if resource in self.active and not self._matches_start(operation):
            self._left_behind.add(resource)  # It stays in `active`, where an operation with its parameters finds it.
            return
        was_active = self.active.pop(resource, None) is not None
        self._machine.resource_changed(resource)
        if was_active and resource in self.held:
            self._left_behind.add(resource)
            return
        if was_active:
            self._left_behind.discard(resource)
        state = self._machine.controller_state()
        heard = is_ordered(operation) or (state is not None and bool(state.dc))
        self._stopped(resource, heard=heard)

    def _stopped(self, resource: str, *, heard: bool) -> None:
        """Record that a resource has stopped, together with any resources inside it."""
        for name in (resource, *self._inside(resource)):
            self.active.pop(name, None)
            self._demote(name, heard=heard)
            self._watch.stopped(self._machine.name, name, heard=heard)

    def _demote(self, resource: str, *, heard: bool) -> None:
        self.promoted.pop(resource, None)
        self._watch.stopped(self._machine.name, promotion_of(resource), heard=heard)

    def _inside(self, container: str) -> list[str]:
        return [name for name, around in self._containers.items() if around == container]

    def _vanish(self, resource: str) -> None:
        """Record that a resource has ended without a stop operation."""
        self.active.pop(resource, None)
        self._machine.resource_changed(resource)
        self._watch.gone(self._machine.name, resource)
        if self.promoted.pop(resource, False) is None:
            self._watch.gone(self._machine.name, promotion_of(resource))
        for name in self._inside(resource):
            self._vanish(name)


def _contacts_device(operation: Operation) -> bool:
    """Return whether an operation of a stonith resource runs the fence agent's `monitor`."""
    return operation.agent.standard == "stonith" and (operation.action == "start" or bool(operation.interval_ms))


def _registers_device(operation: Operation) -> bool:
    """Return whether an operation can register or unregister a fence device in the executor."""
    return operation.agent.standard == "stonith" and not operation.interval_ms
