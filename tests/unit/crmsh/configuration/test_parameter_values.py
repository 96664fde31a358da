"""A value that a built-in agent rejects is reported before anything stops, and its correction is predicted."""

from contextlib import suppress

import pytest

from cib.tree.xml import parse_xml
from crmsh.tools import crm_resource
from manage.configuration.checks.values_check import INVALID_VALUE, check_values
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.agents.metadata import built_in_agent
from manage.state.simulation.cluster_plan import ClusterPlan
from ocf import AGENTS
from ocf.agent import AgentError
from tests.property.crmsh.confined import confined
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.staged import backend_of, cluster_with, crm

BAD = "172.16.20.1100"
SITE = (
    "primitive vip ocf:pacekeeper:IPaddr2 ip=172.16.20.110",
    "primitive app ocf:pacekeeper:Dummy",
    "group site vip app",
)


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize(
    "script",
    [
        f"configure set vip.ip {BAD}",
        f"resource param vip set ip {BAD}",
        "resource param vip set cidr_netmask 33",
        "resource param vip delete ip",
        f"configure; primitive new ocf:pacekeeper:IPaddr2 ip={BAD}; modgroup site add new before app",
    ],
)
def test_value_that_would_take_a_service_down_is_rejected(script, dry_run):
    cluster = cluster_with(*SITE)
    before = backend_of(cluster).read()
    ran = crm(cluster, *script.split("; "), dry_run=dry_run)
    assert (ran.failed, ran.cib) == (True, before)
    assert "parameter " in ran.err
    assert not crm(cluster, *script.split("; "), force=True).failed


def test_apply_and_crm_resource_reject_it_too(tmp_path, monkeypatch, capsys):
    cluster = cluster_with(*SITE)
    (file := tmp_path / "site.crm").write_text(crm(cluster, "configure show").out.replace("20.110", "20.1100"))
    assert (ran := crm(cluster, f"configure apply {file}")).failed
    assert f"'{BAD}' is not" in ran.err
    monkeypatch.setattr(crm_resource, "open_backend", lambda *_, **__: backend_of(cluster))
    assert crm_resource.main(["-r", "vip", "-p", "ip", "-v", BAD]) == 78
    assert capsys.readouterr().out == ""
    assert BAD.encode() not in backend_of(cluster).read()


def test_script_may_use_a_placeholder_that_interrupts_nothing():
    cluster = cluster_with(*SITE)
    line = "configure primitive new ocf:pacekeeper:IPaddr2 ip=CHANGEME meta target-role=Stopped"
    asked = crm(
        cluster, line, interactive=True, ask=lambda question: "n" if "despite the warnings" in question else "y"
    )
    assert asked.failed
    ran = crm(cluster, line, "verify", "configure set vip.ip 172.16.20.111", "resource param new set ip 172.16.20.5")
    assert (ran.failed, ran.err.count("WARNING: primitive 'new': parameter ip")) == (False, 2), ran.err


@pytest.mark.parametrize(
    ("line", "right", "wrong"),
    [
        ("primitive new ocf:pacekeeper:Dummy op stop timeout={}", "60000ms", "60ms"),
        ("location l site rule 5: #uname eq {}", "N2", "n22"),
        ("location l site rule 5: {} eq n2", "#uname", "#unam"),
    ],
)
def test_likely_mistake_is_a_warning(line, right, wrong):
    cluster = cluster_with(*SITE)
    assert "WARNING" not in crm(cluster, f"configure {line.format(right)}", dry_run=True).err
    ran = crm(cluster, f"configure {line.format(wrong)}")
    assert (ran.failed, wrong in ran.err) == (False, True)


def found(*lines):
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    for line in lines:
        copy.enter(line)
    return [each.severity for each in check_values(copy) if each.code == INVALID_VALUE]


@pytest.mark.parametrize(
    ("parameters", "severities"),
    [
        ("ip=lrm://", []),
        ("ip=192.0.2.1 cidr_netmask=#default", []),
        ("nic=eth0", []),
        ("ip=''", ["error"]),
        ("ip=192.0.2.1 proto=unknown", ["warning"]),
        (f"params rule #uname eq alpha ip={BAD}", ["error"]),
        (f"params rule #uname eq alpha ip={BAD} params rule #uname eq beta ip=192.0.2.1", ["warning"]),
    ],
)
def test_only_a_certain_failure_is_an_error(parameters, severities, capsys):
    assert found(f"primitive new ocf:pacekeeper:IPaddr2 {parameters}") == severities
    assert capsys.readouterr().err == ""


def test_values_of_a_template_are_checked():
    assert found(f"rsc_template t ocf:pacekeeper:IPaddr2 ip={BAD}", "primitive new @t") == ["error"]


@pytest.mark.parametrize("agent", AGENTS)
@pytest.mark.parametrize("value", ["", "-1", "1", "a 'b", "(", "http://[", "9" * 5000], ids=lambda value: value[:9])
def test_every_parser_answers_odd_values_without_touching_the_machine(agent, value, tmp_path):
    declared = built_in_agent("ocf", "pacekeeper", agent)
    valid = {"ip": "192.0.2.1", "directory": "/mnt/a", "binfile": "/bin/a", "mac": "00:00:5e:00:01:33"}
    required = {each.name: valid.get(each.name, "a") for each in declared.parameters if each.required}
    for parameter in declared.parameters:
        with confined(str(tmp_path)), suppress(AgentError):
            assert isinstance(declared.check_values({**required, parameter.name: value}), list)


def test_correction_of_a_failed_start_is_predicted():
    root = parse_xml(TWO_NODES.encode())
    for element in root.xpath("//lrm_resource | //transient_attributes//nvpair | //rsc_order"):
        element.getparent().remove(element)
    failure = f'''<lrm_resource id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
      <lrm_rsc_op id="vip_last_failure_0" operation_key="vip_start_0" operation="start" call-id="5" rc-code="6"
        op-status="0" interval="0" transition-key="1:1:0:x" transition-magic="0:6;1:1:0:x" op-digest="{"0" * 32}"/>
      <lrm_rsc_op id="vip_last_0" operation_key="vip_stop_0" operation="stop" call-id="6" rc-code="0"
        op-status="0" interval="0" transition-key="1:2:0:x" transition-magic="0:0;1:2:0:x"/></lrm_resource>'''
    root.find(".//lrm_resources").append(parse_xml(failure.encode()))
    count = b'<nvpair id="count" name="fail-count-vip#start_0" value="INFINITY"/>'
    root.find(".//transient_attributes/instance_attributes").append(parse_xml(count))
    for steps in (ClusterPlan(root).next_steps, ClusterPlan(root).steps):
        assert {"start vip on alpha", "start web on alpha"} <= {step.text for step in steps}


@pytest.mark.parametrize(
    ("line", "reason", "is_rejected"),
    [
        ("param vip set ip 172.16.20.111", "must be unique", True),
        ("meta copies set clone-max O", "expected a whole number", True),
        ("meta copies set clone-max 1", "", False),
        ("param app set stat x", "did you mean 'state'", False),
        ("param idle set ip 172.16.20.111", "must be unique", False),
    ],
)
def test_a_single_value_gets_the_checks_of_a_commit(line, reason, is_rejected):
    cluster = cluster_with(
        *SITE,
        "primitive other ocf:pacekeeper:IPaddr2 ip=172.16.20.111",
        "primitive idle ocf:pacekeeper:IPaddr2 ip=172.16.20.112 meta target-role=Stopped",
        "primitive copy ocf:pacekeeper:Dummy",
        "clone copies copy",
    )
    before = backend_of(cluster).read()
    ran = crm(cluster, f"resource {line}")
    assert (ran.failed, ran.cib == before, reason in ran.err) == (is_rejected, is_rejected, True), ran.err
