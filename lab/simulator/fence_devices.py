"""Simulated fence devices and their agents, which may be slow, fail, hang or wrongly report that a node is off.

An agent reaches its device over the simulated network. It pauses with its machine, and sends nothing after it has been
killed. A command that has reached the device takes effect regardless, so two nodes can switch each other off.

- `fence_ipmilan` controls one node's BMC. It queries the status, sends `off` or `on`, and polls the status, as the
  agents' common library does. It reboots the node with separate commands.
- `fence_sim` controls a switch with one outlet per node, which cycles the power by itself. With `supplies`, each node
  has two power supplies and is off only if both are.
- `fence_fabric` cuts nodes off from the shared disks. It has no reboot action, and `on` restores access.
- `fence_sbd` writes a message to the SBD disk and waits for msgwait.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass
from itertools import count

from cib.values.scalars import interval_ms_or
from lab.simulator.checks.fencing import target_of
from lab.simulator.nodes.machine import MachineCluster, SimulatedMachine
from lab.simulator.sbd_disk import DISK, SbdDisk
from lab.simulator.scenario import bmc_of
from lrmd.messages import Operation

_METADATA = """<?xml version="1.0" ?>
<resource-agent name="fence_sim" shortdesc="simulated power switch">
<parameters>
<parameter name="action" unique="0" required="1"><content type="string" default="reboot"/></parameter>
<parameter name="outlet" unique="0" required="1"><content type="string"/></parameter>
<parameter name="port" unique="0" required="0"><content type="string"/></parameter>
{parameters}</parameters>
<actions>
{actions}<action name="off"/><action name="status"/>
<action name="list"/><action name="monitor"/><action name="metadata"/>
</actions>
</resource-agent>"""

_POWER_TIMEOUT_S = 20
_POWER_WAIT_S = 2
_REBOOTS = '<action name="on" automatic="0"/><action name="reboot"/>'


def _metadata(actions: str, **defaults_s: int) -> str:
    parameters = "".join(
        f'<parameter name="{name}" unique="0" required="0"><content type="second" default="{seconds}"/></parameter>\n'
        for name, seconds in defaults_s.items()
    )
    return _METADATA.format(actions=actions, parameters=parameters)


_IPMI_METADATA = _metadata(_REBOOTS, power_timeout=_POWER_TIMEOUT_S, power_wait=_POWER_WAIT_S)
METADATA = {
    "fence_sim": _metadata(_REBOOTS, power_timeout=_POWER_TIMEOUT_S).replace('"status"', '"status" authoritative="1"'),
    "fence_ipmilan": _IPMI_METADATA.replace('"outlet"', '"ip"').replace('<action name="list"/>', ""),
    "fence_sbd": _metadata(_REBOOTS).replace('"outlet"', '"devices"'),
    "fence_fabric": _metadata('<action name="on" automatic="1"/>', power_timeout=_POWER_TIMEOUT_S),
}

SWITCH = "fence-switch"
"""The network address of the devices that serve all nodes."""
BOOT_MS = (4000, 15000)
LOGIN_MS = (100, 500)
REPORT_MS = (0, 200)
_TRANSMITS_AT_S = (0, 2, 5, 9, 14, 16, 19)
"""When `ipmitool -I lanplus -N 2` sends its request while it gets no reply."""
_FALLBACK_AT_S = 14
"""From this time on, ipmitool asks for IPMI 1.5, and fails even if the BMC replies."""
_TIMEOUT_S = 20
_EXCHANGE_MS = (5, 50)
_POLL_MS = 1000
_STATUS_OFF = 2

_Steps = Generator[int, None, tuple[int, str]]
"""An agent's program. It yields the milliseconds to sleep, and returns the exit code and the output."""


class _AgentFailed(Exception):
    """Ends an agent with exit code 1."""


@dataclass
class _Call:
    """One run of a fence agent against a target."""

    asking: SimulatedMachine
    operation: Operation
    target: SimulatedMachine
    is_down: bool = False
    """Whether the target has been safely fenced during this run."""


class Power:
    """Executes the requests of simulated fence agents, and reports success only after acting."""

    def __init__(self, cluster: MachineCluster) -> None:
        self._cluster = cluster
        self.sbd = SbdDisk(cluster)
        self.failures_left = 0
        self.hangs = False
        """Whether failing agents hang instead of exiting."""
        self.delay_ms = LOGIN_MS
        """How long an agent takes to start and to log in."""
        self.latency_ms = cluster.scenario.device_speed.power_ms
        """The delay between a command's arrival at the device and its effect."""
        self.status_ms = cluster.scenario.device_speed.status_ms
        """How long a status query takes once it has reached the device."""
        self.wrongly_off: set[str] = set()
        """The nodes that their devices report as off whatever their real state is."""
        self.stalls_before_command: dict[str, int] = {}
        """For each node, how long it freezes once, just before its agent sends a command that cuts the power."""
        self.report_ms = REPORT_MS
        """The delay between an action and the agent's reply."""
        self.cold_arp = 0.5
        """The chance that the kernel holds a request while it retries ARP each second, instead of losing it."""
        self.interrupted_boots: Counter[str] = Counter()
        """How often a device has cut each node's power while the node was booting after an earlier fencing."""
        self._off: dict[str, set[str]] = {name: set() for name in (*cluster.scenario.nodes, *cluster.scenario.remotes)}
        """For each node, the devices that have switched its power off."""
        self._without_mains: set[str] = set()
        self._switched_on: dict[str, int] = {}
        """Each node's boot count when a device last switched it on."""

    def has_power(self, node: str) -> bool:
        """Return whether at least one of the node's power supplies is on."""
        supplies = 2 if self._cluster.scenario.devices == "supplies" else 1
        return len(self._off[node]) < supplies and node not in self._without_mains

    def cut_mains(self, node: str) -> None:
        """Cut the power of a node and of its BMC."""
        self._without_mains.add(node)
        self._switched_on.pop(node, None)
        self._cluster.all_machines[node].power_off("mains power lost")

    def restore_mains(self, node: str) -> None:
        """Undo `cut_mains`. The BMC answers again, and the node boots."""
        if node in self._without_mains:
            self._without_mains.remove(node)
            self._off[node].clear()
            self._boot(self._cluster.all_machines[node])

    def restore(self) -> None:
        """Repair the devices and restore power to nodes that are off. A multi-step fencing in progress continues."""
        self.failures_left = 0
        self.restore_speed()
        self.wrongly_off.clear()
        self.stalls_before_command.clear()
        self._without_mains.clear()
        for node, devices in self._off.items():
            if not self.has_power(node):
                devices.clear()

    def restore_speed(self) -> None:
        """End the faults that slow the devices down."""
        self.delay_ms = LOGIN_MS
        self.latency_ms = self._cluster.scenario.device_speed.power_ms
        self.report_ms = REPORT_MS

    def switch_on_all(self) -> None:
        """Switch on the nodes that a device has left off, as an administrator would."""
        for node, devices in self._off.items():
            if not self.has_power(node):
                devices.clear()
                self._boot(self._cluster.all_machines[node])

    def paths(self, *nodes: str) -> list[tuple[str, str]]:
        """Return the network paths from the given nodes to all devices except the SBD disk."""
        return [(node, address) for node in nodes for address in (SWITCH, *map(bmc_of, self._off))]

    def is_reachable(self, node: str, operation: Operation) -> bool:
        """Return whether a node can reach the device that an operation names."""
        address = _address(operation)
        return self._cluster.network.passes(node, address) and address not in map(bmc_of, self._without_mains)

    def ask(self, asking: SimulatedMachine, operation: Operation, done: Callable[[int, str], None]) -> None:
        """Simulate a fence agent on the node `asking`, and call `done(exit_code, output)` when it finishes."""

        def program() -> Generator[int]:
            try:
                result = yield from self._agent(asking, operation)
            except _AgentFailed as error:
                result = (1, str(error))
            done(*result)

        asking.resources.run_program(operation, program())

    # Agents

    def _agent(self, asking: SimulatedMachine, operation: Operation) -> _Steps:
        world = self._cluster.world
        action = operation.action
        if action in ("metadata", "meta-data"):
            yield world.delay(5, 50)
            return 0, METADATA[operation.agent.type]
        if action in ("start", "monitor", "list"):
            yield from self._contact(asking, operation)
            return 0, "".join(f"{name},\n" for name in self._cluster.all_machines if action == "list")
        name = target_of(operation.parameters)
        target = self._cluster.all_machines.get(name)
        if target is not None and action != "status":
            return (yield from self._watched(_Call(asking, operation, target)))
        yield world.delay(*self.delay_ms)
        yield from self._contact(asking, operation)
        if target is None:
            raise _AgentFailed(f"no outlet {name!r}")
        is_on = name not in self.sbd.messages if _address(operation) == DISK else (yield from self._query(target))
        return (0, "Status: ON") if is_on else (_STATUS_OFF, "Status: OFF")

    def _watched(self, call: _Call) -> _Steps:
        """Run a power action, and report its beginning and end to the invariant checks."""
        invariants = self._cluster.invariants
        # A node that a fabric cuts off keeps running and later resets itself, which counts as a second loss.
        if call.operation.action != "on" and self._cluster.scenario.devices != "fabric":
            invariants.fencing.begins(call.asking, call.target, goes_on=bool(self._off[call.target.name]))
        is_confirmed = False
        try:
            yield from self._power_action(call)
            is_confirmed = call.is_down
        finally:
            invariants.fencing.ended(call.asking, call.target, ok=is_confirmed)
        if is_confirmed:
            self._cluster.world.reached["fencings"] += 1
            invariants.resources.down(call.target.name)
        return 0, ""

    def _power_action(self, call: _Call) -> Iterator[int]:
        world = self._cluster.world
        operation = call.operation
        if operation.action != "on" and (delay_ms := interval_ms_or(operation.parameters.get("delay"))):
            yield delay_ms + 1000  # The fencing library adds a second.
        yield world.delay(*self.delay_ms)
        yield from self._contact(call.asking, operation)
        if self.failures_left > 0:
            self.failures_left -= 1
            world.reached["fencing failures"] += 1
            world.trace("power", f"{operation.action} {call.target.name} fails")
            self._cluster.invariants.fencing.ended(call.asking, call.target, ok=False)
            hangs = self.hangs
            while hangs:
                yield 60_000
            raise _AgentFailed("the switch does not answer")
        if operation.agent.type == "fence_ipmilan":
            yield from self._ipmi(call)
        elif operation.agent.type == "fence_sbd":
            yield from self._write_slot(call)
        else:
            yield from self._stall_if_due(call, operation.action)
            yield self._send(call, operation.action)
            yield from self._contact(call.asking, operation)
        yield world.delay(*self.report_ms)

    def _ipmi(self, call: _Call) -> Iterator[int]:
        """Follow `fence_action` of the fencing library, once the BMC has been reached."""
        if call.operation.action != "on":
            yield from self._set_and_poll(call, "off")
            call.is_down = not (call.target.powered and call.target.name in self.wrongly_off)
        if call.operation.action != "off":
            yield from self._set_and_poll(call, "on")

    def _set_and_poll(self, call: _Call, action: str) -> Iterator[int]:
        wants_on = action == "on"
        parameters = call.operation.parameters
        if (yield from self._query(call.target)) == wants_on:
            return
        yield from self._stall_if_due(call, action)
        yield from self._contact(call.asking, call.operation)
        self._send(call, action)
        yield interval_ms_or(parameters.get("power_wait"), 1000 * _POWER_WAIT_S)
        # The library counts polls instead of seconds, and 0 means no limit.
        polls = interval_ms_or(parameters.get("power_timeout"), 1000 * _POWER_TIMEOUT_S) // _POLL_MS
        for _ in range(polls) if polls else count():
            yield from self._contact(call.asking, call.operation)
            if (yield from self._query(call.target)) == wants_on:
                return
            yield _POLL_MS
        raise _AgentFailed(f"timed out waiting to power {action}")

    def _query(self, machine: SimulatedMachine) -> Generator[int, None, bool]:
        """Return whether the device reports a node as on. A slow reply may be out of date."""
        if self.status_ms == (0, 0):
            return self._reports_on(machine)
        rng = self._cluster.world.rng
        duration_ms = rng.randint(*self.status_ms)
        read_after_ms = rng.randint(0, duration_ms)
        yield read_after_ms
        is_on = self._reports_on(machine)
        yield duration_ms - read_after_ms
        return is_on

    def _stall_if_due(self, call: _Call, action: str) -> Iterator[int]:
        if action != "on" and (stall_ms := self.stalls_before_command.pop(call.asking.name, 0)):
            self._cluster.world.reached["stalls before a power command"] += 1
            call.asking.pause()
            self._cluster.world.after(stall_ms, call.asking.resume)
            yield 0

    def _write_slot(self, call: _Call) -> Iterator[int]:
        if call.operation.action == "on":
            self.sbd.messages.pop(call.target.name, None)
            return
        self.sbd.messages[call.target.name] = call.asking.name
        yield self.sbd.msgwait_ms
        call.is_down = True

    def _contact(self, asking: SimulatedMachine, operation: Operation) -> Iterator[int]:
        """Sleep until a request reaches the device."""
        world = self._cluster.world
        is_disk = _address(operation) == DISK
        is_queued = True if is_disk else None
        yield world.delay(*_EXCHANGE_MS)
        for second in range(_TIMEOUT_S):
            if self.is_reachable(asking.name, operation):
                if second and is_queued is None:
                    is_queued = world.chance(self.cold_arp)
                if is_queued or second in _TRANSMITS_AT_S:
                    if second >= _FALLBACK_AT_S and operation.agent.type == "fence_ipmilan":
                        raise _AgentFailed("unable to establish a session")
                    return
            else:
                self._cluster.network.stopped[asking.name, _address(operation)] += 1
            yield 1000
        raise _AgentFailed("connection timed out")

    # Devices

    def _send(self, call: _Call, action: str) -> int:
        """Hand a command to the device, and return the time until it takes effect."""
        world = self._cluster.world
        device = call.operation.parameters.get("outlet", "")
        world.trace("power", f"{action} {call.target.name} accepted from {call.asking.name}")

        def take_effect() -> None:
            call.is_down |= self._switch(call.target, device, action, f"fenced by {call.asking.name}")

        latency_ms = world.rng.randint(*self.latency_ms)
        world.after(latency_ms, take_effect)
        return latency_ms

    def _reports_on(self, machine: SimulatedMachine) -> bool:
        return (machine.powered or self._is_booting(machine)) and machine.name not in self.wrongly_off

    def _is_booting(self, machine: SimulatedMachine) -> bool:
        return self._switched_on.get(machine.name) == machine.boots

    def _boot(self, machine: SimulatedMachine) -> None:
        if not machine.powered:
            self._switched_on[machine.name] = machine.boots
            self._cluster.boot_later(machine, self._cluster.world.delay(*BOOT_MS))

    def _switch(self, machine: SimulatedMachine, device: str, action: str, reason: str) -> bool:
        """Perform a fence action, and return whether the node is now safely fenced."""
        if self._cluster.scenario.devices == "fabric":
            (machine.get_disks_back if action == "on" else machine.lose_disks)()
            return action != "on"
        off = self._off[machine.name]
        off.add(device)
        was_cut = action != "on" and not self.has_power(machine.name)
        if was_cut:
            self._cluster.invariants.fencing.performed(machine)
            self.interrupted_boots[machine.name] += self._is_booting(machine)
            self._switched_on.pop(machine.name, None)
            machine.power_off(reason)
        if action != "off" or (device and self._cluster.scenario.devices == "switch"):
            off.discard(device)
            self._boot(machine)
        return was_cut


def _address(operation: Operation) -> str:
    return DISK if operation.agent.type == "fence_sbd" else operation.parameters.get("ip", SWITCH)
