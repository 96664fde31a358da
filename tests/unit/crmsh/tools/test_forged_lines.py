"""Text in the CIB cannot add a line to a view, or control the terminal. JSON and XML keep its true value."""

import io
import json
import re

import pytest
from lxml import etree

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.tools import crm_mon, crm_resource, crm_simulate, crm_ticket, crm_verify
from ipc.log.record import Note, render
from manage.cib_backend import FileBackend
from tests.unit.crmsh.shell import run

TEXT = "x\nFORGED\x9b2J\u2028\ry"
X = "".join(f"&#{ord(each)};" for each in TEXT)
CIB = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1"
 update-user="{X}" update-client="{X}" update-origin="{X}">
<configuration>
<crm_config>
<cluster_property_set id="o">
<nvpair id="o1" name="stonith-enabled" value="false"/>
<nvpair id="o2" name="cluster-name" value="{X}"/>
<nvpair id="o3" name="no-quorum-policy" value="{X}"/>
</cluster_property_set>
</crm_config>
<nodes>
<node id="1" uname="n1" description="{X}">
<instance_attributes id="n">
<nvpair id="n1a" name="site" value="{X}"/>
<nvpair id="n1b" name="{X}" value="1"/>
</instance_attributes>
<utilization id="u">
<nvpair id="u1" name="{X}" value="1"/>
</utilization>
</node>
<node id="2" uname="n2"/>
</nodes>
<resources>
<primitive id="a" class="ocf" provider="heartbeat" type="Dummy" description="{X}">
<instance_attributes id="ai">
<nvpair id="ai1" name="state" value="{X}"/>
<nvpair id="ai2" name="{X}" value="1"/>
</instance_attributes>
<meta_attributes id="am">
<nvpair id="am1" name="target-role" value="{X}"/>
</meta_attributes>
</primitive>
<primitive id="b" class="ocf" provider="heartbeat" type="Dummy" description="only&#155;csi"/>
<primitive id="c" class="ocf" provider="heartbeat" type="Dummy">
</primitive>
<primitive id="f" class="stonith" type="fence_ipmilan">
<instance_attributes id="fi">
<nvpair id="fi1" name="pcmk_host_list" value="n1 {X}"/>
</instance_attributes>
</primitive>
</resources>
<constraints>
<rsc_location id="l" rsc="b">
<rule id="lr" score="-INFINITY">
<expression id="le" attribute="site" operation="ne" value="z{X}"/>
</rule>
</rsc_location>
<rsc_ticket id="t" rsc="c" ticket="{X}"/>
</constraints>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<transient_attributes id="1">
<instance_attributes id="s1">
<nvpair id="s1a" name="note" value="{X}"/>
<nvpair id="s1f" name="fail-count-a#start_0" value="INFINITY"/>
</instance_attributes>
</transient_attributes>
<lrm id="1">
<lrm_resources>
<lrm_resource id="a" class="ocf" provider="heartbeat" type="Dummy">
<lrm_rsc_op id="a_last_failure_0" operation_key="a_start_0" operation="start" call-id="2" rc-code="1" op-status="0"
 interval="0" transition-key="1:1:0:x" transition-magic="0:1;1:1:0:x" on_node="n1" exit-reason="{X}"
 last-rc-change="1799500000"/>
</lrm_resource>
</lrm_resources>
</lrm>
</node_state>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
<tickets>
<ticket_state id="{X}" granted="false" owner="{X}"/>
</tickets>
</status>
</cib>"""


@pytest.fixture
def cib(tmp_path, monkeypatch):
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    monkeypatch.setenv("CIB_file", str(path))
    return path


def check(output):
    assert "FORGED" in output
    assert re.findall("(?m)^(?:FORGED|.*[\r\x9b\u2028]).*|>FORGED", output) == []


@pytest.mark.parametrize(
    "line",
    [
        "cluster health",
        "configure show",
        "configure show xml",
        "configure verify",
        "explain a",
        "explain c",
        "node show",
        "node status",
        "resource constraints b",
        "resource failures",
        "status full",
    ],
)
def test_shell_commands(cib, line):
    ran = run(cib, line)
    check(ran.out + ran.err)


@pytest.mark.parametrize(
    ("tool", "arguments"),
    [
        (crm_mon, "-1 --include=all -R"),
        (crm_mon, "-1 -A --output-as=html"),
        (crm_resource, "--why"),
        (crm_simulate, "-L -s -U -A -c"),
        (crm_ticket, "-L"),
        (crm_verify, "-L -V"),
    ],
)
def test_tools(cib, capsys, tool, arguments):
    tool.main(arguments.split())
    check("".join(capsys.readouterr()))


def test_json_and_xml_have_the_true_value(cib, capsys):
    crm_mon.main(["-1", "-A", "--output-as=json"])
    assert json.loads(capsys.readouterr().out)["nodes"][0]["attributes"]["note"] == TEXT
    crm_mon.main(["-1", "--output-as=xml"])
    assert etree.fromstring(capsys.readouterr().out.encode()).find(".//attribute[@name='note']").get("value") == TEXT
    assert etree.fromstring(run(cib, "configure show xml").out.encode()).find(".//node").get("description") == TEXT


def test_an_escaped_description_is_loaded_unchanged(cib, tmp_path):
    (tmp_path / "b.crm").write_text(run(cib, "configure show b").out.replace('id="b"', 'id="copy"'))
    loaded = run(cib, f"configure load update {tmp_path}/b.crm", force=True).cib
    assert etree.fromstring(loaded.encode()).find(".//primitive[@id='copy']").get("description") == "only\x9bcsi"


@pytest.mark.parametrize(("is_terminal", "expected"), [(True, "a\\x9b2J\n"), (False, "a\x9b2J\n")])
def test_only_a_script_gets_a_raw_value(cib, is_terminal, expected):
    out = io.StringIO()
    out.isatty = lambda: is_terminal
    ShellSession(FileBackend(str(cib)), out_stream=out).out("a\x9b2J")
    assert out.getvalue() == expected


def test_a_log_message_cannot_begin_another_entry():
    check(render(Note("notice", "attribute.set", TEXT)))
