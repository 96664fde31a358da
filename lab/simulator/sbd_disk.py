"""A simulated SBD disk, and the sbd daemon with its hardware watchdog on each machine."""

from __future__ import annotations

from lab.simulator.nodes.machine import MachineCluster, SimulatedMachine
from stonith.sbd import shortest_msgwait

DISK = "sbd-disk"
"""The disk's address on the simulated network. Cutting the path to it pauses a node's I/O."""
LOOP_MS = 1000


class SbdDisk:
    """One shared disk. A node resets when it reads a message, or has not read its slot for the watchdog timeout."""

    def __init__(self, cluster: MachineCluster) -> None:
        self._cluster = cluster
        self.watchdog_ms = 5000
        self.start_delay_ms = 0
        """How much longer a reset node takes to start its cluster services."""
        self.messages: dict[str, str] = {}
        """The sender of the message in each node's slot."""

    @property
    def msgwait_ms(self) -> int:
        """How long the sender of a message waits before it reports success."""
        return 1000 * shortest_msgwait(self.watchdog_ms // 1000, 0)

    def start_daemon(self, machine: SimulatedMachine) -> None:
        """Clear the slot of a machine that has booted, and poll it until the machine goes down."""
        world = self._cluster.world
        boot = machine.boots
        self.messages.pop(machine.name, None)

        def poll(fed_at: int) -> None:
            if not machine.powered or machine.boots != boot:
                return
            can_read = not machine.paused and self._cluster.network.passes(machine.name, DISK)
            if world.now - fed_at >= self.watchdog_ms:
                machine.reboot("sbd did not feed its watchdog")
            elif can_read and machine.name in self.messages:
                self._cluster.invariants.fencing.performed(machine)
                machine.reboot(f"fenced by {self.messages[machine.name]}")
            else:
                fed_at = world.now if can_read else fed_at
                world.after(LOOP_MS, lambda: poll(fed_at))

        world.after(world.rng.randrange(LOOP_MS), lambda: poll(machine.booted_at))
