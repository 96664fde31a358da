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


def with_option_disabled(name):
    option = f'<nvpair id="{name}" name="{name}" value="false"/></cluster_property_set>'
    return lambda text: text.replace("</cluster_property_set>", option, 1)


def without_resource_discovery(text):
    unprobed = '<rsc_location id="unprobed" rsc="vpn" node="r2" score="0" resource-discovery="never"/>'
    return text.replace("</constraints>", f"{unprobed}</constraints>")


def without_node_discovery(text):
    value = '<nvpair id="r2-discovery" name="resource-discovery-enabled" value="false"/>'
    node = f'<node id="r2" uname="r2" type="remote"><instance_attributes id="r2-values">{value}</instance_attributes>'
    return text.replace("</nodes>", f"{node}</node></nodes>")


@pytest.mark.parametrize("fencing", [True, False])
@pytest.mark.parametrize(
    "edit", [without_resource_discovery, without_node_discovery, with_option_disabled("enable-startup-probes")]
)
@pytest.mark.parametrize("is_banned", [False, True])
def test_an_unprobed_prerequisite_is_not_started_twice(edit, fencing, is_banned, monkeypatch):
    if not is_banned:  # The claim can be lost with the DC. A later ban implies that it was replicated.
        monkeypatch.setattr("crmd.claims.evidence.needs_claims", lambda _: False)
    stage = cluster(location("vpn", "c", 50), resources=primitive("vpn"), fencing=fencing, edit=edit)
    stage.ask("a", CleanupResource(1, "vpn", "r2", refresh=True))  # The node attribute does not apply at first contact.
    constrain(stage, location("r1", "a", 500))
    stage.run(3000)
    stage.results["r2", "vpn", "start"] = (0, 300)
    constrain(stage, location("vpn", "r2", 100))
    stage.run_until(lambda: "r2" in stage.where("vpn"))
    constrain(stage, location("vpn", "c", 500), order("vpn", "r2"), *[ban("vpn", "r2")] * is_banned)
    stage.run(20)

    stage.crash_and_view("a")
    stage.run(20_000)

    assert (len(stage.where("vpn")), stage.violations, fenced(stage)) == (1, [], ["a"] * fencing)


@pytest.mark.parametrize(
    "exclusion",
    [
        location("tunnel", "r2", "-INFINITY"),
        "".join(location("tunnel", node, 0).replace("/>", ' resource-discovery="exclusive"/>') for node in "abc"),
    ],
    ids=["ban", "exclusive"],
)
def test_an_unprobed_prerequisite_starts_first_if_its_group_cannot_run_on_the_node(exclusion):
    group = f'<group id="tunnel">{primitive("vpn")}</group>'
    rules = (exclusion, location("vpn", "a", 50), order("tunnel", "r2"))
    stage = cluster(*rules, resources=group, edit=with_option_disabled("enable-startup-probes"))

    stage.crash_and_view("a")
    stage.run_until(lambda: stage.remotes["r2"].owner in ("b", "c"))

    assert stage.where("vpn") in (["b"], ["c"])
