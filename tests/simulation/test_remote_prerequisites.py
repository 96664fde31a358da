"""Resources that a remote node's connection is ordered after, such as a VPN."""

import pytest

from crmd.messages import CleanupResource
from lab.simulator.scenario import primitive
from tests.simulation.remote_stage import assert_undisturbed, cluster, constrain, location
from tests.simulation.test_remote_nodes import REMOTES, fenced

pytestmark = pytest.mark.simulation


def order(first, then, kind="Optional"):
    return f'<rsc_order id="{first}-{then}" first="{first}" then="{then}" kind="{kind}"/>'


def ban(resource, node):
    return location(resource, node, "-INFINITY").replace("/>", ' resource-discovery="never"/>')


def never_on_remotes(resource):
    return "".join(ban(resource, node) for node in REMOTES)


@pytest.mark.parametrize("fencing", [True, False])
@pytest.mark.parametrize("kind", ["Mandatory", "Optional"])
@pytest.mark.parametrize("dependent", REMOTES)
def test_a_prerequisite_with_an_unrecorded_start_is_not_started_twice(dependent, kind, fencing):
    stage = cluster(location("vpn", "c", 50), resources=primitive("vpn"), fencing=fencing)
    constrain(stage, location("r1", "a", 500))
    stage.run(3000)
    stage.results["r2", "vpn", "start"] = (0, 300)
    constrain(stage, location("vpn", "r2", 100))
    stage.run_until(lambda: "r2" in stage.where("vpn"))
    constrain(stage, location("vpn", "c", 500), order("vpn", dependent, kind))
    stage.run(20)

    stage.crash_and_view("a")
    stage.run(20_000)

    assert (len(stage.where("vpn")), stage.violations, fenced(stage)) == (1, [], ["a"] * fencing)
    assert stage.remotes["r2"].owner in ("b", "c")


@pytest.mark.parametrize("fencing", [True, False])
def test_prerequisites_start_before_the_reconnection_after_the_dc_is_lost(fencing):
    vpns = {"vpn1": "r1", "vpn2": "r2"}
    rules = (location(vpn, "a", 50) + never_on_remotes(vpn) + order(vpn, node) for vpn, node in vpns.items())
    stage = cluster(*rules, resources="".join(map(primitive, vpns)), fencing=fencing)
    constrain(stage, location("r1", "a", 500))
    stage.run(3000)

    stage.crash_and_view("a")
    stage.run_until(lambda: all(map(stage.where, vpns)))
    assert not {stage.remotes[node].owner for node in REMOTES} & {"b", "c"}
    stage.run(10_000)

    assert {stage.remotes[node].owner for node in REMOTES} <= {"b", "c"}
    assert_undisturbed(stage)


def test_a_refresh_lets_a_resource_that_was_probed_on_the_node_become_its_prerequisite():
    stage = cluster(location("vpn", "a", 50), resources=primitive("vpn"))
    constrain(stage, ban("vpn", "r2"), order("vpn", "r2"))
    stage.run(1000)
    stage.ask("a", CleanupResource(1, "vpn", "r2", refresh=True))
    stage.run(3000)

    stage.crash_and_view("a")
    stage.run_until(lambda: stage.remotes["r2"].owner in ("b", "c"))

    assert stage.where("vpn") in (["b"], ["c"])
