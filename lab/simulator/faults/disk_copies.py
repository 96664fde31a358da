"""Faults that copy a node's disk: a rollback to a snapshot, and a clone that boots beside the original."""

from __future__ import annotations

import random
from copy import copy
from functools import partial

from heartbeat.packets import Machine
from lab.simulator.disk import Disk
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.cloned_machine import ClonedMachine
from lab.simulator.nodes.machine import SimulatedMachine


def snapshot(machine: SimulatedMachine) -> Disk:
    """Return the synced contents of a machine's disk."""
    return copy(machine.disk)


def restore(machine: SimulatedMachine, saved: Disk) -> None:
    """Power a machine off, and roll its disk back to a snapshot."""
    machine.power_off("rollback to a snapshot")
    disk = machine.disk
    disk.heartbeat, disk.cib, disk.commit_mark = saved.heartbeat, saved.cib, saved.commit_mark
    machine.cluster.invariants.membership.restored(machine.name)
    machine.cluster.invariants.orders.restored(machine.name)
    machine.world.reached["restored disks"] += 1


class DiskCopyFaults:
    """Provides the faults `restored_snapshot` and `booted_clone`."""

    def __init__(self, cluster: Infrastructure) -> None:
        self._cluster = cluster
        self._world = cluster.world

    def restored_snapshot(self, rng: random.Random) -> str:
        """Take a snapshot of a node, reboot the node, change the configuration, and roll the node back."""
        machine = self._cluster.machines[rng.choice(self._cluster.scenario.nodes)]
        saved, age_ms = snapshot(machine), rng.randint(12_000, 25_000)
        machine.power_off("reboot after a snapshot")
        self._cluster.boot_later(machine, rng.randint(1_500, 5_000))
        self._world.after(age_ms - 2_000, partial(self._cluster.clients.write_mark, rng.getrandbits(32)))
        self._world.after(age_ms, partial(self._roll_back, machine, saved, rng.randint(500, 8_000)))
        return f"{machine.name} after {age_ms} ms"

    def _roll_back(self, machine: SimulatedMachine, saved: Disk, off_ms: int) -> None:
        # A rollback may otherwise destroy a copy on which the durability of a change depends.
        if len({each.disk.cib[0] for each in self._cluster.machines.values()}) == 1 and self._is_complete():
            restore(machine, saved)
            self._cluster.boot_later(machine, off_ms)

    def booted_clone(self, rng: random.Random) -> str:
        """Boot a copy of a running node on other hardware, and shut it down later."""
        machine = self._cluster.machines[rng.choice(self._cluster.scenario.nodes)]
        if self._cluster.scenario.corosync is not None or not self._is_complete():
            return "(not possible now)"
        clone = ClonedMachine(machine, snapshot(machine).heartbeat, Machine(rng.getrandbits(32) | 1))
        duration_ms = rng.randint(2_000, 30_000)
        self._world.after(duration_ms, clone.power_off)
        return f"{machine.name} {duration_ms} ms"

    def _is_complete(self) -> bool:
        states = [machine.controller_state() for machine in self._cluster.machines.values()]
        return all(state is not None and len(state.members) == len(states) for state in states)
