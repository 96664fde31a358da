"""PCMK_node_start_state holds before anything is scheduled, once per start; PCMK_node_action_limit applies per node."""

import pytest
from msgspec.structs import replace

from cib.property_requests import set_node_attribute
from cib.requests import Request
from cib.tree.xml import parse_xml
from crmd.messages import ApplyCib, UpdateAttribute
from crmd.recorded.cib_view import CibView
from crmd.recorded.start_state import permanent_standby
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation.remote_stage import location
from tests.simulation.test_remote_nodes import GUEST, MEMBERS, cib, launcher
from tests.unit.options.carried_out import AGENT, NODES, ON_N3, TRUE, UNFENCED, A, Watched

pytestmark = pytest.mark.slow


def standby(stage, node, seen_by="n1"):
    """Return the node's permanent and transient standby attribute."""
    view = CibView(stage.controller(seen_by))
    return permanent_standby(view, node), view.transient(node).get("standby")


def without_n3(**attributes):
    """Return a cluster in which `a` runs on n1, but prefers the stopped node n3."""
    stage = Watched(f"{UNFENCED}; {A}; {ON_N3}").up("n1", "n2", for_s=30)
    node_id = CibView(stage.controller("n1")).id_of("n3")
    for name, value in attributes.items():
        stage.change(set_node_attribute(node_id, name.replace("_", "-"), value))
    stage.run(1000)
    assert stage.where("a") == ["n1"]
    return stage


def join(stage, *names, state=""):
    stage.machines[names[0]].start_state = state
    stage.boot(*names)
    stage.run(20)
    stage.install(*NODES)
    stage.run(5000)


def test_standby_does_not_disturb_a_resource_that_prefers_the_node():
    stage = without_n3()
    join(stage, "n3", state="standby")
    assert (standby(stage, "n3"), stage.where("a"), stage.times("stop a")) == (("on", None), ["n1"], [])

    stage.ask("n1", UpdateAttribute(1, "n3", "standby", "off", "forever"))
    for node in ("n1", "n3"):
        stage.run(5000)
        stage.kill_controller(node)
    stage.run(5000)
    assert (standby(stage, "n3"), stage.where("a"), stage.started("a")) == (("off", None), ["n3"], 2)


def test_online_ends_an_earlier_standby():
    stage = without_n3(standby="on")
    join(stage, "n3", state="online")
    assert stage.where("a") == ["n3"]


@pytest.mark.parametrize("after_ms", range(0, 30, 3))
def test_standby_survives_a_crash_of_the_dc_during_the_join(after_ms):
    stage = without_n3()
    stage.at(20 + after_ms, lambda: stage.kill_controller("n1"))
    join(stage, "n3", state="standby")
    assert (standby(stage, "n3"), stage.times("stop a")) == (("on", None), [])


@pytest.mark.parametrize("is_overridden", [False, True])
def test_standby_holds_in_a_partition_that_may_not_change_the_configuration(is_overridden):
    stage = Watched(f"{UNFENCED}; {A}; {ON_N3}")
    usual = stage.quorum_of
    stage.quorum_of = lambda names: replace(usual(names), config_writes=names == NODES)
    stage.machines["n3"].start_state = "standby"
    stage.up("n2", "n3", for_s=30)
    stage.kill_controller("n3")
    stage.run(30_000)
    assert (standby(stage, "n3", "n3"), stage.where("a")) == ((None, "on"), ["n2"])
    if is_overridden:
        stage.ask("n3", UpdateAttribute(1, "n3", "standby", None, "reboot"))
        stage.run(1000)
    join(stage, "n1")
    assert (standby(stage, "n3"), stage.started("a")) == (((None, None), 2) if is_overridden else (("on", None), 1))


@pytest.mark.parametrize("alone_s", [0, 30])
def test_migrated_node_does_not_enter_standby(alone_s):
    stage = without_n3(runs_other_manager="yes")
    stage.machines["n3"].start_state = "standby"
    stage.up("n3", for_s=alone_s)
    stage.run(3)
    stage.install(*NODES)
    stage.run(5000)
    assert (standby(stage, "n3"), stage.machines["n3"].start_state) == ((None, None), "")


@pytest.mark.parametrize("state", ["standby", "online"])
def test_rolling_restart_keeps_control_of_its_standby(state):
    stage = without_n3(standby="yes", rolling_restart="x")
    join(stage, "n3", state=state)
    assert (standby(stage, "n3"), stage.machines["n3"].start_state) == (("yes", None), "")


@pytest.mark.parametrize("node", ["r1", GUEST])
def test_remote_node_joins_in_standby_once(node):
    stage = Stage(*MEMBERS, cib=cib((node,)), remotes=(node,))
    stage.remotes[node].start_state = "standby"
    stage.boot(*MEMBERS, node)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run(10_000)
    assert standby(stage, node, "a") == ("on", None)
    assert not [line for line in stage.trace if f"{node} agent start" in line]

    stage.ask("a", UpdateAttribute(1, node, "standby", "off", "forever"))
    stage.run(5000)
    stage.kill_controller(stage.remotes[node].owner)
    stage.run(20_000)
    assert (standby(stage, node, "a"), stage.where("db")) == (("off", None), [node])


def test_guest_that_starts_in_standby_does_not_disturb_a_resource_that_prefers_it():
    text = cib((GUEST,)).replace('node="c" score="-INFINITY"', 'node="c" score="1"')
    bans = "".join(location(parse_xml(launcher(live=False).encode()).get("id"), name, "-INFINITY") for name in MEMBERS)
    stage = Stage(*MEMBERS, cib=text.replace("<constraints>", f"<constraints>{bans}"), remotes=(GUEST,))
    stage.remotes[GUEST].start_state = "standby"
    stage.boot(*MEMBERS)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run(5000)
    stage.ask("a", ApplyCib(1, (Request("delete", xpath="//rsc_location[@rsc!='db']", multiple=True),)))
    stage.run(10_000)
    assert (standby(stage, GUEST, "a"), stage.where("db"), stage.started("db")) == (("on", None), ["c"], 1)


@pytest.mark.parametrize(("of_cluster", "of_n3", "on_n2", "on_n3"), [(0, 1, [0, 0], [0, 6]), (1, 0, [0, 6], [0, 0])])
def test_action_limit_of_a_node_replaces_the_cluster_option(of_cluster, of_n3, on_n2, on_n3):
    places = {"a1": "n2", "a2": "n2", "b1": "n3", "b2": "n3"}
    lines = [f"primitive {name} {AGENT}; location l{name} {name} 50 {node}" for name, node in places.items()]
    stage = Watched("; ".join((f"{UNFENCED} enable-startup-probes=false node-action-limit={of_cluster}", *lines)))
    stage.results = {(node, name, "start"): (TRUE, 6000) for name, node in places.items()}
    stage.machines["n3"].action_limit = of_n3
    stage.up(for_s=20)
    assert (stage.times("start a"), stage.times("start b")) == (on_n2, on_n3)
