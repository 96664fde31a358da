"""The consequences of a failed stop when the node cannot be fenced."""

import pytest

from crmd.messages import UpdateAttribute
from lab.simulator.scenario import primitive
from tests.drivers.simulator.scripted_cluster import DEVICE
from tests.simulation.remote_stage import assert_undisturbed, cluster, constrain, location
from tests.simulation.test_remote_nodes import fenced
from tests.unit.crmd.stack import cib, dummy, option, running_cluster

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("probes", ["true", "false"])
def test_a_stop_is_repeated_when_its_failure_expires(probes):
    meta = '<meta_attributes id="m"><nvpair id="t" name="failure-timeout" value="5s"/></meta_attributes>'
    stage = running_cluster("n1", "n2", cib=cib(dummy("a", meta=meta), options=option("enable-startup-probes", probes)))
    (first,) = stage.where("a")
    (second,) = set(stage.names) - {first}
    stage.results[second, "a", "start"] = stage.results[second, "a", "stop"] = (1, 20)

    stage.clients.prefer("a", second)
    stage.run(15_000)

    stops = [each for each in stage.told("order") if f"a_stop_0 on {second}" in each]
    assert (stage.where("a"), stage.started("a"), len(stops)) == ([second], 2, 3)
    stage.results.clear()
    stage.run(10_000)
    assert (stage.machines[second].resources.active, stage.violations) == ({"a": "started"}, [])


def fail_a_stop_on_the_only_possible_owner(owner, *, fence_ok):
    stage = cluster(location("web", owner, 100), location(DEVICE, "c", 100), resources=primitive("web"))
    constrain(stage, *(location("r1", each, "-INFINITY") for each in stage.names if each != owner))
    stage.run(2000)
    stage.fence_ok = fence_ok
    stage.results[owner, "web", "stop"] = (1, 20)
    stage.process_dies(owner, "web")
    stage.run(12_000)
    return stage


@pytest.mark.parametrize("owner", ["a", "b"])
def test_a_remote_node_is_not_fenced_while_its_owner_survives(owner):
    stage = fail_a_stop_on_the_only_possible_owner(owner, fence_ok=False)

    assert set(fenced(stage)) == {owner}
    assert_undisturbed(stage)


@pytest.mark.parametrize("owner", ["a", "b"])
def test_a_remote_node_is_fenced_after_its_only_possible_owner(owner):
    stage = fail_a_stop_on_the_only_possible_owner(owner, fence_ok=True)

    assert (fenced(stage), stage.where("db"), stage.violations) == ([owner, "r1"], ["r2"], [])


def test_a_member_that_failed_to_connect_earlier_takes_over_from_a_fenced_owner():
    stage = cluster(location("web", "b", 100), location("r1", "a", "-INFINITY"), resources=primitive("web"))
    stage.ask("a", UpdateAttribute(1, "c", "fail-count-r1#start_0", "INFINITY", "reboot"))
    stage.results["b", "web", "stop"] = (1, 20)

    stage.process_dies("b", "web")
    stage.run(12_000)

    assert (fenced(stage), stage.remotes["r1"].owner) == (["b"], "c")
    assert not any("r1" in each for each in stage.told("fence.asked"))
