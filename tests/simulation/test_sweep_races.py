"""One node of a pair survives a fence race, and the sweep and the seeds notice if none does."""

from dataclasses import replace

import pytest

from lab.simulator import race_scenario
from lab.simulator.checks.invariant import InvariantBroken
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.faults.fence_races import cluster_link
from lab.simulator.scenario import RACE_SEEDS
from lab.simulator.world import World
from tests.drivers.simulator.runner import run_seed
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.outage_case import OutageCase
from tests.drivers.sweep.outage_faults import run_for
from tests.drivers.sweep.outage_setups import OutageSetup
from tests.drivers.sweep.plans import Sequence, races
from tests.drivers.sweep.race_faults import ARBITER_RACES, PAIR_RACES
from tests.drivers.sweep.setups import APP

pytestmark = pytest.mark.simulation


def settled(layout, timeouts="patient"):
    return OutageCase(OutageSetup.parse(layout, timeouts))


def harms(case, fault, seconds):
    case.begin(fault)
    case.run_to(int(1000 * seconds))
    case.finish()
    return set(case.failures)


def boots(case):
    return {name: machine.boots for name, machine in case.cluster.machines.items()}


def reset_by_split(case, duration_ms=70_000):
    """Partition the pair, wait until it has recovered, and return the nodes that were reset."""
    before = boots(case)
    case.cluster.network.cut_for(cluster_link(case.cluster), duration_ms)
    run_for(case.cluster, duration_ms + 20_000)
    return [name for name, count in boots(case).items() if count > before[name]]


@pytest.mark.parametrize("layout", ["pair+off20+status5", "pair@corosync+off8+status2+measured"])
def test_the_active_node_survives_a_partition_with_slow_bmcs(layout):
    case = settled(layout)
    assert (reset_by_split(case), case.failures) == (["n1"], {}), "\n".join(case.trace)


@pytest.mark.parametrize("layout", ["pair+off8", "pair@corosync+off8"])
def test_successive_partitions_spare_the_node_that_is_active_at_the_time(layout):
    case = settled(layout)
    first = reset_by_split(case)
    case.cluster.clients.prefer(APP, "n1")
    run_for(case.cluster, 5000)
    assert (first, reset_by_split(case), case.failures) == (["n1"], ["n2"], {}), "\n".join(case.trace)


def test_a_corosync_peer_stays_silent_when_the_stall_ends_before_the_new_ring_is_reported():
    """Otherwise the holder discards its device's answers, waits for a rejoin again, and misses its window."""
    case = settled("pair@corosync+off1")
    assert harms(case, "plain", 2.75) == set(), "\n".join(case.trace)


def test_a_partition_that_ended_without_a_reset_does_not_decide_the_next_one():
    case = settled("pair+off8")
    assert harms(case, "switch", 14) == set()
    case.cluster.clients.prefer(APP, "n1")
    run_for(case.cluster, 40_000)  # The first partition's two windows have closed by then.
    assert (reset_by_split(case, 20_000), case.failures) == (["n2"], {}), "\n".join(case.trace)


@pytest.mark.parametrize(("layout", "pause_s"), [("pair+off20", 44), ("pair@corosync+off20", 58)])
def test_a_holder_that_was_paused_beyond_its_window_sends_no_command(layout, pause_s):
    """The holder resumes while its peer's command is under way."""
    case = settled(layout)
    assert (harms(case, "paused", pause_s), boots(case)) == (set(), {"n1": 1, "n2": 2}), "\n".join(case.trace)


@pytest.mark.parametrize(("fault", "layout"), [("stall", "pair+off1+measured"), ("split", "pair@corosync+off1")])
def test_a_fault_of_8_s_resets_nothing(fault, layout):
    case = settled(layout)
    before = boots(case)
    assert (harms(case, fault, 8), boots(case)) == (set(), before), "\n".join(case.trace)


@pytest.mark.parametrize(("layout", "limit_s"), [("pair+off1", 48), ("pair+off1+measured", 30), ("arbiter+off1", 14)])
def test_the_service_of_a_hung_node_returns_in_time(layout, limit_s):
    case = settled(layout)
    case.begin("stall")
    case.run_to(1000 * limit_s)
    assert case.cluster.machines["n1"].resources.active.get(APP) == "started", "\n".join(case.trace)


def test_the_sweep_notices_that_a_bmc_slower_than_its_measurement_leaves_no_survivor():
    case = settled("pair+off1+measured")
    case.cluster.power.latency_ms = (19_000, 19_000)
    assert Harm.NO_SURVIVOR in harms(case, "plain", 0)


def test_the_sweep_notices_the_loss_of_the_active_node():
    case = settled("pair")
    case.cluster.network.cut_for(case.cluster.power.paths("n2"), 60_000)
    assert harms(case, "plain", 0) == {Harm.WRONG_SURVIVOR}


def test_the_sweep_notices_a_race_that_is_never_decided():
    case = settled("pair")
    case.cluster.power.failures_left = 1000
    assert Harm.NO_FAILOVER in harms(case, "plain", 0)


def test_the_seeds_notice_that_a_bmc_slower_than_power_timeout_leaves_no_survivor():
    seed = RACE_SEEDS[0]
    cluster = SimulatedCluster(World(seed), replace(race_scenario.make(seed), corosync=None, third_party="", faults=()))
    cluster.power.latency_ms = (60_000, 60_000)
    cluster.start()
    run_for(cluster, race_scenario.SETTLED_MS)
    cluster.network.cut_for(cluster_link(cluster), 200_000)
    with pytest.raises(InvariantBroken, match="no-mutual-fencing"):
        run_for(cluster, 200_000)


@pytest.mark.parametrize("seed", RACE_SEEDS[:2])
def test_a_race_seed_satisfies_all_invariants(seed):
    result = run_seed(seed)
    assert not result.broken, result.broken


def test_the_plan_has_every_race_on_both_stacks():
    found = {(each.setup.variant, each.steps[0]) for each in races()}
    assert found == {(stack, fault) for stack in ("", "corosync") for fault in PAIR_RACES | ARBITER_RACES}


def test_a_sequence_names_its_bmcs():
    text = "pair@corosync+off20+status5+measured patient skew 5"
    assert str(Sequence.parse(text)) == text
    with pytest.raises(ValueError, match="is not a BMC"):
        Sequence.parse("pair+slow patient skew 5")
