"""Tests `crm --json`, `crm query` and the manual's scripting examples on a running cluster."""

import json
import shutil

import pytest

from tests import manual
from tests.json_output import checked
from tests.lab.conftest import ClusterMaker

WATCHED = (
    "docs/user/scripting.md",
    "docs/json_catalogue.py",
    "manage/state/status/conditions.py",
    "crmsh/levels/resources/query.py",
)
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=60, watches=WATCHED)]

CONFIGURATION = """
primitive web ocf:pacemaker:Dummy op monitor interval=10s
primitive idle ocf:pacemaker:Dummy meta target-role=Stopped
primitive db ocf:pacemaker:Stateful op monitor interval=10s op monitor interval=9s role=Promoted
clone dbs db meta promotable=true
location primary dbs role=Promoted 1000: node2
location web-home web 100: node1
alert quiet /bin/true
role blind read xpath:/cib deny xpath://lrm
acl_target nobody blind
property enable-acl=true
"""
REPORTS = (
    "status; cluster status; cluster check; cluster health; cluster engine; cluster timing; cluster fence-test; "
    "cluster run true node1; cluster diff /etc/hostname; cluster remote show; corosync status; "
    "corosync get totem.cluster_name; cib archives; cib divergences; configure checkpoints; console token; "
    "configure validate-all web; configure rsctest idle; ra test ocf:pacemaker:Dummy; alert test quiet; "
    "history resource web; history incidents; history availability; "
    "cluster backup /tmp/backup.tar.gz --dry-run; sbd configure show"
)


@pytest.mark.both_engines
@pytest.mark.timeout(300)
@pytest.mark.skipif(shutil.which("jq") is None, reason="jq is not installed")
def test_scripts_follow_a_failover(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node, primary = cluster.lab["node1"], cluster.lab["node2"]

    def query(line: str, *options: str) -> int:
        return node.run(["crm", *options, "query", *line.split()], check=False).returncode

    def paste(block: manual.Block, on=node) -> str:
        return on.run(["bash", "-eo", "pipefail", "-c", block.text]).stdout

    node.run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=CONFIGURATION)
    cluster.lab.wait_for("the primary", lambda: query("resource db promoted node2") == 0)
    node.run(["crm", "cluster", "wait_for_startup"])
    assert paste(manual.block("scripting.md", "These examples require")).split() == ["node1", "node2", "node1"]
    assert paste(manual.block("scripting.md", "a stop would interrupt")) == "web\n"
    script = manual.block("scripting.md", "handles each case")
    assert paste(script) == "This node is not the primary.\n"
    assert paste(script, primary) == "This node is the primary.\n"
    assert query("resource idle stopped") == 0
    assert query("node node1 online", "-o", "user=nobody") == 0
    assert query("resource web stopped", "-o", "user=nobody") == 4
    for line in REPORTS.split("; "):
        done = node.run(["crm", "--json", *line.split()], check=False)
        assert checked(line, done.stdout)["ok"] == (done.returncode == 0)

    # While fencing is impossible, the lost primary must not be reported as stopped.
    node.run(["crm", "-w", "resource", "stop", "power"])
    cluster.lab.power_cut("node2")
    cluster.lab.wait_for("the loss is detected", lambda: query("resource db promoted node2") != 0)
    assert (query("resource db stopped node2"), query("node node2 online")) == (4, 4)
    cluster.lab.wait_for("a DC", lambda: query("node node1 dc") == 0)
    assert query("resource db stopped node2") == 4
    node.run(["crm", "-F", "node", "clearstate", "node2"])
    cluster.lab.wait_for("the failover", lambda: query("resource db promoted node1") == 0)
    assert (query("resource db stopped node2"), query("node node2 online")) == (0, 3)
    assert checked("history incidents", node.run(["crm", "--json", "history", "incidents"]).stdout)["incidents"]

    node.stop()
    assert query("resource web stopped") == 4
    assert json.loads(node.run(["crm", "--json", "status"], check=False).stdout)["result"] == "failed"
