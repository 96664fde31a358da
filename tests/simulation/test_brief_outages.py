"""Outages that end while the cluster reacts reset as few nodes as possible."""

import pytest

from lab.simulator.scenario import primitive
from tests.drivers.sweep.outage_case import OutageCase
from tests.drivers.sweep.outage_setups import OutageSetup
from tests.simulation import remote_stage
from tests.unit.crmd.stack import cib, dummy, everything_runs_once, running_cluster, three

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize(
    ("layout", "fault", "seconds", "reset"),
    [
        ("pair", "switch", 3.25, []),
        ("pair", "switch", 7, []),
        ("pair", "switch", 50, []),
        ("pair", "stall", 8.25, []),
        ("pair", "bmcs-only", 8, ["n2"]),
        ("pair-delay", "split", 20, ["n2"]),
        ("arbiter@corosync", "switch", 9, []),
        ("three", "staggered", 6, []),
    ],
)
def test_resets_with_ipmi_and_fast_timeouts(layout, fault, seconds, reset):
    case = OutageCase(OutageSetup.parse(layout, "fast"))
    case.begin(fault)
    case.run_to(int(seconds * 1000))
    case.finish()
    rebooted = [name for name, machine in case.cluster.machines.items() if machine.boots > 1]
    assert (case.failures, rebooted) == ({}, reset), "\n".join(case.trace)


@pytest.mark.parametrize("layout", ["pair", "three"])
def test_a_node_that_resumes_while_its_bmc_acts_is_reset_once(layout):
    case = OutageCase(OutageSetup.parse(layout, "fast"))
    power = case.cluster.power
    power.delay_ms = (100, 100)
    power.latency_ms = (2000, 2000)
    case.begin("stall")
    case.run_to(36_500 if layout == "pair" else 3500)
    case.finish()
    trace = "\n".join(case.trace)
    assert trace.index("Receiving heartbeats from n2") < trace.index("n2: power off"), trace
    assert (case.failures, case.cluster.machines["n2"].boots, trace.count("fence.asked")) == ({}, 2, 1), trace


def stalled_with_a_node_down(layout, stall_ms, after_ms=200_000):
    case = OutageCase(OutageSetup.parse(layout, "patient"))
    world = case.cluster.world
    broken, *survivors = case.cluster.machines.values()
    case.cluster.boot_later = lambda *_: None
    broken.power_off("broken")
    world.run(world.now + after_ms)
    for machine in survivors:
        machine.pause()
    world.run(world.now + stall_ms)
    for machine in survivors:
        machine.resume()
    world.run(world.now + 40_000)
    return "stop of app" in "\n".join(case.trace), all(each.controller_state().quorate for each in survivors)


@pytest.mark.parametrize("layout", ["pair", "three", "pair@corosync", "three@corosync"])
@pytest.mark.parametrize("after_ms", [0, 8000, 200_000])
def test_survivors_keep_their_service_through_a_stall_while_a_node_is_down(layout, after_ms):
    assert stalled_with_a_node_down(layout, 15_000, after_ms) == (False, True)


def test_the_last_node_of_a_pair_needs_force_for_changes_after_a_stall():
    case = OutageCase(OutageSetup.parse("pair", "patient"))
    world = case.cluster.world
    broken, survivor = case.cluster.machines.values()
    case.cluster.boot_later = lambda *_: None
    broken.power_off("broken")
    world.run(world.now + 30_000)
    survivor.pause()
    world.run(world.now + 15_000)
    survivor.resume()
    world.run(world.now + 20_000)
    quorum = survivor.controller.core._member.membership.quorum  # noqa: SLF001
    assert (quorum.quorate, quorum.config_writes) == (True, False)


def test_survivors_lose_quorum_if_the_peer_could_have_started_alone_during_the_stall():
    """The service keeps running, because the peer would have had to fence this node first."""
    assert stalled_with_a_node_down("pair", 150_000) == (False, False)


@pytest.mark.parametrize("stall_ms", [11_600, 12_000, 13_000])
def test_a_node_that_stalls_during_a_partition_does_not_fire_with_its_peer(stall_ms):
    case = OutageCase(OutageSetup.parse("pair", "patient"))
    case.cluster.power.latency_ms = (2000, 2000)
    case.begin("split")
    case.cluster.machines["n2"].pause()
    case.run_to(stall_ms)
    case.cluster.machines["n2"].resume()
    case.run_to(40_000)
    case.finish()
    assert case.failures == {}


def split(cluster):
    for name in cluster.names:
        cluster.install(name, lost=tuple(each for each in cluster.names if each != name))


def fenced(cluster):
    return [target for _, target in cluster.fence_log]


@pytest.mark.parametrize("returns", [True, False])
def test_a_partition_that_regains_quorum_waits_for_the_last_node(returns):
    cluster = three(stonith=True)
    split(cluster)
    cluster.run(4000)
    cluster.install("n1", "n2")
    cluster.run(1500)
    if returns:
        cluster.install(*cluster.names)
    cluster.run(5000)
    assert fenced(cluster) == ([] if returns else ["n3"])
    everything_runs_once(cluster)


@pytest.mark.parametrize(("agent", "resets"), [("Dummy", 0), ("controld", 1)])
def test_only_dlm_needs_the_fencing_of_a_node_that_returns(agent, resets):
    cluster = running_cluster("n1", "n2", cib=cib(dummy("a").replace("Dummy", agent), stonith=True))
    cluster.run(5000)
    split(cluster)
    cluster.run(300)
    cluster.install(*cluster.names)
    cluster.run(20_000)
    assert len(fenced(cluster)) == resets


def test_fencing_succeeds_within_a_minute_after_a_long_device_failure():
    cluster = three(stonith=True)
    cluster.fence_ok = False
    cluster.crash_and_view(*cluster.where("a"))
    cluster.run(400_000)
    assert cluster.where("a") == []
    cluster.fence_ok = True
    cluster.run(65_000)
    everything_runs_once(cluster)


def first_commands(cluster):
    """Split the pair with a device that hangs, and return the second of the first command against each node."""
    cluster.fence_ok = False
    cluster.power.hangs = True
    split(cluster)
    began = cluster.now
    cluster.run(100_000)
    return {target: round((at - began) / 1000) for at, target in reversed(cluster.fence_log)}


def test_a_stop_that_the_peer_missed_does_not_make_both_nodes_second():
    cluster = running_cluster("n1", "n2", cib=cib(dummy("a", interval="1s"), stonith=True))
    cluster.run(5000)
    assert cluster.where("a") == ["n2"]
    cluster.kill_controller("n1")
    cluster.run(5000)
    assert cluster.acting_dc() == "n2"
    cluster.transmit = lambda *_: None
    cluster.results["n2", "a", "start"] = (1, 20)
    cluster.process_dies("n2", "a")
    cluster.run(1200)
    commands = first_commands(cluster)
    assert abs(commands["n1"] - commands["n2"]) >= 28, commands


@pytest.mark.parametrize("fencing", [True, False])
def test_an_isolated_owner_stops_a_remote_resource_for_its_own_stop_only_without_fencing(fencing):
    order = '<rsc_order id="storage-first" first="storage" then="db" kind="Optional"/>'
    home = remote_stage.location("storage", "b", 100)
    stage = remote_stage.cluster(home, order, resources=primitive("storage"), fencing=fencing)
    assert stage.where("storage") == ["b"]

    stage.install("b", lost=("a", "c"))
    stage.run(500)

    assert (stage.where("db"), stage.where("storage")) == ((["r1"], ["b"]) if fencing else ([], []))
    stage.run(20_000)
    assert (stage.where("db"), stage.where("storage")) == ([], [])
