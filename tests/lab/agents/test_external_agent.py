"""Pacemaker's ClusterMon agent reports events through `crm_mon --external-agent`, and the tools answer in XML."""

from pathlib import Path

import pytest
from lxml import etree

from tests.lab.operation.test_private_attributes import pair

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]
NOTIFY = """#!/bin/sh
echo $CRM_notify_recipient $CRM_notify_node $CRM_notify_rsc $CRM_notify_task $CRM_notify_rc >>/run/events
"""
CONFIGURATION = """
op_defaults timeout=120s
primitive mon ocf:pacemaker:ClusterMon htmlfile=/run/mon.html pidfile=/run/mon.pid \
    extra_options="-E /run/notify -e ops --watch-fencing" op monitor interval=5s
location here mon inf: node1
primitive a ocf:pacekeeper:Dummy state=/run/a op monitor interval=1s meta target-role=Stopped
location there a -inf: node1
primitive power stonith:fence_lab socket={}/power pcmk_host_list=node2
"""


@pytest.mark.long(seconds=30, watches=("crmsh/tools/crm_mon_agent.py", "crmsh/tools/crm_mon_daemon.py"))
@pytest.mark.skipif(
    not Path("/usr/lib/ocf/resource.d/pacemaker/ClusterMon").exists(), reason="pacemaker-resource-agents is missing"
)
def test_each_result_and_fencing_is_reported_once(tmp_path):
    with pair(tmp_path / "agent") as nodes:
        lab, node1 = nodes.lab, nodes.lab["node1"]

        def events():
            return nodes.do("node1", "grep -E ' a |fence' /run/events | grep -v ' 193$' || true").splitlines()

        def wait_for_events(count):
            lab.wait_for(f"{count} events are reported", lambda: len(events()) >= count)

        node1.start()
        nodes.start("node2", seen_by="node1")
        node1.run(["sh", "-c", "cat >/run/notify; chmod +x /run/notify"], stdin=NOTIFY)
        node1.run(["crm", "-w", "configure", "load", "update", "-"], stdin=CONFIGURATION.format(lab.directory))
        nodes.do("node1", "crm -w resource start a")
        wait_for_events(2)
        node1.kill_daemon("crmd")
        lab.wait_for("node1 has joined again", lambda: not nodes.code("node1", "crm_resource --wait"))
        probe = "crm_resource --restart -r power; grep 'power stop' /run/events"
        lab.wait_for("crm_mon has reconnected", lambda: not nodes.code("node1", probe))
        nodes.do("node2", "rm /run/a")
        wait_for_events(6)
        nodes.do("node1", "stonith_admin --fence node2")
        wait_for_events(7)
        results = ("start 0", "monitor 0", "monitor 7", "stop 0", "start 0", "monitor 0")
        assert events() == [*(f"ops node2 a {each}" for each in results), "ops node2 st_notify_fence 0"]
        assert nodes.do("node1", "grep -q node2 /run/mon.html; crm_failcount -r mon -Gq") == "0"


@pytest.mark.long(seconds=15, watches=("crmsh/tools/crm_node.py", "crmsh/shell/cibsecret.py"))
def test_xml_has_node_ids_and_repeats_no_secret(tmp_path):
    with pair(tmp_path / "agent") as nodes:
        nodes.do("node1", "sed -i 's/ node2$//' /etc/ha.d/ha.cf")
        nodes.do("node1", "CIB_file=/var/lib/pacekeeper/cib/cib.xml cibadmin -D -A '//node[@id=2]'")
        nodes.start("node1", seen_by="node1")
        nodes.do("node1", "crm configure primitive a ocf:pacekeeper:Dummy")
        for line, xpath, expected in (
            ("crm_node -n", "node-info/@nodeid", ["1"]),
            ("crm_node -p", "nodes/node/@id", ["1"]),
            ("cibsecret set a fake 'p&w'", "@request", ["cibsecret set a fake ****** --output-as=xml"]),
            ("cibsecret get a fake", "command/output/text()", ["p&w"]),
        ):
            assert etree.fromstring(nodes.do("node1", f"{line} --output-as=xml")).xpath(xpath) == expected
