"""The random drill uses the cluster's measured durations and does not modify the cluster."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.lab.conftest import ClusterMaker

pytestmark = [
    pytest.mark.skipif(not Path("/usr/lib/ocf/resource.d/heartbeat/Delay").exists(), reason="needs resource-agents"),
    pytest.mark.lab,
    pytest.mark.long(seconds=40, watches=("lab/drill", "manage/drill")),
]

SLOW = "configure primitive slow ocf:heartbeat:Delay startdelay=2 stopdelay=0 mondelay=0 op start timeout=30s"


def test_shadow_cib_is_simulated_with_the_clusters_measured_durations(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node = cluster.lab["node2"]
    node.run(["crm", "-F", "-w", *SLOW.split()])
    node.run(["crm", "-w", "resource", "stop", "slow"])  # the status forgets its start
    before = node.run(["cibadmin", "--query"]).stdout

    live = json.loads(node.run(["crm", "cluster", "drill", "--seed", "1", "--json"], timeout=90).stdout)
    assert live["found"] == []
    assert "ha.cf: deadtime" in live["played"][0]

    plan = "cib new plan\nresource start slow\nconfigure set slow.start.timeout 1s\n"
    node.run(["crm", "-F"], stdin=plan)
    told = node.run(["crm", "-c", "plan", "cluster", "drill", "--seed", "0"], check=False, timeout=90)
    assert "the start of slow times out every time" in told.stdout
    assert told.returncode == 1
    assert node.run(["cibadmin", "--query"]).stdout == before
    assert not cluster.lab.fencings
