"""Runs one seed: injects its faults, repairs them, and checks that the cluster converges."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from lab.simulator import race_scenario
from lab.simulator.checks.invariant import Invariant, InvariantBroken
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.scenario import COMBINED, MARK, RACE_SEEDS, SETTLE_MS, make
from lab.simulator.world import World
from tests.drivers.simulator.combined import features
from tests.drivers.simulator.combined.cluster import CombinedCluster, CombinedOnCorosync
from tests.drivers.simulator.fault_storm import StormCluster

CHECK_EVERY_MS = 500
CLEANUP_EVERY_MS = 20_000
RECORD_MS = 5_000
"""How long the settled state has to last."""

MUST_BE_REACHED = (
    "views",
    "elections",
    "DC losses",
    "takeovers",
    "fencings",
    "aborted transitions",
    "refused stale orders",
    "works apart",
    "journeys with mishaps",
    "services started by hand",
)
"""The events that a run of many seeds must cover."""
REACHED_WITH_FEATURE = {
    "stack": ("takeovers", "writes acknowledged"),
    "fencing": ("fencings",),
    "remote": ("lost links", "fencings of remote nodes", "remote machines that stopped everything"),
    "guest": ("guests that were recovered",),
    "migration": ("journeys with mishaps",),
}
REACHED_ON_COROSYNC = (
    "takeovers",
    "fencings",
    "acknowledged changes",
    "ghosts",
    "try again",
    "members found silent",
    "lives ended by a pause",
    "lives ended by a silent Corosync",
    "nodes that were told that they had left",
    "messages that a part of a ring missed",
    "messages sent in a later ring",
    "rings that were given up half-way",
    "changes of quorum within a ring",
    "rings that waited for the device",
    "views ended for a message",
)
REACHED_IN_RACES = ("fencings", "takeovers", "stalls before a power command")
REACHED_IN_STORMS = (
    "takeovers",
    "fencings",
    "DC losses",
    "writes acknowledged",
    "writes refused",
    "writes without an answer",
    "writes at the same time",
    "reads",
)


@dataclass
class SeedResult:
    """The result of one seed, as saved by `--record`."""

    seed: int
    broken: str
    """The error message, or an empty string if the seed passed."""
    digest: str
    virtual_ms: int
    reached: Counter[str] = field(default_factory=Counter)
    lines: list[str] = field(default_factory=list)
    promise: int = 0
    """The number of the violated invariant, or 0 if the seed passed or a core raised an exception."""


def make_cluster(world: World) -> SimulatedCluster:
    """Return the cluster of the world's seed, switched off."""
    if world.seed in COMBINED:
        scenario = features.make(world.seed)
        return (CombinedOnCorosync if scenario.corosync else CombinedCluster)(world, scenario)
    scenario = race_scenario.make(world.seed) if world.seed in RACE_SEEDS else make(world.seed)
    kind = CorosyncCluster if scenario.corosync else StormCluster if scenario.storm else SimulatedCluster
    cluster = kind(world, scenario)
    if world.seed in RACE_SEEDS:
        cluster.network.user_timeout_ms = scenario.deadtime_ms
    return cluster


def run_seed(seed: int, *, verbose: bool = False) -> SeedResult:
    """Run one seed to its end. An invariant violation is returned in the result instead of being raised."""
    world = World(seed, verbose=verbose)
    cluster = make_cluster(world)
    scenario = cluster.scenario
    broken, promise = "", 0
    try:
        cluster.start()
        world.run(cluster.scenario.faults_end_ms + 1_000)
        _settle(cluster)
        if isinstance(cluster, StormCluster):
            cluster.conclude()
    except InvariantBroken as error:
        broken, promise = str(error), error.number
    except Exception as error:
        # An exception in a core would crash its daemon. Here it ends the run and is reported with the seed.
        broken = f"unhandled exception at {world.now / 1000:.3f} s: {error!r}"
        if verbose:
            raise
    world.reached["seeds"] += 1
    if scenario.corosync is not None:
        world.reached[f"quorum {scenario.corosync.options}"] += 1
    return SeedResult(seed, broken, world.digest(), world.now, world.reached, world.lines, promise)


def _settle(cluster: SimulatedCluster) -> None:
    """Repair all faults, and check that the cluster becomes and stays idle with all resources running."""
    world = cluster.world
    cluster.heal()
    end = world.now + SETTLE_MS
    next_cleanup = world.now + CLEANUP_EVERY_MS // 2
    settled_since: int | None = None
    reason = ""
    while world.now < end:
        world.run(world.now + CHECK_EVERY_MS)
        reason = cluster.unsettled()
        settled_since = None if reason else (settled_since if settled_since is not None else world.now)
        if settled_since is not None and world.now - settled_since >= RECORD_MS:
            _check_end(cluster)
            return
        if reason and world.now >= next_cleanup:
            next_cleanup = world.now + CLEANUP_EVERY_MS
            cluster.power.switch_on_all()  # A node that went down amid a reboot has left its target off.
            cluster.clients.end_standby()
            if cluster.scenario.habits:
                cluster.clients.put_at("1")
            cluster.clients.cleanup()
    cluster.invariants.fail(Invariant.CONVERGENCE, f"{SETTLE_MS // 1000} s after the last fault: {reason}")


def _check_end(cluster: SimulatedCluster) -> None:
    for machine in cluster.machines.values():
        controller = machine.controller
        assert controller is not None
        cluster.invariants.cib.agreed(
            machine.name, controller.names_in_configuration(MARK), tuple(cluster.scenario.nodes)
        )
        cluster.invariants.cib.digest(
            machine.name,
            controller.led_by(),
            controller.term().round,
            controller.version(),
            controller.core.document.digest(),
        )
        cluster.check_recorded(controller)
