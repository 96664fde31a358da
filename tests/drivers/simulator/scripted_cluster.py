"""A simulated cluster in which a test scripts the views, crashes, agent results and fencing results.

It uses the same cores, agents and invariant checks as other simulations. Only the messaging layer is replaced, and
every step takes a fixed short time.
"""

from __future__ import annotations

import random
import re
from collections.abc import Callable

from crmd.controller import Controller
from crmd.events import ClientAsked, Event, Scheduled
from crmd.messages import ClientReply, ClientRequest, ClusterState
from heartbeat.file_changes import ReloadResult, TakeFiles
from heartbeat.messages import ClusterSettings, Member, PeerState, Quorum, Transmit, View
from ipc.log.record import Note
from ipc.supervision import ViewState
from lab.simulator.checks.fencing import target_of
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.delays import steady
from lab.simulator.disk import SimulatedRunDirectory
from lab.simulator.fence_devices import Power
from lab.simulator.inspection import ProcessView
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.observer import Observer
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.events import ViewChanged
from lrmd.executor import Executor
from lrmd.messages import OcfExit, Operation
from pengine.graph import Graph
from tests.drivers.simulator.scripted_messaging import MESSAGE_MS, ScriptedMessaging

SETTINGS = ClusterSettings(deadtime_ms=1000)
DEVICE = "fence"
"""The id of the fence device in a scripted cluster."""
_AGENT = re.compile(r"(\S+) (\S+) \[(\d+)\]")


class Stage(SimulatedCluster, Observer):
    """A cluster that a test controls step by step. `trace` lists its events for assertions and debugging."""

    def __init__(
        self,
        *names: str,
        cib: str,
        settings: ClusterSettings = SETTINGS,
        seed: int = 0,
        large: bool = False,
        remotes: tuple[str, ...] = (),
    ) -> None:
        """Build the cluster with all nodes off.

        `remotes` names the remote nodes, which must be booted, and the guest nodes, which follow their resources.
        """
        self.names = tuple(sorted(names))
        self.voters = self.names
        self.settings = settings
        self.chance = random.Random(seed)
        self.trace: list[str] = []
        self.notes: list[tuple[int, str, Note]] = []
        self.answers: list[tuple[str, int, ClientReply]] = []
        self.graphs: list[tuple[int, str, Graph]] = []
        self.violations: list[str] = []
        self.results: dict[tuple[str, str, str], tuple[int, int]] = {}
        """Scripted (exit code, duration in ms) pairs by (node, resource, action). The code -1 keeps the real result."""
        self.goodbye_ms = 5
        """How long a leaving node stays in the view after its controller is ready to stop."""
        self.fence_ms = 300
        """How long the device takes to reset a node."""
        self.fence_report_ms = 0
        """The delay between a reset and the device's reply."""
        self.fence_ok = True
        self.fence_log: list[tuple[int, str]] = []
        """The time and target of every fencing attempt."""
        self.quorum_of: Callable[[tuple[str, ...]], Quorum] = self._majority
        self.take_files: Callable[[str, TakeFiles], ReloadResult] | None = None
        """An optional handler for requests to change a node's cluster files."""
        self.cut_messages: Callable[[str, str], bool] = lambda _sender, _to: False
        self._view_number = 0
        self._generations = dict.fromkeys(self.names, 0)
        fencing = 'name="stonith-enabled" value="true"' in cib
        super().__init__(
            _AgentTracingWorld(self, seed),
            Scenario(seed, self.names, fencing, (), large=large, remotes=remotes),
            cib.encode(),
            steady(),
        )
        self.power = _ScriptedPower(self)
        self.observers = [self]

    # -- time ------------------------------------------------------------------------------------------------------

    @property
    def now(self) -> int:
        """Milliseconds since the cluster was made."""
        return self.world.now

    def at(self, delay_ms: int, action: Callable[[], None]) -> None:
        """Schedule an action after a delay."""
        self.world.after(delay_ms, action)

    def run(self, duration_ms: int) -> None:
        """Advance the simulation by the given time."""
        end = self.world.now + duration_ms
        while self.world.step(end):
            self._record_violations()
        self.world.run(end)

    def run_until(self, condition: Callable[[], bool], limit_ms: int = 60_000) -> int:
        """Run until a condition is true and return the elapsed time. Raises AssertionError on timeout."""
        start = self.world.now
        while not condition():
            if not self.world.step(start + limit_ms):
                raise AssertionError(f"not reached within {limit_ms} ms:\n" + "\n".join(self.trace[-60:]))
            self._record_violations()
        return self.world.now - start

    def settle(self, limit_ms: int = 60_000) -> int:
        """Run until the DC is idle and every live member of its view has joined it."""
        return self.run_until(self.is_settled, limit_ms)

    def is_settled(self) -> bool:
        """Return whether all running controllers are idle under the same DC."""
        states = [each.controller.core.cluster_state() for each in self.live() if each.controller is not None]
        return bool(states) and all(state.idle and state.dc for state in states) and len({s.dc for s in states}) == 1

    # -- nodes -----------------------------------------------------------------------------------------------------

    def live(self) -> list[SimulatedMachine]:
        """Return the members that are powered on."""
        return [machine for machine in self.machines.values() if machine.powered]

    def boot(self, *names: str) -> None:
        """Power on nodes. Their executors and controllers start without a view."""
        for name in names:
            self.all_machines[name].power_on()

    def power_cut(self, name: str) -> None:
        """Cut a node's power without changing any view."""
        self.log(f"{name} power cut")
        self.all_machines[name].power_off("power cut")

    def crash_and_view(self, name: str, detect_ms: int = 1000) -> None:
        """Cut a node's power, and install a view without it after `detect_ms`."""
        others = self._others_in_a_view(name)
        self.power_cut(name)
        self.at(detect_ms, lambda: self.install(*self._powered(others), lost=(name,)))

    def stop_node(self, name: str) -> None:
        """Begin a node's clean shutdown, as `heartbeat stop` does."""
        self.messaging(name).ask_to_stop()

    def heartbeat_dies(self, name: str) -> None:
        """Kill a node's heartbeat daemon, leaving crmd and lrmd running."""
        self.machines[name].wanted = False
        self.messaging(name).die("SIGKILL")

    def kill_controller(self, name: str, restart_ms: int | None = 200) -> None:
        """Kill a node's controller and notify its peers. It restarts after `restart_ms`, unless that is None."""
        self.log(f"{name} crmd killed")
        self.messaging(name).restart_ms = restart_ms
        controller = self.machines[name].controller
        if controller is not None:
            controller.die("SIGKILL")

    def stall_controller(self, name: str) -> None:
        """Pause a node's controller."""
        controller = self.machines[name].controller
        assert controller is not None
        controller.stall()

    def resume_controller(self, name: str) -> None:
        """Resume a paused controller."""
        controller = self.machines[name].controller
        if controller is not None:
            controller.go_on()

    def lose_executor(self, name: str) -> None:
        """Kill a node's executor and erase its run directory. Requests are lost until a new executor starts."""
        machine = self.machines[name]
        assert machine.executor is not None
        machine.executor.die("SIGKILL")
        machine.disk.run = SimulatedRunDirectory()
        machine.resources.active.pop(DEVICE, None)  # A started fence device exists only in its executor.
        self.run(0)

    def return_executor(self, name: str) -> None:
        """Start a new executor after `lose_executor`."""
        self.messaging(name).start_child("lrmd")
        self.run(0)

    def replace_executor(self, name: str) -> None:
        """Replace a node's executor with one that has no saved state."""
        self.lose_executor(name)
        self.return_executor(name)

    def executor_alone_hears_of_view(self, name: str, number: int) -> None:
        """Report a view to the executor only, so that it rejects requests from earlier views."""
        executor = self.machines[name].executor
        assert executor is not None
        executor.dispatch(ViewChanged(ViewState(number, self.messaging(name).generation)))

    def process_dies(self, node: str, resource: str) -> None:
        """Crash a resource on a node."""
        self.all_machines[node].resources.crash(resource)

    def set_clock(self, name: str, *, ahead_ms: int) -> None:
        """Set the offset of a node's wall clock."""
        self.machines[name].set_clock(ahead_ms)

    def give(self, name: str, event: Event) -> None:
        """Deliver an event to a node's controller."""
        controller = self.machines[name].controller
        if controller is not None:
            controller.take(event)

    def ask(self, name: str, request: ClientRequest, client: int = 1) -> None:
        """Send a client request to a node's controller."""
        self.give(name, ClientAsked(client, request))

    def cut_links(self, remote: str, *members: str) -> None:
        """Disconnect a remote node from the given members, or from all, until `network.heal()` is called."""
        self.log(f"{remote} is cut off from {','.join(members or self.names)}")
        for member in members or self.names:
            self.network.cut(member, remote)
            self.network.cut(remote, member)

    # -- views -----------------------------------------------------------------------------------------------------

    def install(self, *names: str, lost: tuple[str, ...] = (), left: tuple[str, ...] = ()) -> None:
        """Install a new view on the named members within a few milliseconds."""
        if not names:
            return
        self._view_number += 1
        members = tuple(Member(name, self._generations[name]) for name in sorted(names))
        view = View(self._view_number, members[0].name, members)
        quorum = self.quorum_of(view.names)
        self.log(f"view {view.number} {','.join(view.names)} quorate={quorum.quorate}")

        def install(name: str) -> None:
            if self.machines[name].messaging is not None:
                self.messaging(name).install(view, quorum, left, lost)

        for name in names:
            self.at(self.chance.randint(0, 2), lambda name=name: install(name))  # type: ignore[misc]

    def lose_view(self, name: str) -> None:
        """Make a node lose its view."""
        self.messaging(name).lose_view()

    def messaging(self, name: str) -> ScriptedMessaging:
        """Return the scripted messaging layer of a running node."""
        process = self.machines[name].messaging
        assert isinstance(process, ScriptedMessaging)
        return process

    def next_generation(self, name: str) -> int:
        """Allocate the generation for a node's next incarnation."""
        self._generations[name] += 1
        return self._generations[name]

    def transmit(self, sender: str, to: tuple[str, ...], message: Transmit) -> None:
        """Send a controller's message to its recipients."""

        def arrive(name: str) -> None:
            if self.machines[name].messaging is not None:
                self.messaging(name).deliver(sender, message)

        for name in to:
            if not self.cut_messages(sender, name):
                self.at(MESSAGE_MS, lambda name=name: arrive(name))  # type: ignore[misc]

    def tell_peers(self, name: str, state: PeerState) -> None:
        """Report the state of a node's controller to the other nodes."""

        def hear(other: str) -> None:
            if self.machines[other].messaging is not None:
                self.messaging(other).peer_changed(name, state)

        for other in self.names:
            if other != name:
                self.at(MESSAGE_MS, lambda other=other: hear(other))  # type: ignore[misc]

    def peer_state(self, name: str) -> PeerState:
        """Return the state of a node's controller as its peers see it."""
        return "up" if self.machines[name].controller is not None else "restarting"

    def votes(self, name: str, nodes: tuple[str, ...]) -> None:
        """Apply the voter list that a controller has sent."""
        self.log(f"{name} votes {','.join(nodes)}")
        self.voters = nodes

    def leaves(self, name: str, leave: tuple[str, ...]) -> None:
        """Complete a node's shutdown: power it off shortly and install a view without it."""
        self.log(f"{name} leaves; active {sorted(self.machines[name].resources.active)}")
        others = self._others_in_a_view(name)

        def goodbye() -> None:
            machine = self.machines[name]
            if not machine.powered:
                return
            clean = set(machine.resources.active) <= set(leave)
            self.power_cut(name)
            gone = (name,)
            self.install(*self._powered(others), left=gone if clean else (), lost=() if clean else gone)

        self.at(self.goodbye_ms, goodbye)

    def _others_in_a_view(self, name: str) -> list[str]:
        running = [each.name for each in self.live() if each.name != name and each.messaging is not None]
        return [other for other in running if self.messaging(other).view is not None]

    def _powered(self, names: list[str]) -> list[str]:
        return [name for name in names if self.machines[name].powered]

    def _majority(self, members: tuple[str, ...]) -> Quorum:
        votes = sum(name in self.voters for name in members)
        if len(self.voters) == 2:
            return Quorum(True, "two_node", votes, 2, config_writes=True)
        quorate = 2 * votes > len(self.voters)
        return Quorum(quorate, "majority" if quorate else "none", votes, len(self.voters), config_writes=quorate)

    # Differences from a random simulation

    def make_messaging(self, machine: SimulatedMachine) -> ScriptedMessaging:
        """Create a scripted messaging layer for a machine."""
        return ScriptedMessaging(machine, self)

    def boot_later(self, machine: SimulatedMachine, delay_ms: int) -> None:
        """Do nothing, because only the test boots nodes."""

    def fault_of(self, node: str, operation: Operation) -> AgentFault | None:
        """Return the outcome that `results` prescribes for an operation, if any."""
        code, lasts_ms = self.results.get((node, operation.resource, operation.action), (0, 0))
        if not lasts_ms:
            return None
        kind = "slow" if code < 0 else "lost" if code == OcfExit.UNKNOWN else "fail"
        return AgentFault(kind, 1, code, lasts_ms=lasts_ms)

    def on_reply(self, node: str, client: int, reply: ClientReply) -> None:
        """Record a reply to a client in `answers`."""
        self.answers.append((node, client, reply))

    def on_schedule(self, node: str, answer: Scheduled) -> None:
        """Record a transition graph in `graphs` and trace its actions."""
        self.graphs.append((self.world.now, node, answer.graph))
        actions = [action for synapse in answer.graph.synapses for action in synapse.actions]
        keys = [f"{each.task_key}@{each.node_name}" for each in actions if each.kind != "pseudo_event"]
        self.log(f"{node} schedule {answer.request}: {' '.join(keys)}")

    def on_log(self, process: ProcessView, note: Note) -> None:
        """Record a log event in `notes`, and trace it if it would appear in the log of crmd or remoted."""
        name = process.node if process.name == "crmd" else str(process)
        self.notes.append((self.world.now, name, note))
        if note.level != "debug" and process.name in ("crmd", "remoted"):
            self.log(f"{name} {note.level} {note.event}: {note.text}")

    # Inspection

    def controller(self, name: str) -> Controller:
        """Return the core of a node's crmd."""
        process = self.machines[name].controller
        assert process is not None
        return process.core

    def executor(self, name: str) -> Executor:
        """Return the core of a node's lrmd."""
        process = self.all_machines[name].executor
        assert process is not None
        return process.core

    def state(self, name: str) -> ClusterState:
        """Return the cluster state according to a node's controller."""
        return self.controller(name).cluster_state()

    def acting_dc(self) -> str:
        """Return the name of the DC, asserting that there is exactly one."""
        found = [each.name for each in self.live() if each.controller is not None and each.controller.is_dc()]
        assert len(found) == 1, f"acting DCs: {found}"
        return found[0]

    def where(self, resource: str) -> list[str]:
        """Return the nodes on which a resource is really active."""
        return [machine.name for machine in self.all_machines.values() if resource in machine.resources.active]

    def told(self, event: str) -> list[str]:
        """Return the log messages for an event name, each prefixed with its node."""
        return [f"{name}: {note.text}" for _, name, note in self.notes if note.event == event]

    def started(self, resource: str) -> int:
        """Return the number of times that a resource was started."""
        return sum(f" agent start {resource} " in line for line in self.trace)

    def log(self, text: str) -> None:
        """Append a line to the trace."""
        self.trace.append(f"{self.world.now:7} {text}")

    def _record_violations(self) -> None:
        """Record resources that are active on several nodes, even without fencing. The fence device is exempt."""
        for resource in {name for each in self.all_machines.values() for name in each.resources.active} - {DEVICE}:
            nodes = self.where(resource)
            text = f"{resource} is active on {', '.join(nodes)}"
            if len(nodes) > 1 and text not in self.violations[-1:]:
                self.violations.append(text)
                self.log(f"VIOLATION {text}")


class _AgentTracingWorld(World):
    """Copies the beginning of each agent operation to the scripted cluster's trace."""

    def __init__(self, stage: Stage, seed: int) -> None:
        super().__init__(seed)
        self._stage = stage

    def trace(self, who: str, what: str) -> None:
        super().trace(who, what)
        agent = _AGENT.fullmatch(what)
        if agent is not None and not (agent[1] == "monitor" and agent[3] != "0"):
            self._stage.log(f"{who.partition('/')[0]} agent {agent[1]} {agent[2]} {agent[3]}")


class _ScriptedPower(Power):
    """A fence device whose result and timing the test controls."""

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._stage = stage

    def ask(self, asking: SimulatedMachine, operation: Operation, done: Callable[[int, str], None]) -> None:
        stage = self._stage
        action = operation.action
        if action not in ("off", "reboot", "on", "status"):
            super().ask(asking, operation, done)
            return
        target = target_of(operation.parameters)
        if action in ("off", "reboot"):
            stage.log(f"{asking.name} fence agent {action} {target}")
            if target in stage.all_machines:
                stage.invariants.fencing.begins(asking, stage.all_machines[target])
        stage.at(
            min(stage.fence_ms, 100) if action == "status" else stage.fence_ms,
            lambda: self._perform(asking, operation, target, done),
        )

    def _perform(
        self, asking: SimulatedMachine, operation: Operation, target: str, done: Callable[[int, str], None]
    ) -> None:
        stage = self._stage
        action = operation.action
        machine = stage.all_machines.get(target)
        if action in ("off", "reboot"):
            stage.fence_log.append((stage.now, target))
        if not asking.powered:
            return
        if machine is None:  # A configured node that is not simulated is treated as off.
            done(*((0, "") if stage.fence_ok else (1, f"no outlet {target!r}")))
        elif action == "status":
            done(*((0, "Status: ON") if machine.powered else (2, "Status: OFF")))
        elif action != "on" and not stage.fence_ok:
            stage.invariants.fencing.ended(asking, machine, ok=False)
            if not self.hangs:
                done(1, "the switch does not answer")
        else:
            is_down = self._switch(machine, operation.parameters.get("outlet", ""), action, "")
            stage.world.reached["fencings"] += is_down
            stage.at(stage.fence_report_ms, lambda: self._report(asking, machine, done, is_down=is_down))

    def _report(
        self, asking: SimulatedMachine, target: SimulatedMachine, done: Callable[[int, str], None], *, is_down: bool
    ) -> None:
        self._stage.invariants.fencing.ended(asking, target, ok=is_down)
        if is_down:
            self._stage.invariants.resources.down(target.name)
        done(0, "")

    def _switch(self, machine: SimulatedMachine, device: str, action: str, _reason: str) -> bool:
        if action == "on":
            self._stage.log(f"{device} lets {machine.name} in")
            return False
        self._stage.invariants.fencing.performed(machine)
        if not machine.is_member:
            self._stage.power_cut(machine.name)
        elif machine.powered:
            self._stage.crash_and_view(machine.name)
        return True
