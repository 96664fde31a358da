"""Tests for the output streams and exit codes that third-party callers of the tools rely on."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from importlib import import_module
from pathlib import Path

import pytest
from lxml import etree

from manage.installation.commands import TOOLS
from manage.resources.agents.metadata import as_device, describe, for_device, parse_metadata

DUMMY = '<primitive id="{}" class="ocf" provider="pacemaker" type="Dummy">{}</primitive>'
SECTIONS = {
    "tags": '<tag id="t"><obj_ref id="d"/></tag><tag id="u"><obj_ref id="d"/></tag>',
    "alerts": '<alert id="al" path="/bin/true"/>',
    "rsc_defaults": '<meta_attributes id="rd"/>',
    "op_defaults": '<meta_attributes id="od"/>',
    "fencing-topology": '<fencing-level id="fl" target="n1" index="1" devices="d"/>',
}
PARAMETER = '<instance_attributes id="i"><nvpair id="i-f" name="fake" value="x"/></instance_attributes>'
CIB = f"""<cib validate-with="pacemaker-3.9" crm_feature_set="3.16.1" admin_epoch="0" epoch="1" num_updates="0">
<configuration><crm_config><cluster_property_set id="o"><nvpair id="o-s" name="stonith-enabled" value="false"/>
</cluster_property_set></crm_config><nodes><node id="1" uname="n1"/></nodes><resources>{DUMMY.format("d", PARAMETER)}
<clone id="c"><group id="g">{DUMMY.format("a", "")}{DUMMY.format("b", "")}</group></clone>
<clone id="sc"><meta_attributes id="m"><nvpair id="m-p" name="promotable" value="true"/>
<nvpair id="m-t" name="target-role" value="Slave"/></meta_attributes>{DUMMY.format("s", "")}</clone></resources>
<constraints/>{"".join(f"<{name}>{inside}</{name}>" for name, inside in SECTIONS.items())}</configuration>
<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<transient_attributes id="1"><instance_attributes id="status-1">
<nvpair id="fa" name="fail-count-a#monitor_10000" value="2"/><nvpair id="fb" name="fail-count-b#start_0" value="3"/>
</instance_attributes></transient_attributes></node_state></status></cib>"""
PACEMAKERS_SCHEMA = Path("/usr/share/pacemaker/api/api-result.rng")
Call = Callable[[str], tuple[int, str, str]]


@pytest.fixture
def call(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Call:
    (tmp_path / "cib.xml").write_text(CIB)
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))

    def run(line: str) -> tuple[int, str, str]:
        tool, *arguments = shlex.split(line)
        module, _, function = TOOLS[tool].partition(":")
        if tool == "crm_simulate":
            module, function = "crmsh.tools.crm_simulate", "main"
        return (getattr(import_module(module), function)(arguments), *capsys.readouterr())

    return run


def test_not_running_message_is_not_on_standard_output(call: Call) -> None:
    assert call("crm_resource -W -r d") == (0, "", "resource d is NOT running\n")
    assert call("crm_resource -W -r d -Q") == (0, "", "")


def test_quiet_suppresses_confirmations_but_not_query_results(call: Call) -> None:
    for options in ("-B -N n1 -u PT1H", "--clear", "-m -d y", "-m -p x -v 1"):
        assert call(f"crm_resource -r d --quiet {options}") == (0, "", "")
    assert call("crm_resource -r d -Q -m -g x") == (0, "1\n", "")


@pytest.mark.parametrize(
    "line",
    ["crm_mon -bD1", "crm_verify -L", "crm_simulate -L", "crm_attribute -n stonith-enabled", "crm_standby -N n1 -G",
     "crm_failcount -N n1 -r a -G", "crm_master -N n1 -r s -G -d 0"],
)  # fmt: skip
def test_extra_argument_is_ignored(call: Call, line: str) -> None:
    code, out, err = call(f"{line} 2")
    assert (code, out) == (0, call(line)[1])
    assert "belong to no option: 2" in err


def test_a_property_is_deleted_as_hawk_does_it_and_only_once(call: Call) -> None:
    line = "crm_attribute --attr-name stonith-enabled --delete-attr stonith-enabled"
    assert call(line) == (0, "Deleted crm_config option: id=o-s name=stonith-enabled\n", "")
    assert call(line) == (0, "", "")


def test_extra_argument_that_names_a_node_is_rejected(call: Call) -> None:
    assert call("crm_standby -v on n1") == (
        64,
        "",
        "crm_standby: unexpected argument 'n1'; to select that node, use --node n1\n",
    )
    assert call("crm_node --force -R n1 n2")[0] == 64


def test_an_optional_value_of_crm_mon_may_be_the_next_word(call: Call) -> None:
    call("crm_resource -r d -B -N n1")
    assert "cli-ban-d" in call("crm_mon -L -1")[1]
    assert "cli-ban-d" not in call("crm_mon -1 -L other")[1]


def test_a_clone_that_may_not_be_promoted_is_disabled(call: Call) -> None:
    assert "(promotable, disabled)" in call("crm_mon -1r")[1]
    answer = etree.fromstring(call("crm_mon --output-as=xml")[1])
    assert answer.xpath("//clone[@disabled='true']/@id") == ["sc"]


def test_fail_counts_can_be_queried_by_parent_resource(call: Call) -> None:
    assert [call(f"crm_failcount -N N1 -qG -r {name}")[1] for name in "cgad"] == ["5\n", "5\n", "2\n", "0\n"]
    assert call("crm_failcount -N n1 -D -r c -n start") == (0, "Cleaned up a on n1\nCleaned up b on n1\n", "")
    assert call("crm_failcount -N n1 -qG -r c")[1] == "2\n"
    assert call("crm_failcount -N n1 -qD -r c") == (0, "", "")
    assert call("crm_failcount -N n1 -qG -r c")[1] == "0\n"


@pytest.mark.parametrize(
    "line", ["crm_failcount -G -r a -N n9", "crm_failcount -D -r no -N n1", "crm_resource -C -N n9"]
)
def test_unknown_name_is_reported(call: Call, line: str) -> None:
    assert call(line)[:2] == (105, "")


@pytest.mark.parametrize("name", SECTIONS)
def test_a_section_is_deleted_by_its_bare_element(call: Call, name: str) -> None:
    for _ in range(2):
        assert call(f"cibadmin -D -X <{name}/>") == (0, "", "")
        assert call(f"cibadmin -Q -o {name}")[0] == 105


def test_section_is_kept_if_required_or_if_children_are_specified(call: Call) -> None:
    assert call("cibadmin -D -X <constraints/>")[0] == 78
    assert call("""cibadmin -D -X '<tags><tag id="t"/></tags>'""")[0] == call("cibadmin -D -o tags -X <tags/>")[0] == 0
    assert etree.fromstring(call("cibadmin -Q -o tags")[1]).xpath("tag/@id") == ["u"]
    call("cibadmin -D -X <tags/>")
    assert call("""cibadmin -D -X '<tag id="u"/>'""") == (0, "", "")


@pytest.mark.parametrize("option", ["-i", "-F"])
def test_simulation_skips_an_invalid_injected_result(call: Call, option: str) -> None:
    code, out, err = call(f"crm_simulate -LS {option} d_monitor_0@n1=success")
    assert (code, out) == (0, call("crm_simulate -LS")[1])
    assert err.startswith("Invalid operation spec: d_monitor_0@n1=success")


def test_cibsecret_deletes_a_non_secret_parameter(call: Call) -> None:
    assert call("cibsecret delete d fake") == call("cibsecret delete d fake") == (0, "", "")
    assert call("crm_resource -r d -g fake")[0] == 105


XML_ANSWERS = {
    "crm_resource -q -r d": "resource_config[resource/@id='d'][contains(xml, 'i-f')]",
    "crm_resource -w -r c": "resource_config/clone/group/resource",
    "crm_resource -o": "status[not(preceding-sibling::*)]",
    "crm_resource -l": "list[@count='4']/item[.='a:0']",
    "crm_resource -r d -g fake": "list/item[@name='fake'][.='x']",
    "crm_resource -r d -g class --element": "list/item[.='ocf']",
    "crm_resource -Y": "reason/resources/resource[@running='false']/check[@id='sc'][@promotable='false']",
    "crm_resource --list-standards": "list/item[.='ocf']",
    "crm_resource --list-ocf-providers": "providers[@standard='ocf']/provider[.='heartbeat']",
    "crm_resource --list-agents ocf:heartbeat": "agents[@provider='heartbeat']/agent[.='Dummy']",
    "crm_resource --list-ocf-alternatives Dummy": "providers[@for='Dummy']/provider[.='heartbeat']",
    "crm_resource --show-metadata ocf:heartbeat:Dummy": "metadata[contains(., '<resource-agent')]",
    "crm_resource --version": "version[@program='Pacemaker'][@version='3.0.2']",
    "crm_resource --list-options primitive": "resource-agent[@name='primitive-meta']//parameter[@name='target-role']",
    "crm_resource --list-options fencing": "resource-agent[@name='fence-attributes']//parameter[@name='pcmk_host_map']",
}


@pytest.mark.parametrize(("line", "path"), XML_ANSWERS.items())
def test_xml_output_has_the_elements_that_clients_expect(call: Call, line: str, path: str) -> None:
    code, out, err = call(f"{line} --output-as xml")
    answer = etree.fromstring(out)
    assert (code, err) == (0, "")
    assert answer.xpath(path), out
    # Debian 12's schema is older than lists of options, and than some attributes of resources.
    if PACEMAKERS_SCHEMA.exists() and "--list-options" not in line:
        etree.strip_attributes(answer, "removed", "maintenance")
        etree.RelaxNG(etree.parse(PACEMAKERS_SCHEMA)).assertValid(answer)


def test_device_does_not_require_parameters_that_the_cluster_supplies() -> None:
    parameters = "".join(f'<parameter name="{name}" required="1"/>' for name in ("action", "ip", "plug", "port"))
    text = f'<resource-agent name="f"><parameters>{parameters}</parameters><actions/></resource-agent>'.encode()
    told = etree.fromstring(as_device(text))
    assert (told.xpath("//*[@required='1']/@name"), told.xpath("//action/@name")) == (["ip"], ["start", "stop"])
    page = describe(for_device(parse_metadata(text)))
    assert ("ip*" in page, "action*" in page, "plug*" in page) == (True, False, False)


@pytest.mark.parametrize(
    "line", ["crm_mon -1 --exclude nonsense", "crm_resource -W -r \x1b\udcff", "pacemakerd", "cibsecret get d fake"]
)
def test_error_is_well_formed_xml(call: Call, line: str) -> None:
    code, out, _ = call(f"{line} --output-as=xml")
    assert code != 0
    assert etree.fromstring(out).xpath("status[errors/error]/@code") == [str(code)]


def test_features_are_available_as_xml(call: Call) -> None:
    result = etree.fromstring(call("pacemakerd -F --output-as=xml")[1])
    assert "cibsecrets" in result.xpath("pacemakerd[@feature_set]/features/feature/text()")


def test_failure_without_a_time_has_all_details_that_the_schema_groups(call: Call, tmp_path: Path) -> None:
    history = (
        '<lrm id="1"><lrm_resources><lrm_resource id="d" class="ocf" provider="pacemaker" type="Dummy">'
        '<lrm_rsc_op id="d_last_0" operation="start" interval="0" call-id="1" rc-code="1" op-status="0" '
        'transition-key="1:1:0:x"/></lrm_resource></lrm_resources></lrm></node_state>'
    )
    (tmp_path / "cib.xml").write_text(CIB.replace("</node_state>", history))
    assert etree.fromstring(call("crm_mon --output-as=xml")[1]).xpath("//failure[@task]/@last-rc-change") == [""]


def test_transient_utilization_is_set_on_the_agents_node(call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OCF_RESKEY_CRM_meta_on_node", "n1")
    assert call("crm_attribute -z -l reboot -n cpu -v 4")[0] == 0
    assert "n1 capacity: cpu=4" in call("crm_simulate -LU")[1]
    assert call("crm_attribute -l reboot -n cpu -G")[0] == 105
    assert call("crm_attribute -z -l reboot -n cpu -D")[0] == 0
    assert call("crm_attribute -z -l reboot -n cpu -G")[0] == 105
