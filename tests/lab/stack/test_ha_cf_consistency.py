"""Differences in ha.cf between nodes are reported, and a removed node disappears from the other nodes' files."""

from __future__ import annotations

from functools import partial

import pytest

from lab.namespaces.lab import Lab, available
from lab.namespaces.node import INTERFACE, Node
from tests.lab.conftest import KEYS
from tests.lab.installation.test_first_cluster import crm, is_online

pytestmark = pytest.mark.lab

HA_CF = "/etc/ha.d/ha.cf"
NAMES = ["node1", "node2", "node3", "node4"]


def told(node: Node, line: str) -> str:
    done = node.run(["sh", "-c", line], check=False)
    return done.stdout + done.stderr


def start(lab: Lab) -> str:
    """A cluster with a line for each node's address; returns these lines."""
    names, first = " ".join(lab.nodes), lab["node1"]
    links = "".join(f"ucast {INTERFACE} {node.address}\n" for node in lab.nodes.values())
    lab.write_cluster_files(f"keepalive 1\ndeadtime 15\ninitdead 60\n{links}auto_failback on\nnode {names}\n", KEYS)
    lab.boot()
    lab.start()
    lab.wait_for("all are there", partial(is_online, first, names))
    crm(first, "configure property stonith-enabled=false")
    return links


@pytest.mark.long(
    seconds=60,
    watches=(
        "heartbeat/config/cluster_wide_settings.py",
        "heartbeat/config/ha_cf_editing.py",
        "manage/health/node_checks/node_consistency.py",
    ),
)
def test_differences_are_reported_and_removed_nodes_leave_no_ucast_line() -> None:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(NAMES) as lab:
        first, second, third, fourth = lab.nodes.values()
        links = start(lab)
        assert first.run(["heartbeat", "stop", "--node", "node2"], check=False).returncode == 2

        third.run(["sed", "-i", "s/^deadtime.*/deadtime 30/", HA_CF])
        sentence = "node3 has a different deadtime setting from node1, node2 and node4 (30s, not 15s)"
        for line in ("crm cluster health", "crm cluster check", "heartbeat check"):
            said = told(first, line)
            assert sentence in said
            assert "'heartbeat restart'" not in said
        assert "would not admit node3" in told(third, "heartbeat restart")
        third.run(["heartbeat", "restart", "-F"])
        refusal = "deadtime is 30000ms in ha.cf on node3, but the cluster uses 15000ms"
        lab.wait_for("node3 is refused", lambda: refusal in told(third, "heartbeat status"))
        assert refusal in told(first, "crm cluster health")
        third.run(["sed", "-i", "s/^deadtime.*/deadtime 15/", HA_CF])
        third.run(["heartbeat", "restart"])
        lab.wait_for("node3 is back", partial(is_online, first, " ".join(NAMES)))

        crm(third, "cluster leave -y")
        assert third.address not in first.file(HA_CF).read_text()
        lab.wait_for("node3 is gone", lambda: "node3" not in first.run(["crm_node", "-p"]).stdout)
        fourth.run(["heartbeat", "stop"])
        crm(first, "cluster remove -F node4")
        for node in (first, second):
            lines = [line for line in node.file(HA_CF).read_text().splitlines() if line.startswith("ucast")]
            assert lines == links.splitlines()[:2]
        assert all(line.startswith("OK ") for line in crm(first, "cluster check").splitlines())

        second.run(["sh", "-c", f"echo ucast {INTERFACE} {third.address} >>{HA_CF} && heartbeat reload"])
        left = f"ha.cf on node2 has a ucast line for {third.address}, which does not belong to any node"
        assert left in told(first, "crm cluster check")
        crm(first, "cluster remove -F node2")
        assert second.address not in first.file(HA_CF).read_text()
