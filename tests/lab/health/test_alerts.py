"""Alert agents run once for each event in a real cluster, on the correct node."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.conftest import ClusterMaker, TestCluster

pytestmark = pytest.mark.lab

AGENT = r"""#!/bin/sh
# Agents run concurrently, so each appends its line in a single write.
printf '%s\n' "$(env | grep ^CRM_alert_ | tr '\n' '\t')" >>"$CRM_alert_recipient"
"""
OF_PACEMAKER = Path("/usr/share/pacemaker/alerts/alert_file.sh.sample")
CONFIGURED = """\
configure
alert log /etc/tell select nodes fencing resources attributes { weather } to /var/tmp/told
alert theirs /etc/their-agent select nodes fencing to /var/tmp/theirs
commit
"""


def told(cluster: TestCluster, node: str) -> Iterator[dict[str, str]]:
    """The variables of each run on a node, in the order in which the cluster issued them."""
    file = cluster.lab[node].file("/var/tmp/told")
    lines = file.read_text().splitlines() if file.exists() else []
    runs = [dict(part.removeprefix("CRM_alert_").split("=", 1) for part in line.split("\t") if part) for line in lines]
    return iter(sorted(runs, key=lambda run: int(run["node_sequence"])))


def of(cluster: TestCluster, node: str, kind: str) -> list[dict[str, str]]:
    return [run for run in told(cluster, node) if run["kind"] == kind]


def test_each_event_triggers_one_alert_with_the_expected_variables(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    lab, node2 = cluster.lab, cluster.lab["node2"]
    for name in cluster.names:
        agents = {"/etc/tell": AGENT, "/etc/their-agent": OF_PACEMAKER.read_text() if OF_PACEMAKER.exists() else ":"}
        for path, text in agents.items():
            lab[name].run(["sh", "-c", f"cat >{path}; chmod 755 {path}"], stdin=text)
    node2.run(["crm"], stdin=CONFIGURED)

    node2.run(["attrd_updater", "-n", "weather", "-U", "fine"])
    node2.run(["attrd_updater", "-n", "another", "-U", "1"])
    lab.wait_for("the attribute is told", lambda: any(of(cluster, name, "attribute") for name in cluster.names))

    lab["node1"].run(["rm", "/run/Logged-two"])

    def failures() -> list[dict[str, str]]:
        return [run for run in of(cluster, "node1", "resource") if run["rc"] != run["target_rc"]]

    lab.wait_for("the failure is told", lambda: bool(failures()))
    lab.wait_for("the start is told", lambda: any(run["task"] == "start" for run in of(cluster, "node1", "resource")))
    (failure,) = failures()
    expected = {"rsc": "two", "task": "monitor", "interval": "1000", "rc": "7", "status": "0", "desc": "not running"}
    assert expected.items() <= failure.items(), json.dumps(failure)
    assert not any(run["rsc"] == "two" for run in of(cluster, "node2", "resource"))
    attributes = [run for name in cluster.names for run in of(cluster, name, "attribute")]
    assert [(run["node"], run["attribute_name"], run["attribute_value"]) for run in attributes] == [
        ("node2", "weather", "fine")
    ]

    lab.power_cut("node1")
    lab.wait_for("the fencing is told", lambda: bool(of(cluster, "node2", "fencing")))
    lab.wait_for("the node's loss is reported", lambda: bool(of(cluster, "node2", "node")))
    (fencing,) = of(cluster, "node2", "fencing")
    assert (fencing["node"], fencing["task"], fencing["rc"]) == ("node1", "reboot", "0")
    assert [(run["node"], run["desc"]) for run in of(cluster, "node2", "node")] == [("node1", "lost")]
    if OF_PACEMAKER.exists():
        theirs = node2.file("/var/tmp/theirs")
        lab.wait_for(
            "Pacemaker's agent has written both", lambda: theirs.exists() and theirs.read_text().count("\n") == 2
        )
        assert "Node 'node1' is now 'lost'" in theirs.read_text()
        assert "Fencing Operation reboot of node1 by node2" in theirs.read_text()
