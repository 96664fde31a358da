"""Runs the phases of a combined seed: requests in a healthy cluster, fault sequences, and a storm."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable
from dataclasses import replace

import msgspec

from cib.document import Document
from cib.typed_views.empty_cib import empty_document
from cib.values.attribute_names import base_name
from crmd.messages import ClientReply, Failed
from heartbeat.corosync.events import RingNode
from heartbeat.events import Reconfigured
from lab.simulator.checks.invariant import Invariant
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync.messaging import GroupProcess
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.scenario import FAULTS_BEGIN_MS, REMOTES, SETTLE_MS, Scenario
from lab.simulator.world import World
from lrmd.messages import inner_name
from tests.drivers.simulator.combined import layout
from tests.drivers.simulator.combined.fault_kinds import sequence_kinds
from tests.drivers.simulator.combined.features import DENSE
from tests.drivers.simulator.combined.instance_faults import InstanceFaults
from tests.drivers.simulator.combined.requests import Procedure, Requests
from tests.drivers.simulator.combined.sequences import Sequences
from tests.drivers.simulator.fault_storm import StormCluster

POLL_MS = 250
QUIET_MS = 1_500
"""A condition must hold for this long before the next step is taken."""
RECOVERY_MS = 25_000


class CombinedCluster(StormCluster):
    """A cluster made from a scenario with `features`."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"") -> None:
        super().__init__(world, scenario, content or layout.configuration(scenario))
        assert scenario.features is not None
        self.features = scenario.features
        self._sequences = Sequences(self)
        self.tempo.agents |= {"promote": (20, 800), "demote": (20, 800)}
        self.injector.providers += (self, InstanceFaults(self), self._sequences)
        self._boot_speedup = 1
        self._refusals: list[str] = []
        self._newcomer = self.machines[scenario.nodes[-1]]

    def start(self) -> None:
        """Run the first two phases, and queue the storm."""
        rng, scenario = self._rng, self.scenario
        if self.features.join:
            self._newcomer.disk.write_first_cib(empty_document().to_compact_bytes())
            self._list_newcomer(listed=False)
        self.invariants.interruption.protect("the first start", (), list(self.all_machines))
        self.power_on()
        self._settle("the first start")
        if self.features.join:
            self.serve("join")
        if (self.features.bundle or self.features.promotable) and rng.random() < 0.5:
            self.serve("switchover")  # otherwise the primary is almost always the first instance
        for _ in range(rng.randint(1, 4)):
            self.serve()
        self.world.run(max(self.world.now, FAULTS_BEGIN_MS))
        keeps_quorum = len(scenario.nodes) > 2 and scenario.no_quorum_policy == "stop"
        if REMOTES[0] in scenario.remotes and keeps_quorum and rng.random() < 0.4:
            self.serve("lose_owner")
        kinds = sequence_kinds(scenario)
        for kind in rng.sample(kinds, min(len(kinds), 2)):
            self.inflict(kind)
            self.world.run(max(self._sequences.busy_until, self.world.now + 4_000))
            self._wait_for(lambda: not self.unsettled(), RECOVERY_MS)
        self.scenario = replace(scenario, faults_end_ms=self.world.now + scenario.faults_end_ms)
        self._boot_speedup = 4 if self._storm.burst == DENSE.burst else 1
        self.begin_storm(0)

    def boot_later(self, machine: SimulatedMachine, delay_ms: int) -> None:
        """Boot sooner in a dense storm, where most faults would otherwise meet machines that are off."""
        super().boot_later(machine, delay_ms // self._boot_speedup)
        super().boot_later(machine, delay_ms)  # a blackout cuts the power only shortly before this time

    # -- requests --------------------------------------------------------------------------------------------------

    def serve(self, kind: str = "") -> None:
        """Carry out one request in a healthy cluster, and check that it interrupts only what it must."""
        cib = self._cib()
        assert cib is not None
        requests = Requests(self, self, cib, self._rng)
        kind = kind or self._rng.choice(requests.kinds())
        procedure: Procedure = getattr(requests, kind)()
        instances, nodes = requests.protected(procedure)
        is_fault = procedure.invariant is Invariant.CONNECTION_FAILOVER
        self.world.trace("request", procedure.text)
        self.invariants.interruption.protect(
            procedure.text, instances, nodes - set(self.machines) if is_fault else nodes, procedure.invariant
        )
        self._refusals.clear()
        boots = {name: machine.boots for name, machine in self.all_machines.items()}
        for step in procedure.steps:
            step()
            if procedure.loses or is_fault:
                self.world.run(self.world.now + 12_000)
            if self._wait_for(self._is_idle, RECOVERY_MS) and not is_fault and kind != "restart_in_maintenance":
                self._check_monitors(procedure.text)
        if self._refusals and not procedure.loses:  # a fencing is judged by its effect: it may end the DC that replies
            self.invariants.fail(
                Invariant.CONVERGENCE, f"a healthy cluster refused '{procedure.text}': {self._refusals[0]}"
            )
        self._settle(procedure.text)
        if procedure.loses and self.all_machines[procedure.loses].boots == boots[procedure.loses]:
            self.invariants.fail(Invariant.CONVERGENCE, f"'{procedure.text}' did not reset the node: {self._refusals}")
        self.invariants.interruption.release()
        self.world.reached[f"request {kind}"] += 1

    def _check_monitors(self, after: str) -> None:
        """Check that an idle cluster monitors every active service."""
        for node, name in self.instances():
            record = self.all_machines[node].disk.run.resources.get(name)
            if name in self.scenario.services and not (record and record.recurring):
                self.invariants.fail(Invariant.EXACTLY_ONCE, f"{name} on {node} is not monitored after: {after}")

    def on_reply(self, node: str, client: int, reply: ClientReply) -> None:
        """Record rejected requests, because a rejected request tests nothing."""
        if isinstance(reply, Failed):
            self._refusals.append(reply.text)

    def request(self, rng: random.Random) -> str:
        """Carry out one request during the storm, without waiting for the cluster between its steps."""
        if (cib := self._cib()) is None:
            return "(no DC)"
        requests, delay_ms = Requests(self, self, cib, rng), 0
        procedure: Procedure = getattr(requests, rng.choice(requests.kinds()))()
        for step in procedure.steps:
            self.world.after(delay_ms, step)
            delay_ms += rng.randint(1_000, 5_000)
        return procedure.text

    def join(self) -> None:
        """Add the last member to the node list of the others, and start it with an empty CIB."""
        self._list_newcomer(listed=True)
        self.reload()
        self.world.after(self._rng.randint(100, 1_000), self._newcomer.power_on)

    def reload(self) -> None:
        """Let the messaging layer of each member read its configuration again."""
        for machine in self.machines.values():
            if machine.messaging is not None and machine.controller is not None:
                machine.messaging.post(self._reloaded(machine), self._rng.randint(0, 100))

    def _reloaded(self, _machine: SimulatedMachine) -> object:
        return Reconfigured(tuple(self.machines))

    def _list_newcomer(self, *, listed: bool) -> None:
        for table in (self.machines, self.all_machines):
            if listed:
                table[self._newcomer.name] = self._newcomer
            else:
                del table[self._newcomer.name]
        self.invariants.membership.size = len(self.machines)

    def _is_idle(self) -> bool:
        """Return whether all nodes that should run are idle under one DC."""
        dc = self.dc()
        for machine in self.machines.values():
            state = machine.controller_state()
            if not (
                state and state.idle and dc and state.dc == dc.name if machine.wanted else machine.messaging is None
            ):
                return False
        return all(each.owner if each.wanted else not each.daemon for each in self.remotes.values() if each.powered)

    def _settle(self, after: str) -> None:
        if not self._wait_for(lambda: not self.unsettled(), SETTLE_MS):
            self.invariants.fail(Invariant.CONVERGENCE, f"{SETTLE_MS // 1000} s after {after}: {self.unsettled()}")
        # Unfence the nodes. A fabric-fenced node would otherwise reset itself during the next request.
        for machine in self.all_machines.values():
            machine.get_disks_back()

    def _wait_for(self, condition: Callable[[], bool], limit_ms: int) -> bool:
        held_ms, quiet_ms = 0, QUIET_MS + self.scenario.large * 4 * self.tempo.apart[1]
        for _ in range(limit_ms // POLL_MS):
            self.world.run(self.world.now + POLL_MS)
            held_ms = held_ms + POLL_MS if condition() else 0
            if held_ms >= quiet_ms:
                return True
        return False

    # Actual and expected instances

    def check_recorded(self, controller: ControllerProcess) -> None:
        """Check that a replica of the CIB has every resource active exactly where it is."""
        connections = (*self.remotes, *(inner_name(name)[1] for _, name in self.instances()))
        recorded = controller.recorded_active().items()
        said = {(base_name(name), node) for name, nodes in recorded for node in nodes if name not in connections}
        active = (
            (inner_name(name), node) for node, each in self.all_machines.items() for name in each.resources.active
        )
        true = {(name, inside or node) for (name, inside), node in active}
        if wrong := {each for each in said - true if not controller.unsure(*each)} | (true - said):
            self.invariants.fail(
                Invariant.EXACTLY_ONCE, f"the CIB of {controller.machine.name} is wrong about {sorted(wrong)}"
            )

    def _cib(self) -> Document | None:
        dc = self.dc()
        return dc.controller.core.document if dc is not None and dc.controller is not None else None

    def _missing_resources(self, document: Document) -> str:
        expected, active = layout.expected(document), Counter(name for _, name in self.instances())
        wrong = (name for name in expected | active if active[name] != expected[name])
        return ", ".join(f"{name} is active {active[name]} times instead of {expected[name]}" for name in wrong)

    def _awaited(self) -> tuple[str, ...]:
        return ("ip", *self.scenario.services[2:])


class CombinedOnCorosync(CombinedCluster, CorosyncCluster):
    """A combined seed on the simulated Corosync."""

    def make_messaging(self, machine: SimulatedMachine) -> GroupProcess:
        """Return the messaging layer for Corosync."""
        return CorosyncCluster.make_messaging(self, machine)

    def _reloaded(self, machine: SimulatedMachine) -> object:
        assert isinstance(machine.messaging, GroupProcess)
        nodes = tuple(RingNode(number, name) for name, number in self.totem.ids.items())
        return msgspec.structs.replace(machine.messaging.core._ring, nodes=nodes)  # noqa: SLF001

    def _list_newcomer(self, *, listed: bool) -> None:
        super()._list_newcomer(listed=listed)
        self.totem.ids = dict(zip(self.machines, self.conf.node_ids, strict=False))
