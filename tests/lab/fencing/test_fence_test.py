"""Test `crm cluster fence-test` in a real cluster, including the reset of a node."""

from __future__ import annotations

import pytest

from tests.lab.conftest import ClusterMaker

pytestmark = pytest.mark.lab

BROKEN = "configure primitive broken stonith:fence_lab params socket=/nowhere pcmk_host_list=node1"


def test_all_devices_are_tested_and_a_reset_requires_confirmation(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node1 = cluster.lab["node1"]

    good = node1.run(["crm", "cluster", "fence-test"])
    assert good.returncode == 0, good.stderr
    rows = [line.split()[:4] for line in good.stdout.splitlines()[1:]]
    assert rows == [
        ["power", "node1", "(device)", "answers"],
        ["power", "node1", "node2", "on"],
        ["power", "node2", "(device)", "answers"],
        ["power", "node2", "node1", "on"],
    ]

    node1.run(["crm", *BROKEN.split()])
    cluster.wait_running(on="node1")
    bad = node1.run(["crm", "cluster", "fence-test"], check=False)
    assert bad.returncode == 1
    assert "broken  node2        node1" in bad.stdout
    health = node1.run(["crm", "cluster", "health"], check=False).stdout
    assert "fencing device broken does not answer (tested from node1, node2)" in health
    node1.run(["crm", "-F", "configure", "delete", "broken"])
    cluster.wait_running(on="node1")

    # The DC itself: then nobody is left to tell the outcome but the other node.
    dc = node1.run(["crm", "cluster", "status"]).stdout.partition("coordinator: ")[2].split()[0]
    other = cluster.lab["node1" if dc == "node2" else "node2"]
    asked = other.run(["crm", "cluster", "fence-test", "--reset", dc], check=False)
    assert (asked.returncode, cluster.lab.fencings) == (1, []), "nobody said yes"
    assert f"  move three from {dc} to {other.name}" in asked.stdout or dc == "node1"
    shot = other.run(["crm", "cluster", "fence-test", "--reset", dc.upper(), "-y"])
    assert f"{dc} was fenced (reboot) by power" in shot.stdout
    assert len(cluster.lab.fencings) == 1
