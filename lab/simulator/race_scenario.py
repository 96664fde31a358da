"""Clusters with the timeouts of a real installation, and the seeds that provoke fence races in such a pair."""

from __future__ import annotations

import random
from dataclasses import replace

from heartbeat.config.corosync_conf import parse
from heartbeat.config.initial_timeouts import FAST, PATIENT, InitialTimeouts
from heartbeat.corosync.timeouts import read_timeouts
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.scenario import IPMI, PRIMITIVES, DeviceSpeed, Fault, Scenario, names

SETTLED_MS = 30_000
"""The time within which a new cluster runs its services."""
DISCOVERY_MS = 90_000
"""The time within which a cluster must notice that a device reports a running member as off."""
REBOOT_MS = 90_000
"""The time within which the slowest device reboots a node, and the node rejoins."""
_POWER_MS = (1000, 1000, 2000, 5000, 8000, 14_000, 20_000)
_STATUS_MS = (0, 0, 300, 2000, 5000)
_BETWEEN_RACES_MS = (15_000, 60_000)
"""The minimum keeps the stalls of two races from adding up to one that is longer than a pair tolerates."""


def installed(
    seed: int, members: tuple[str, ...], timeouts: InitialTimeouts, *, on_corosync: bool, has_arbiter: bool
) -> Scenario:
    """Return a cluster as `crm cluster init` creates it, with a BMC for each node and without faults."""
    conf = _corosync_conf(len(members), timeouts.token_ms, has_device=has_arbiter) if on_corosync else None
    return Scenario(
        seed,
        members,
        fencing=True,
        faults=(),
        keepalive_ms=timeouts.keepalive_ms,
        warntime_ms=timeouts.warntime_ms,
        deadtime_ms=conf.timeouts.deadtime_ms if conf else timeouts.deadtime_ms,
        initdead_ms=timeouts.initdead_ms,
        devices=IPMI,
        third_party="arbiter" if has_arbiter and not conf else "",
        wait_for_all=len(members) == 2 and not has_arbiter,
        corosync=conf,
    )


def _corosync_conf(size: int, token_ms: int, *, has_device: bool) -> CorosyncConf:
    ids = tuple(range(1, size + 1))
    nodes = "".join(f"node {{\nnodeid: {each}\n}}\n" for each in ids)
    device = "quorum {\ndevice {\nmodel: net\n}\n}\n" if has_device else ""
    timeouts = read_timeouts(parse(f"totem {{\ntoken: {token_ms}\n}}\nnodelist {{\n{nodes}}}\n{device}"))
    two_node = size == 2 and not has_device
    return CorosyncConf(
        ids, timeouts.token_ms, two_node, wait_for_all=two_node, device_votes=int(has_device), configured=timeouts
    )


def make(seed: int) -> Scenario:
    """Return the scenario of a seed in `RACE_SEEDS`: a pair with two or three races in succession."""
    rng = random.Random(f"races of {seed}")
    timeouts = rng.choice((PATIENT, PATIENT, FAST))
    scenario = installed(seed, names(2), timeouts, on_corosync=rng.random() < 0.4, has_arbiter=rng.random() < 0.3)
    speed = DeviceSpeed.up_to(rng.choice(_POWER_MS), rng.choice(_STATUS_MS))
    faults = []
    at_ms = SETTLED_MS
    if rng.random() < 0.1:
        faults.append(Fault(at_ms, "wrong_off", rng.getrandbits(32)))
        at_ms += DISCOVERY_MS
    elif rng.random() < 0.5:
        faults.append(Fault(at_ms, "fence_each_node", rng.getrandbits(32)))
        at_ms += REBOOT_MS * len(scenario.nodes)
    for _ in range(rng.randint(2, 3)):
        race = Fault(at_ms + rng.randint(*_BETWEEN_RACES_MS), "race", rng.getrandbits(32))
        faults.append(race)
        at_ms = race.at_ms + draw_race_ms(random.Random(race.seed))
    return replace(scenario, faults=tuple(faults), faults_end_ms=at_ms, device_speed=speed, services=PRIMITIVES[:3])


def draw_race_ms(rng: random.Random) -> int:
    """Draw the duration of a race. It is the first draw of the fault `race`, so that `make` can predict it."""
    return rng.randint(3000, rng.choice((50_000, 130_000, 250_000)))
