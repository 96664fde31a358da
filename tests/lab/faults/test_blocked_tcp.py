"""A firewall that blocks the cluster's TCP port stops and fences nothing, and the diagnostics name the port."""

import base64
import os

import pytest

from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import RESOURCES

pytestmark = pytest.mark.lab

WATCHES = ("heartbeat/session/", "heartbeat/network/")


def block(node, match):
    rules = f"table inet fw {{ chain in {{ type filter hook input priority 0; {match} drop; }}; }}\n"
    node.run(["nft", "-f", "-"], stdin=rules)


def output(node, line):
    done = node.run(line.split(), check=False)
    return " ".join((done.stdout + done.stderr).split())


def assert_started_once(cluster):
    assert [len(starts(read(cluster.lab.journal), name)) for name in RESOURCES] == [1] * len(RESOURCES)
    assert cluster.lab.fencings == []


@pytest.mark.long(seconds=25, watches=WATCHES)
def test_a_cluster_forms_without_tcp_and_names_the_port(make_cluster):
    cluster = make_cluster(2, fencing=False, start=False)
    lab = cluster.lab
    node = lab["node2"]
    block(node, "tcp dport 694")
    lab.start()
    cluster.wait_running(on="node1")

    lab.wait_for("the notice appears", lambda: "Open TCP port 694" in output(node, "crm_mon -1 --include=advice"))
    assert output(node, "crm cluster health").count("Open TCP port 694") == 1
    assert "Open TCP port 694" in output(node, "crm cluster check")

    node.run(["nft", "delete", "table", "inet", "fw"])
    lab.wait_for("the notice disappears", lambda: "TCP" not in output(node, "crm_mon -1 --include=advice"))
    assert_started_once(cluster)


@pytest.mark.both_engines(seconds=20)
def test_check_finds_a_closed_port_and_a_large_change_passes_it(make_cluster):
    cluster = make_cluster(3)
    lab = cluster.lab
    lab.wait_for("all nodes are connected", lambda: "TCP" not in output(lab["node1"], "crm cluster check"))
    block(lab["node3"], "tcp dport 694 tcp flags == syn")
    assert "node1 cannot open a new connection to TCP port 694 of node3" in output(lab["node1"], "crm cluster check")

    block(lab["node3"], "tcp dport 694")
    values = [base64.b64encode(os.urandom(7500)).decode() for _ in range(100)]
    pairs = "".join(f'<nvpair id="v{at}" name="v{at}" value="{value}"/>' for at, value in enumerate(values))
    large = f'<cluster_property_set id="large">{pairs}</cluster_property_set>'
    lab["node3"].run(["cibadmin", "--create", "--scope", "crm_config", "--xml-pipe"], stdin=large)
    lab.wait_for("node3 has the change", lambda: values[-1] in output(lab["node3"], "cibadmin -Q"))
    assert_started_once(cluster)
