"""The prediction of `crm cluster drill` matches the result of a real power cut."""

from __future__ import annotations

import json

import pytest

from tests.lab.conftest import ClusterMaker

pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=30, watches=("manage/drill",))]


def test_power_cut_has_the_predicted_result(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node2 = cluster.lab["node2"]
    for command in ("cluster fence-test", "-w node standby node1", "-w node online node1"):
        node2.run(["crm", *command.split()])
    told = json.loads(node2.run(["crm", "cluster", "drill", "--json"]).stdout)
    losses = {(each["kind"], *each["names"]): each for each in told["losses"]}
    assert set(losses) == {("node", "node1"), ("node", "node2"), ("link", "eth0"), ("device", "power")}
    loss = losses["node", "node1"]
    assert (loss["level"], loss["device"], loss["fenced"]) == ("well", "answered", ["node1"])
    assert {each["service"]: each["after"] for each in loss["fates"]}["service"] == ["node2"]
    assert all(each["away_ms"] >= 1000 for each in loss["fates"] if each["before"] == ["node1"])

    cluster.lab.power_cut("node1")
    cluster.wait("the takeover", lambda seen: seen.idle and "node2" in seen.placements.get("two", ()), on="node2")
    assert len(cluster.lab.fencings) == 1
