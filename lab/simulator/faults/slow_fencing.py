"""A fault in which the fence device acts or replies more slowly than a node boots."""

from __future__ import annotations

import random

from lab.simulator.infrastructure import Infrastructure

LASTS_MS = 40_000
POLL_MS = 200


def slow_device(cluster: Infrastructure, rng: random.Random) -> str:
    """Cut a node's power, then make nodes boot quickly and the fence device slow for a while."""
    machine = cluster.machines[rng.choice(cluster.scenario.nodes)]
    slow = (rng.randint(3_000, 6_000), rng.randint(6_000, 14_000))
    late = rng.random() < 0.6
    if late:
        cluster.power.latency_ms = slow
    else:
        cluster.power.report_ms = slow
    boot_ms = rng.randint(300, 3_000)
    until = cluster.world.now + LASTS_MS

    def boot_what_is_off() -> None:
        for each in cluster.machines.values():
            if not each.powered:
                cluster.boot_later(each, boot_ms)
        if cluster.world.now < until:
            cluster.world.after(POLL_MS, boot_what_is_off)
        else:
            cluster.power.restore_speed()

    machine.power_off("power cut")
    boot_what_is_off()
    return f"{machine.name}, boots in {boot_ms} ms, the device {'acts' if late else 'answers'} after {slow} ms"
