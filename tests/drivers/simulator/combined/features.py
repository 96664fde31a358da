"""Draws the features of a seed independently of each other, and builds its scenario."""

from __future__ import annotations

import random
from dataclasses import replace
from itertools import combinations

from lab.simulator.scenario import (
    DEVICES,
    GUEST,
    IPMI,
    MOVABLE,
    REMOTES,
    SBD,
    STOP_GRACE_MS,
    WATCHDOGS,
    Features,
    Scenario,
    Storm,
    draw_corosync_conf,
    names,
)
from tests.drivers.simulator.combined.fault_kinds import storm_kinds

CHOICES: dict[str, dict[str, int]] = {
    "stack": {"heartbeat": 1, "corosync": 1},
    "tiebreaker": {"none": 2, "yes": 1},
    "fencing": {"none": 3, "switch": 1, IPMI: 2, SBD: 1, "supplies": 1, "fabric": 1, WATCHDOGS: 2},
    "remote": {"none": 3, "yes": 2},
    "guest": {"none": 3, "yes": 1},
    "bundle": {"none": 3, "yes": 1},
    "promotable": {"none": 3, "yes": 1},
    "migration": {"none": 3, "yes": 2},
}
"""The values of each feature, with their weights."""

SPARSE = Storm((), clients=1, pause_ms=30_000)
"""A storm with short bursts, which leave most nodes available for failover."""
DENSE = Storm((), clients=1, pause_ms=60_000, burst=80, gaps_ms=(20, 100, 400))
"""A storm with long bursts, which hit most nodes while others are still recovering."""


def draw(seed: int) -> dict[str, str]:
    """Return the value of each feature. Each has its own generator, so a new feature leaves the others unchanged."""
    drawn = {
        feature: random.Random(f"{feature} of {seed}").choices(list(values), list(values.values()))[0]
        for feature, values in CHOICES.items()
    }
    if (drawn["stack"], drawn["fencing"]) == ("heartbeat", WATCHDOGS):
        drawn["tiebreaker"] = "none"  # an arbiter serves two nodes, and watchdog fencing needs three
    return drawn


def present(seed: int) -> set[str]:
    """Return the features that a seed has."""
    return {feature for feature, value in draw(seed).items() if value != "none"}


def pairs(drawn: dict[str, str]) -> list[str]:
    """Return the names of all pairs of feature values in a seed."""
    return [" ".join(pair) for pair in combinations((f"{feature}={value}" for feature, value in drawn.items()), 2)]


ALL_PAIRS = tuple(
    pairs({first: one, second: other})[0]
    for first, second in combinations(CHOICES, 2)
    for one in CHOICES[first]
    for other in CHOICES[second]
)


def make(seed: int) -> Scenario:
    """Return the scenario of a combined seed."""
    drawn, rng = draw(seed), random.Random(f"details of {seed}")
    has = present(seed)
    on_corosync = drawn["stack"] == "corosync"
    if drawn["fencing"] == WATCHDOGS:
        size = rng.choices((3, 4, 5), (12, 8 if "tiebreaker" in has else 2, 1))[0]
    elif "tiebreaker" in has:
        size = rng.choices((2, 3, 4), (8, 1, 1))[0] if on_corosync else 2
    else:
        size = rng.choices((2, 3, 4, 5), (6, 12, 1, 1))[0]
    remotes = REMOTES[: rng.choice((1, 2, 2) if "migration" in has else (1, 1, 2))] if "remote" in has else ()
    services = {"remote": "nova", "guest": "cinder", "promotable": "vip", "bundle": "front"}
    scenario = Scenario(
        seed=seed,
        nodes=names(size),
        fencing="fencing" in has,
        devices=drawn["fencing"] if "fencing" in has else DEVICES[0],
        faults=(),
        no_quorum_policy=rng.choice(("stop", "stop", "stop", "freeze")),
        large=rng.random() < 0.1,
        maintenance=True,
        remotes=(*remotes, *([GUEST] if "guest" in has else ())),
        services=("ip", MOVABLE, *(name for feature, name in services.items() if feature in has)),
        features=Features(
            bundle="bundle" in has,
            promotable="promotable" in has,
            migration="migration" in has,
            join=size > (3 if drawn["fencing"] == WATCHDOGS else 2) and rng.random() < 0.25,
            notify=random.Random(f"notify of {seed}").random() < 0.5,
        ),
    )
    if on_corosync:
        scenario = _on_corosync(scenario, rng, device="tiebreaker" in has)
    elif "tiebreaker" in has:
        scenario = replace(
            scenario,
            third_party="ping" if rng.random() < 0.25 else "arbiter",
            wait_for_all=rng.random() < 0.3,
            stop_grace_ms=0 if scenario.fencing else STOP_GRACE_MS,
        )
    storm, work_ms = (SPARSE, 800_000) if rng.random() < 1 / 3 else (DENSE, 2_400_000)
    # Larger clusters get shorter storms, so that all seeds take a similar time.
    duration_ms = max(45_000, work_ms // ((size + len(scenario.remotes)) * (len(scenario.services) + 1)))
    return replace(scenario, storm=replace(storm, kinds=storm_kinds(scenario)), faults_end_ms=duration_ms)


def _on_corosync(scenario: Scenario, rng: random.Random, *, device: bool) -> Scenario:
    size = len(scenario.nodes)
    options = ("two_node", "two_node", "tie") if size == 2 else ("plain", "plain", "wait_for_all", "last_man")
    option = "device" if device else rng.choice(options)
    conf = draw_corosync_conf(rng, option, size)
    deadtime_ms = conf.token_ms + conf.consensus_ms
    return replace(scenario, corosync=conf, deadtime_ms=deadtime_ms, watchdog_ms=rng.choice((2, 4)) * deadtime_ms)
