"""Restored snapshots, cloned machines and replaced hardware."""

from dataclasses import replace

import pytest

from heartbeat.packets import Machine
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.faults.disk_copies import restore, snapshot
from lab.simulator.nodes.cloned_machine import ClonedMachine
from lab.simulator.scenario import DISK_COPY_SEEDS, PRIMITIVES, Scenario, names
from lab.simulator.world import World
from tests.drivers.simulator.runner import run_seed

pytestmark = pytest.mark.simulation

OTHER_HARDWARE = Machine(board=2)
both_stacks = pytest.mark.parametrize("corosync", [False, True], ids=["native", "corosync"])


def started(size, *, corosync=False):
    scenario = Scenario(1, names(size), fencing=True, faults=(), services=PRIMITIVES[:3])
    if corosync:
        conf = CorosyncConf(node_ids=tuple(range(1, size + 1)), token_ms=1000, two_node=size == 2)
        scenario = replace(scenario, corosync=conf, deadtime_ms=conf.token_ms + conf.consensus_ms)
    cluster = (CorosyncCluster if corosync else SimulatedCluster)(World(1), scenario)
    cluster.start()
    settle(cluster)
    return cluster


def run(cluster, ms):
    cluster.world.run(cluster.world.now + ms)


def settle(cluster):
    for _ in range(300):
        run(cluster, 1000)
        if not cluster.unsettled():
            return
    pytest.fail(cluster.unsettled())


def shut_down(cluster, *nodes):
    for name in nodes:
        cluster.machines[name].stop_messaging()
        run(cluster, 6000)
        cluster.machines[name].power_off("shutdown")


def reboot(cluster, name):
    shut_down(cluster, name)
    cluster.machines[name].power_on()
    settle(cluster)


def change(cluster, number):
    before = cluster.world.reached["acknowledged changes"]
    cluster.clients.write_mark(number)
    run(cluster, 3000)  # Corosync needs 2.2 s for a new ring if it still ran on a node that was just powered off.
    assert cluster.world.reached["acknowledged changes"] == before + 1


def all_have(cluster, number):
    run(cluster, 1000)
    return all(machine.disk.has_in_cib(f"mark-{number}") for machine in cluster.machines.values())


@both_stacks
@pytest.mark.parametrize("restarts", [1, 3])
def test_restored_node_rejoins_with_a_new_generation_and_the_current_configuration(restarts, corosync):
    cluster = started(2, corosync=corosync)
    machine = cluster.machines["n2"]
    saved = snapshot(machine)
    for _ in range(restarts):
        reboot(cluster, "n2")
    change(cluster, 1)
    used = machine.messaging.core.me
    shut_down(cluster, "n2")
    restore(machine, saved)
    machine.power_on()
    settle(cluster)
    assert machine.messaging.core.me > used
    assert all_have(cluster, 1)
    assert not cluster.world.reached["fencings"]


def majority_of_a_restored_and_an_absent_node(cluster, restored, meanwhile):
    """Run `meanwhile` without n3. Then start only n3 and an earlier snapshot of one node, and return the third node."""
    saved = snapshot(cluster.machines[restored])
    shut_down(cluster, "n3")
    meanwhile()
    cluster.boots_after_reset = False
    for name in ("n1", "n2"):
        cluster.machines[name].power_off("power cut")
    restore(cluster.machines[restored], saved)
    cluster.invariants.cib.agreed = lambda *_: None  # No running node can have the change until the third returns.
    for name in (restored, "n3"):
        cluster.machines[name].power_on()
    run(cluster, 15_000)
    assert cluster.machines["n3"].controller_state().config_writes
    return cluster.machines["n1" if restored == "n2" else "n2"]


@both_stacks
@pytest.mark.parametrize("restored", ["n1", "n2"])
def test_acknowledged_change_returns_with_the_last_node_that_has_it(restored, corosync):
    cluster = started(3, corosync=corosync)
    majority_of_a_restored_and_an_absent_node(cluster, restored, lambda: change(cluster, 1)).power_on()
    settle(cluster)
    assert all_have(cluster, 1)


def test_forgotten_view_numbers_do_not_undo_a_later_change():
    def use_up_view_numbers():
        for _ in range(3):
            shut_down(cluster, "n2")
            cluster.machines["n2"].power_on()
            run(cluster, 6000)

    cluster = started(3)
    absent = majority_of_a_restored_and_an_absent_node(cluster, "n2", use_up_view_numbers)
    change(cluster, 2)
    assert absent.disk.cib[1].stamp > cluster.machines["n3"].disk.cib[1].stamp
    absent.power_on()
    settle(cluster)
    assert all_have(cluster, 2)


def boot_clone(cluster, hardware, saved=None):
    original = cluster.machines["n1"]
    clone = ClonedMachine(original, (saved or snapshot(original)).heartbeat, hardware or original.hardware)
    cluster.network.cut(clone.address, "n1")  # The peers must decide without the original's help.
    return clone


@pytest.mark.parametrize("size", [2, 3])
@pytest.mark.parametrize("hardware", [OTHER_HARDWARE, None], ids=["other hardware", "identical hardware"])
def test_clone_is_refused_even_across_reboots_of_the_nodes(size, hardware):
    cluster = started(size)
    old = snapshot(cluster.machines["n1"])
    reboot(cluster, "n1")
    views = cluster.world.reached["views"]
    clone = boot_clone(cluster, hardware, old)
    run(cluster, 10_000)
    assert clone.is_refused
    assert cluster.world.reached["views"] == views
    reboot(cluster, "n1")
    reboot(cluster, "n2")
    assert clone.powered
    assert clone.core.view is None
    assert not cluster.world.reached["fencings"]


def test_original_refuses_its_clone_while_the_peer_is_down():
    cluster = started(2)
    shut_down(cluster, "n2")
    clone = boot_clone(cluster, None)
    cluster.network.heal()
    run(cluster, 10_000)
    assert clone.is_refused


def test_isolated_clone_does_not_start_alone():
    cluster = started(2)
    clone = boot_clone(cluster, OTHER_HARDWARE)
    cluster.network.cut(clone.address, "n2")
    cluster.network.cut("n2", clone.address)
    run(cluster, 15_000)
    assert "last used in another machine" in clone.core.quorum.why


def test_clone_does_not_cancel_the_fencing_of_a_hung_original():
    cluster = started(2)
    cluster.power.failures_left = 3
    cluster.machines["n1"].pause()
    run(cluster, 1500)
    clone = boot_clone(cluster, OTHER_HARDWARE)
    run(cluster, 4000)
    assert clone.powered
    assert not cluster.machines["n2"].resources.active.keys() & set(PRIMITIVES)
    settle(cluster)
    assert cluster.world.reached["fencings"] == 1


@both_stacks
def test_replacement_hardware_joins_only_after_the_fencing(corosync):
    cluster = started(3, corosync=corosync)
    machine = cluster.machines["n1"]
    cluster.power.failures_left = 1000
    machine.power_off("hardware failure")
    run(cluster, 4000)
    machine.hardware = OTHER_HARDWARE
    machine.power_on()
    for _ in range(100):
        run(cluster, 100)
        assert "n1" not in cluster.machines["n2"].messaging.core.view.names
    cluster.power.failures_left = 0
    settle(cluster)
    assert cluster.world.reached["fencings"] == 1
    assert machine.disk.heartbeat.machine == OTHER_HARDWARE


@both_stacks
def test_whole_cluster_starts_on_new_hardware(corosync):
    cluster = started(2, corosync=corosync)
    shut_down(cluster, "n1", "n2")
    for machine in cluster.machines.values():
        machine.hardware = OTHER_HARDWARE
        machine.power_on()
    settle(cluster)
    assert not cluster.world.reached["fencings"]


@pytest.mark.parametrize("seed", DISK_COPY_SEEDS[:3])
def test_random_histories(seed):
    assert run_seed(seed).broken == ""


def test_only_the_generation_with_which_a_restored_node_rejoins_counts_as_running():
    cluster = started(3)
    machine = cluster.machines["n3"]
    saved = snapshot(machine)
    reboot(cluster, "n3")
    ended = machine.messaging.core.me.generation
    restore(machine, saved)
    machine.power_on()
    settle(cluster)
    assert [each for each, boot in machine.lives.items() if boot == machine.boots and each <= ended] == []
    assert machine.lives[machine.messaging.core.me.generation] == machine.boots


def test_a_view_stays_valid_for_its_members_when_its_coordinator_is_restored():
    cluster = started(3)
    view = cluster.machines["n1"].messaging.core.view
    machine = cluster.machines[view.coordinator]
    restore(machine, snapshot(machine))
    assert [cluster.invariants.membership.find(name, view.number) for name in view.names] == [view] * 3
