"""Simulates agents that keep publishing their replication position in a private node attribute."""

from __future__ import annotations

import random
from functools import partial

from crmd.events import ClientAsked
from crmd.messages import UpdateAttribute
from lab.simulator.checks.private_attributes import AGENT, POSITION
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.machine import SimulatedMachine

LASTS_MS = (5_000, 25_000)
PAUSE_MS = (50, 1_500)


def private_notes(cluster: Infrastructure, rng: random.Random) -> str:
    """Make an agent on each node write increasing values to a private attribute for a while."""
    lasts = rng.randint(*LASTS_MS)
    for machine in cluster.machines.values():
        at = 0
        while (at := at + rng.randint(*PAUSE_MS)) < lasts:
            cluster.world.after(at, partial(_note, machine))
    return f"for {lasts} ms"


def _note(machine: SimulatedMachine) -> None:
    if machine.controller is not None:
        now = machine.world.now
        request = UpdateAttribute(now, "", POSITION, str(now), "reboot", private=True)
        machine.controller.post(ClientAsked(AGENT, request), 1)
