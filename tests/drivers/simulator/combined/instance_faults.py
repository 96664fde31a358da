"""Faults of clone instances, containers and their hosts. Each kind is a method, as in `Injector`."""

from __future__ import annotations

import random

from lab.simulator.bundles import CLONED
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.machine import SimulatedMachine
from tests.drivers.simulator.combined.fault_kinds import may_stall_members
from tests.drivers.simulator.combined.layout import BUNDLE


class InstanceFaults:
    """Injects faults into randomly chosen active clone instances and containers."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster

    def instance_crashes(self, rng: random.Random) -> str:
        """Crash a clone instance, a container, or the service in a container."""
        host, name = self._victim(rng)
        return f"{name} on {host.name}" if host.resources.crash(name) else "(none runs)"

    def instance_operation_fails(self, rng: random.Random) -> str:
        """Make one of an instance's next operations fail, hang or run slowly."""
        host, name = self._victim(rng)
        action = rng.choice(("start", "stop", "promote", "demote", "monitor"))
        kind = rng.choice(("fail", "hang", "slow"))
        if not may_stall_members(self._cluster.scenario):
            action, kind = rng.choice(("start", "promote", "monitor")), "fail"
        host.resources.faults[name, action] = AgentFault(kind, 1)
        return f"{name} {action} on {host.name}: {kind}"

    def instance_host_fails(self, rng: random.Random) -> str:
        """Kill the executor or controller on an instance's host, or cut the host's power."""
        host, name = self._victim(rng)
        if (process := rng.choice((host.executor, host.controller, None))) is not None:
            process.die("SIGKILL")
        else:
            host.power_off("power cut")
            self._cluster.boot_later(host, rng.randint(1_500, 12_000))
        return f"{host.name}, which has {name}"

    def _victim(self, rng: random.Random) -> tuple[SimulatedMachine, str]:
        machines = list(self._cluster.all_machines.values())
        found = [
            (each, name) for each in machines for name in each.resources.active if name == CLONED or BUNDLE in name
        ]
        return rng.choice(found) if found else (rng.choice(machines), CLONED)
