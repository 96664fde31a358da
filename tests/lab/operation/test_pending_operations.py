"""The status on every node shows a slow operation while it is in progress, and not afterwards."""

import subprocess
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import ClusterMaker, logged

pytestmark = pytest.mark.lab


def start_five(lab: Lab) -> Path:
    """Its start is under way until a file is removed, which is returned."""
    held = lab.directory / "faults/five.start"
    held.write_text("held\n")
    five = logged("five", lab).replace('"start" interval="0" timeout="10s"', '"start" interval="0" timeout="60s"')
    lab["node1"].run(["cibadmin", "-C", "-o", "resources", "-X", five])
    lab.wait_for("the start is shown", lambda: "Starting node" in lab["node2"].run(["crm_mon", "-1"]).stdout)
    return held


def test_slow_start_is_shown_while_in_progress(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, fencing=False)

    def said(node: str, *words: str) -> str:
        return cluster.lab[node].run(list(words)).stdout

    held = start_five(cluster.lab)
    told = said("node1", "crm", "status")
    assert "In Progress:" in told
    assert "starting five (" in told
    assert "timeout 1 min)" in told
    assert 'pending="Starting"' in said("node2", "crm_mon", "--output-as=xml")

    held.unlink()
    said("node2", "crm_resource", "--wait")
    told = said("node1", "crm", "status")
    assert "In Progress" not in told
    assert "Starting" not in told
    assert 'op-status="-1"' not in said("node1", "cibadmin", "-Q")
    assert len(starts(read(cluster.lab.journal), "five")) == 1


def test_move_waits_for_a_pending_start(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, fencing=False)
    held = start_five(cluster.lab)
    moving = cluster.lab["node1"].spawn(["sh", "-c", "crm resource move five 2>&1"])
    with pytest.raises(subprocess.TimeoutExpired):  # on a slow machine it may not have looked yet, which is right, too
        moving.wait(2)
    held.unlink()
    told, _ = moving.communicate()
    assert moving.returncode == 0, told
    journal = cluster.lab.journal.read_text()
    assert all(f" {name} five start-end" in journal for name in cluster.names)
