"""Scheduling of remote, guest and bundle nodes from the status that the controller records."""

from __future__ import annotations

import pytest
from lxml import etree

from pengine.graph import BUNDLE_HOST, BUNDLE_PART, PSEUDO_EVENT, Action
from pengine.scheduler import schedule
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, build

MEMBERS = """
option stonith-enabled=true
node n1
node n2
primitive power stonith:fence_dummy
location power-n1 power INFINITY n1
history n1 power start 0
history n2 power monitor 7
primitive a ocf:heartbeat:Dummy
history n1 a monitor 7
history n2 a monitor 7
location a-far a 100 far
"""
REMOTE = f"""{MEMBERS}
primitive far ocf:pacemaker:remote op monitor interval=10s
history n2 far monitor 7
"""
GUEST = f"""{MEMBERS}
primitive vm ocf:heartbeat:Dummy meta remote-node=far
history n1 vm start 0
history n2 vm monitor 7
"""
RUNS_THERE = "state far in_ccm=5\nhistory far a start 0\n"
UNCONNECTED = "history n1 far monitor 7\n"
FAILED = "history n1 far start 0\nhistory n1 far monitor=10000 1\n"
WITHOUT_FENCING = ("stonith-enabled=true", "stonith-enabled=false")


def actions(text: str, *, as_run: bool = True) -> list[Action]:
    graph = schedule(unpack_element(build(text)[0], as_run=as_run), NOW).graph
    return [action for synapse in graph.synapses for action in synapse.actions]


def done(text: str, *, as_run: bool = True) -> set[str]:
    """What is done but for monitors, as `RESOURCE TASK` or `stonith NODE`."""
    return {
        f"{action.resource.id} {action.task}" if action.resource else f"stonith {action.node_name}"
        for action in actions(text, as_run=as_run)
        if action.task == "stonith" or (action.kind != PSEUDO_EVENT and action.task in ("start", "stop"))
    }


def test_a_new_remote_node_is_connected_to_and_used() -> None:
    starts = {(each.task_key, each.node_name) for each in actions(REMOTE + UNCONNECTED) if each.task == "start"}
    assert starts == {("far_start_0", "n1"), ("a_start_0", "far")}


@pytest.mark.parametrize("text", [REMOTE, REMOTE.replace(*WITHOUT_FENCING), GUEST, GUEST.replace(*WITHOUT_FENCING)])
def test_resources_keep_running_when_only_the_connection_owner_is_lost(text: str) -> None:
    assert done(text + UNCONNECTED + RUNS_THERE) == {"far start"}


def test_in_a_file_a_guest_without_a_connection_is_recovered() -> None:
    assert "vm stop" in done(GUEST + UNCONNECTED + RUNS_THERE, as_run=False)


def test_a_guest_whose_connection_has_failed_is_recovered() -> None:
    assert {"vm stop", "vm start", "stonith far", "a start"} <= done(GUEST + FAILED + RUNS_THERE)


def test_a_guest_whose_host_is_lost_is_recovered() -> None:
    text = GUEST.replace("node n1", "node n1 lost") + UNCONNECTED + RUNS_THERE
    assert {"stonith n1", "stonith far", "vm start", "a start"} <= done(text)


@pytest.mark.parametrize("there", [RUNS_THERE, "state far in_ccm=5\n", ""])
def test_unreachable_remote_node_is_fenced_regardless_of_its_resources(there: str) -> None:
    assert "stonith far" in done(REMOTE + "history n1 far start 1\n" + there)


@pytest.mark.parametrize("failure", [FAILED, "history n1 far start 1\n"])
@pytest.mark.parametrize("banned", ["", "location nowhere far -INFINITY rule #uname ne none\n"])
def test_remote_node_known_to_be_down_is_not_fenced_again(failure: str, banned: str) -> None:
    found = done(REMOTE + failure + banned + f"state far in_ccm=0 node_fenced={NOW}\n")
    assert "far stop" in found
    assert "stonith far" not in found


@pytest.mark.parametrize("text", [REMOTE, REMOTE.replace(*WITHOUT_FENCING)])
def test_absent_remote_node_is_neither_connected_nor_fenced(text: str) -> None:
    assert done(text + UNCONNECTED + "state far in_ccm=0 absent=stopped\n") == {"a start"}


def test_the_parts_of_a_bundle_name_it_and_its_connection_names_the_host() -> None:
    text = "option stonith-enabled=false\nnode n1\nprimitive a ocf:heartbeat:Dummy\nbundle b image 1 192.0.2.1 a\n"
    starts = {
        each.resource.id: each.attributes or {} for each in actions(text) if each.resource and each.task == "start"
    }
    assert {name: (each.get(BUNDLE_PART), each.get(BUNDLE_HOST)) for name, each in starts.items()} == {
        "b-ip-192.0.2.1": ("b", None),
        "b-podman-0": ("b", None),
        "b-0": ("b", "n1"),
        "a": (None, None),
    }
    assert not any(BUNDLE_PART in (each.attributes or {}) for each in actions(text, as_run=False))


def test_connection_restarts_although_its_dependants_need_a_remote_probe() -> None:
    text = f"{REMOTE}history n1 far start 1\nstate far in_ccm=false node_fenced={NOW}\norder later Optional far a\n"
    text += "attribute n1 fail-count-far#start_0=INFINITY\n"
    graph = schedule(unpack_element(build(text)[0], as_run=True), NOW).graph
    named = {
        (each.resource.id, each.task): synapse
        for synapse in graph.synapses
        for each in synapse.actions
        if each.resource
    }
    assert {("far", "start"), ("a", "start")} <= named.keys()
    assert named["a", "start"].actions[0].node_name == "far"
    assert not named["far", "stop"].inputs


@pytest.mark.parametrize(
    ("parameter", "ban", "is_probed"),
    [
        (("pin", "lrm://"), {}, False),
        (("password", "hush"), {}, False),
        (("state", "/run/db"), {}, True),
        (("pin", "lrm://"), {"score": "-100"}, True),
        (("pin", "lrm://"), {"resource-discovery": "always"}, True),
    ],
)
def test_secrets_are_not_sent_to_a_remote_node_from_which_the_resource_is_banned(parameter, ban, is_probed) -> None:
    root = build(f"{REMOTE}history n1 far start 0\n{RUNS_THERE}primitive db ocf:heartbeat:Dummy\n")[0]
    parameters = etree.SubElement(root.find(".//primitive[@id='db']"), "instance_attributes", id="given")
    etree.SubElement(parameters, "nvpair", id="one", name=parameter[0], value=parameter[1])
    location = {"id": "ban", "rsc": "db", "node": "far", "score": "-INFINITY"} | ban
    etree.SubElement(root.find(".//constraints"), "rsc_location", location)
    graph = schedule(unpack_element(root, as_run=True), NOW).graph
    probed = {each.node_name for step in graph.synapses for each in step.actions if each.task_key == "db_monitor_0"}
    assert probed == ({"n1", "n2", "far"} if is_probed else {"n1", "n2"})
