"""Simulated fence devices, which may be slow, fail or hang, but never falsely report success.

A `switch` has one outlet per node. With `supplies`, each node has two power supplies and is off only if both are. A
`fabric` cuts nodes off from the shared disks. It has no reboot action, and `on` restores access.
"""

from __future__ import annotations

from collections.abc import Callable

from lab.simulator.checks.fencing import target_of
from lab.simulator.nodes.machine import MachineCluster, SimulatedMachine
from lrmd.messages import Operation

_METADATA = """<?xml version="1.0" ?>
<resource-agent name="fence_sim" shortdesc="simulated power switch">
<parameters>
<parameter name="action" unique="0" required="1"><content type="string" default="reboot"/></parameter>
<parameter name="outlet" unique="0" required="1"><content type="string"/></parameter>
<parameter name="port" unique="0" required="0"><content type="string"/></parameter>
</parameters>
<actions>
{actions}<action name="off"/><action name="status"/>
<action name="list"/><action name="monitor"/><action name="metadata"/>
</actions>
</resource-agent>"""

METADATA = {
    "fence_sim": _METADATA.format(actions='<action name="on" automatic="0"/><action name="reboot"/>'),
    "fence_fabric": _METADATA.format(actions='<action name="on" automatic="1"/>'),
}

BOOT_MS = (4000, 15000)


class Power:
    """Executes the requests of simulated fence agents, and reports success only after acting."""

    def __init__(self, cluster: MachineCluster) -> None:
        self._cluster = cluster
        self.failures_left = 0
        self.hangs = False
        """Whether failing agents hang instead of exiting."""
        self.delay_ms = (100, 1500)
        self.report_ms = (0, 200)
        """The delay between an action and the agent's reply."""
        self._off: dict[str, set[str]] = {name: set() for name in (*cluster.scenario.nodes, *cluster.scenario.remotes)}
        """For each node, the devices that have switched its power off."""

    def has_power(self, node: str) -> bool:
        """Return whether at least one of the node's power supplies is on."""
        return len(self._off[node]) < max(1, len(self._cluster.scenario.fence_devices))

    def restore(self) -> None:
        """Repair the devices and restore power to nodes that are off. A multi-step fencing in progress continues."""
        self.failures_left = 0
        self.delay_ms = (100, 500)
        self.report_ms = (0, 200)
        for node, devices in self._off.items():
            if not self.has_power(node):
                devices.clear()

    def ask(self, asking: SimulatedMachine, operation: Operation, done: Callable[[int, str], None]) -> None:
        """Simulate a fence agent on the node `asking`, and call `done(exit_code, output)` when it finishes."""
        world = self._cluster.world
        action = operation.action
        if action in ("metadata", "meta-data"):
            world.after(world.delay(5, 50), lambda: done(0, METADATA[operation.agent.type]))
        elif action == "monitor":
            world.after(world.delay(5, 50), lambda: done(0, ""))
        elif action == "list":
            names = "".join(f"{name},\n" for name in self._cluster.all_machines)
            world.after(world.delay(5, 50), lambda: done(0, names))
        else:
            target = target_of(operation.parameters)
            # A node that a fabric cuts off keeps running and later resets itself, which counts as a second loss.
            cuts_power = action in ("off", "reboot") and self._cluster.scenario.devices != "fabric"
            if cuts_power and target in self._cluster.all_machines:
                self._cluster.invariants.fencing.begins(
                    asking, self._cluster.all_machines[target], goes_on=bool(self._off[target])
                )
            world.after(
                world.delay(*self.delay_ms),
                lambda: self._perform(asking, operation.parameters["outlet"], action, target, done),
            )

    def _perform(
        self, asking: SimulatedMachine, device: str, action: str, target: str, done: Callable[[int, str], None]
    ) -> None:
        world = self._cluster.world
        if not asking.powered:
            return
        machine = self._cluster.all_machines.get(target)
        if machine is None:
            done(1, f"no outlet {target!r}")
        elif action == "status":
            done(0 if machine.powered else 2, "")
        elif self.failures_left > 0:
            self.failures_left -= 1
            world.reached["fencing failures"] += 1
            world.trace("power", f"{action} {target} fails")
            self._cluster.invariants.fencing.ended(asking, machine, ok=False)
            if not self.hangs:
                done(1, "the switch does not answer")
        else:
            is_down = self._switch(machine, device, action, f"fenced by {asking.name}")
            world.reached["fencings"] += is_down
            world.after(world.delay(*self.report_ms), lambda: self._report(asking, machine, done, is_down=is_down))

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
            machine.power_off(reason)
        if action != "off" or self._cluster.scenario.devices == "switch":
            off.discard(device)
            self._cluster.boot_later(machine, self._cluster.world.delay(*BOOT_MS))
        return was_cut

    def _report(
        self, asking: SimulatedMachine, target: SimulatedMachine, done: Callable[[int, str], None], *, is_down: bool
    ) -> None:
        self._cluster.invariants.fencing.ended(asking, target, ok=is_down)
        if is_down:
            self._cluster.invariants.resources.down(target.name)
        done(0, "")
