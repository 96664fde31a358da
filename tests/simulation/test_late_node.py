"""A starting cluster reports the node that it waits for, and why it then fences that node."""

from dataclasses import replace

import pytest

from crmd.messages import FenceHistory
from ipc.status_notices import STARTUP_WAIT, Topic
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.scenario import PRIMITIVES, Scenario, connection, names
from lab.simulator.world import World
from tests.drivers.sweep.outage_setups import OutageSetup
from tests.drivers.sweep.setups import APP, REMOTE

pytestmark = pytest.mark.simulation
WAITING = Topic(STARTUP_WAIT, ("n3",))


@pytest.mark.parametrize("corosync", [False, True], ids=["native", "corosync"])
def test_the_wait_and_the_fencing_name_initdead(corosync):
    scenario = Scenario(1, names(3), fencing=True, faults=(), services=PRIMITIVES[:1], initdead_ms=10_000)
    if corosync:
        conf = CorosyncConf(node_ids=(1, 2, 3))
        scenario = replace(scenario, corosync=conf, deadtime_ms=conf.timeouts.deadtime_ms)
    world = World(1)
    cluster = (CorosyncCluster if corosync else SimulatedCluster)(world, scenario)
    for name in ("n1", "n2"):
        cluster.machines[name].power_on()

    world.run(world.now + 8000)
    controller = cluster.machines["n1"].controller.core
    state = controller.cluster_state()
    assert "10 s (initdead) for n3" in state.advice[state.topics.index(WAITING)]

    world.run(world.now + 15_000)
    assert WAITING not in controller.cluster_state().topics
    fencer = controller._member.local_fencer  # noqa: SLF001
    (record,) = fencer.history(FenceHistory(1), "root", world.now).records
    assert record.target == "n3"
    assert "initdead" in record.why


@pytest.mark.parametrize("layout", ["remote", "remote@corosync"])
@pytest.mark.parametrize(("late_ms", "is_fenced"), [(30_000, False), (120_000, False), (170_000, True)])
@pytest.mark.parametrize("parameters", [{}, {"reconnect_interval": "60s"}], ids=["", "reconnect_interval"])
def test_a_remote_node_may_boot_as_late_as_a_member(layout, late_ms, is_fenced, parameters, monkeypatch):
    pairs = "".join(f'<nvpair id="p" name="{name}" value="{value}"/>' for name, value in parameters.items())
    text = connection(REMOTE).replace(
        "</primitive>", f'<instance_attributes id="i">{pairs}</instance_attributes></primitive>'
    )
    monkeypatch.setattr("tests.drivers.sweep.outage_setups.connection", lambda _: text)
    cluster = OutageSetup.parse(layout, "patient").make_cluster()
    world, remote = cluster.world, cluster.remotes[REMOTE]
    for machine in cluster.machines.values():
        machine.power_on()
    world.run(world.now + late_ms)
    if not remote.powered:
        remote.power_on()
    world.run(world.now + 20_000)

    fencer = cluster.machines["n1"].controller.core._member.local_fencer  # noqa: SLF001
    assert [each.target for each in fencer.records("")] == [REMOTE] * is_fenced
    assert sum(APP in each.resources.active for each in cluster.all_machines.values()) == 1
