"""A healthy remote node is not fenced or interrupted because of what happens to members."""

import pytest

from crmd.dc.remote.states import State
from crmd.messages import Fence
from lab.simulator.scenario import connection, primitive
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage
from tests.simulation.remote_stage import assert_undisturbed, cluster, constrain, location, orders, remote_nodes
from tests.simulation.test_remote_nodes import MEMBERS, REMOTES, cib, fenced

pytestmark = pytest.mark.simulation


def attribute(owner, name, value):
    pair = f'<nvpair id="{owner}-{name}" name="{name}" value="{value}"/>'
    return f'<instance_attributes id="{owner}-attributes">{pair}</instance_attributes>'


@pytest.mark.parametrize("succeeds", [True, False])
def test_fencing_the_owner_on_request_stops_nothing(succeeds):
    order = '<rsc_order id="db-web" first="db" then="web"/>'
    stage = cluster(order, location("web", "c", 100), resources=primitive("web"))
    stage.fence_ms, stage.fence_ok = 3000, succeeds

    stage.ask("a", Fence(1, "b", "off"))
    stage.run(15_000)

    assert_undisturbed(stage)
    assert (stage.where("web"), stage.started("web")) == (["c"], 1)
    assert stage.remotes["r1"].owner in (("a", "c") if succeeds else ("b",))


def test_a_failed_fencing_request_leaves_dependents_running_and_delays_no_unrelated_recovery():
    places = location("disk", "b", 100), location("web", "c", 100), location("mail", "c", 100)
    order = '<rsc_order id="disk-web" first="disk" then="web"/>'
    stage = cluster(order, *places, resources="".join(map(primitive, ("disk", "web", "mail"))))
    stage.fence_ms, stage.fence_ok = 4000, False

    stage.ask("a", Fence(1, "b", "off"))
    stage.process_dies("c", "mail")
    stage.run_until(lambda: stage.started("mail") == 2, 3000)
    stage.run_until(lambda: stage.told("fence.done"))
    stage.run(2000)

    assert (stage.where("web"), stage.started("web")) == (["c"], 1)


@pytest.mark.parametrize("interval", ["0", "10s"])
def test_a_failed_move_of_the_connection_leaves_the_node_online(interval):
    pair = attribute("r1", "reconnect_interval", interval)
    changed = connection("r1").replace("<operations>", f"{pair}<operations>")
    stage = cluster(edit=lambda text: text.replace(connection("r1"), changed))
    stage.cut_links("r1", "c")

    stage.clients.prefer("r1", "c")
    stage.run(4000)

    assert len(orders(stage, "r1_monitor_30000 on b")) == 2
    assert remote_nodes(stage).states["r1"] is State.ONLINE
    stage.run(15_000)
    assert_undisturbed(stage)


def test_the_connection_moves_directly_to_a_member_that_reaches_the_node():
    stage = cluster(location("r1", "a", 40))

    stage.cut_links("r1", "a", "b")
    stage.run_until(lambda: stage.remotes["r1"].owner == "c")

    assert orders(stage, "r1_start_0 on a") == []


def test_fencing_waits_for_a_member_that_may_survive_its_own_fencing():
    stage = cluster(location("r1", "a", "-INFINITY"), location(DEVICE, "a", 100))
    stage.fence_ms, stage.fence_ok = 3000, False

    stage.ask("a", Fence(1, "c", "off"))
    stage.cut_links("r1", "b")
    stage.run_until(lambda: stage.remotes["r1"].owner == "c")

    assert stage.told("fence.ordered") == []
    assert_undisturbed(stage)


def assert_evacuated(stage):
    stage.run(15_000)
    assert (stage.where("db"), "r1" in fenced(stage), stage.violations) == (["r2"], False, [])
    assert (stage.remotes["r1"].owner, stage.is_settled()) == ("", True)


@pytest.mark.parametrize("loss", ["link", "power"])
def test_a_node_that_only_a_standby_member_reaches_is_evacuated(loss):
    stage = cluster()
    stage.clients.set_standby("c", on=True)
    stage.run(500)

    stage.cut_links("r1", "a", "b")
    if loss == "power":
        stage.crash_and_view("b")

    assert_evacuated(stage)
    stage.clients.set_standby("c", on=False)
    stage.run_until(lambda: stage.where("db") == ["r1"])


@pytest.mark.parametrize("how", ["standby", "shutdown"])
def test_an_owner_that_alone_reaches_the_node_evacuates_it(how):
    stage = cluster()
    stage.cut_links("r1", "a", "c")

    if how == "standby":
        stage.clients.set_standby("b", on=True)
    else:
        stage.stop_node("b")

    assert_evacuated(stage)
    assert stage.machines["b"].powered == (how == "standby")


def test_a_leaving_member_evacuates_a_node_whose_owner_is_lost():
    stage = cluster(location("r1", "a", "-INFINITY"), location("web", "c", 100), resources=primitive("web"))
    stage.results["c", "web", "stop"] = (-1, 300)
    stage.cut_links("r1", "b")
    stage.run_until(lambda: stage.told("remote.sought"))
    stage.run(1800)

    stage.stop_node("c")

    assert_evacuated(stage)
    assert not stage.machines["c"].powered


def test_a_dead_node_is_fenced_although_only_a_standby_member_can_connect():
    stage = cluster(location("r1", "a", "-INFINITY"))
    stage.clients.set_standby("c", on=True)
    stage.run(500)

    stage.cut_links("r1")
    stage.crash_and_view("b")
    stage.run_until(lambda: stage.where("db") == ["r2"])

    assert (sorted(fenced(stage)), stage.violations) == (["b", "r1"], [])


def test_a_banned_member_is_not_used_for_an_evacuation():
    stage = cluster()
    constrain(stage, location("r1", "a", "-INFINITY"), location("r1", "c", "-INFINITY"))

    stage.crash_and_view("b")
    stage.run_until(lambda: stage.where("db") == ["r2"])

    assert orders(stage, "r1_start_0") == ["a: r1_start_0 on b"]


def test_a_cluster_that_starts_in_standby_fences_no_remote_node():
    text = cib(REMOTES)
    for name in MEMBERS:
        pair = attribute(name, "standby", "on")
        text = text.replace(f'uname="{name}"/>', f'uname="{name}">{pair}</node>')
    stage = Stage(*MEMBERS, cib=text, remotes=REMOTES)
    stage.boot(*MEMBERS, *REMOTES)
    stage.run(10)

    stage.install(*MEMBERS)
    stage.run(5000)

    assert (stage.told("fence.ordered"), stage.started("db"), stage.is_settled()) == ([], 0, True)


@pytest.mark.parametrize("is_handed_over", [False, True])
def test_the_dc_does_not_await_a_report_from_a_member_that_handed_the_connection_over(is_handed_over):
    stage = cluster()
    stage.power_cut("r1")
    if is_handed_over:
        constrain(stage, location("r1", "c", 100))
        stage.run(100)
    stage.install("a", "b", "c")
    stage.run(100)
    constrain(stage, location("r1", "c", 100))
    stage.run(1000)
    stage.boot("r1")

    stage.run(30_000)

    assert (stage.where("db"), stage.remotes["r1"].owner) == (["r1"], "c")
