"""`crm cluster health` reports each problem with its cause and remedy."""

from __future__ import annotations

import time

import pytest
from msgspec.structs import replace

from ipc.status_notices import OTHER, state_topic
from manage.health.findings.health import findings
from manage.health.findings.health_finding import REMEMBERED_S, WELL, WRONG, Finding
from manage.state.command_outcomes.predicted_actions import inactive_reasons_of
from manage.state.status.controller_status import ControllerStatus
from manage.state.status.model import FencingView
from manage.state.status.reader import read_status
from manage.state.status.stopped_resources import names_to_explain
from stonith.messages import FencingState
from tests.unit.crmsh.samples import TWO_NODES

STATE = """<cib><configuration><crm_config/><nodes><node id="1" uname="alpha"/></nodes><resources>
<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/><primitive id="f" class="stonith" type="fence_x"/>
</resources><constraints/></configuration><status><node_state id="1" uname="alpha" in_ccm="{up}" crmd="{crmd}"
 join="{join}" expected="member"><lrm id="1"><lrm_resources><lrm_resource id="db" class="ocf" provider="heartbeat"
 type="Dummy"><lrm_rsc_op id="db_last_0" operation="stop" interval="0" call-id="2" rc-code="1" op-status="0"
 transition-key="1:1:0:u" transition-magic="0:1;1:1:0:u"/></lrm_resource></lrm_resources></lrm></node_state></status>
</cib>"""


def command(finding: Finding) -> str | None:
    return f"'{finding.remedy.command}'" if finding.remedy else None


def wrong(up: str, crmd: str, join: str) -> list[str]:
    status = read_status(STATE.format(up=up, crmd=crmd, join=join).encode())
    return [f"{each.text}: {command(each)}" for each in findings(status, [], []) if each.level == WRONG]


def test_reachable_node_awaiting_fencing_is_not_reported_as_lost() -> None:
    told = wrong("true", "online", "member")
    assert "node alpha has to be fenced: db failed to stop on it: 'crm node fence alpha'" in told


def test_silent_node_is_lost() -> None:
    assert "node alpha is lost and not fenced yet: 'crm node clearstate alpha'" in wrong("false", "offline", "down")


def test_without_fencing_a_node_that_goes_silent_during_shutdown_is_lost() -> None:
    unfenced = (
        '<cluster_property_set id="o"><nvpair id="s" name="stonith-enabled" value="false"/></cluster_property_set>'
    )
    leaving = '<transient_attributes id="1"><instance_attributes id="t"><nvpair id="d" name="shutdown" value="9"/>'
    document = (
        STATE.format(up="false", crmd="offline", join="down")
        .replace("<crm_config/>", f"<crm_config>{unfenced}</crm_config>")
        .replace("<lrm id", f"{leaving}</instance_attributes></transient_attributes><lrm id")
    )
    assert any("node alpha is lost: it stopped sending heartbeats" in line for line in told(document))
    assert [
        line for line in told(document.replace('expected="member"', 'expected="down"')) if "node alpha is lost" in line
    ] == []


def told(document: str, *fencings: FencingView, without: str = WELL) -> list[str]:
    """All that health says of a document that is not well, and of what the cluster has fenced."""
    data = document.encode()
    status = read_status(data)
    status.fencing = list(fencings)
    found = findings(status, [], [], why=inactive_reasons_of(data, names_to_explain(status)))
    return [f"{each.level}: {each.text}: {command(each)}" for each in found if each.level != without]


FAILED_START = """<lrm_resource id="db" class="ocf" provider="heartbeat" type="Dummy">
<lrm_rsc_op id="db_last_0" operation_key="db_stop_0" operation="stop" call-id="11" rc-code="0" op-status="0"
 interval="0" transition-key="3:1:0:x" transition-magic="0:0;3:1:0:x" last-rc-change="1767600101"/>
<lrm_rsc_op id="db_last_failure_0" operation_key="db_start_0" operation="start" call-id="10" rc-code="1" op-status="0"
 interval="0" transition-key="2:1:0:x" transition-magic="0:1;2:1:0:x" last-rc-change="1767600100"
 exit-reason="port 5432 is taken"/></lrm_resource>"""
DB_FAILED = (
    TWO_NODES.replace("<lrm_resources>", f"<lrm_resources>{FAILED_START}", 1)
    .replace('<instance_attributes id="status-alpha">', '<instance_attributes id="status-alpha">'
             '<nvpair id="fc" name="fail-count-db#start_0" value="INFINITY"/>', 1)
)  # fmt: skip
NOTHING_RUNS = DB_FAILED.replace('operation="start" call-id="5"', 'operation="stop" call-id="5"').replace(
    'operation="start" call-id="7"', 'operation="stop" call-id="7"'
)


def test_one_finding_has_the_agent_error_and_the_blocked_resources() -> None:
    (line,) = [each for each in told(NOTHING_RUNS) if " is not running" in each]
    assert line.startswith("wrong: db is not running, and web waits for it: ")
    assert "its start failed on alpha: port 5432 is taken" in line


def test_quorum_loss_is_reported_once_with_the_stopped_resources() -> None:
    lines = told(NOTHING_RUNS.replace('have-quorum="1"', 'have-quorum="0"').replace("INFINITY", "0"))
    assert [line for line in lines if "web" in line or "db" in line or "quorum" in line] == [
        "wrong: there is no quorum (no-quorum-policy stop), so web and db cannot run: 'heartbeat status'"
    ]


def test_failing_checks_are_not_reported_as_passed() -> None:
    well = told(NOTHING_RUNS, without="")
    assert not [
        line for line in well if "all enabled resources are running" in line or "no operations have failed" in line
    ]


def fenced(when: int, why: str = "stop of db failed there: it hangs") -> FencingView:
    return FencingView("alpha", "reboot", FencingState.SUCCESS, "beta", "beta", "crmd", "ipmi", "", when, why=why)


def test_fencing_reason_is_shown_for_a_day_after_the_node_returns() -> None:
    now = read_status(TWO_NODES.encode()).summary.updated

    def about(record: FencingView) -> list[str]:
        return [line for line in told(TWO_NODES, record) if "fenced" in line and "alpha" in line]

    (line,) = about(fenced(now - 180))
    assert line.startswith("risk: node alpha was fenced 3 min ")
    assert line.endswith("ago: stop of db failed there: it hangs: 'stonith_admin --cleanup -H alpha'")
    assert about(fenced(now - REMEMBERED_S - 60)) == []
    assert about(fenced(now, why="")) == [], "somebody wanted it so"


def test_fence_device_on_a_lost_node_is_not_multiply_active() -> None:
    lost = TWO_NODES.replace('in_ccm="true" crmd="online" join="member"', 'in_ccm="false" crmd="offline" join="down"')
    assert not [
        line for line in told(lost.replace('"false"/>', '"true"/>', 1)) if "must be active on only one node" in line
    ]


def test_finding_has_structured_resource_and_node_fields() -> None:
    found = findings(read_status(STATE.format(up="true", crmd="online", join="member").encode()), [], [])
    assert {(each.resources, each.node) for each in found if each.level == WRONG} >= {(("f",), ""), ((), "alpha")}


def test_pending_action_is_reported_with_the_starts_that_it_blocks() -> None:
    data = TWO_NODES.encode()
    status = read_status(data)
    status.activity = ["alpha: stopping vip (20 s, at most 1 min)"]
    found = findings(status, [], [], why=inactive_reasons_of(data, names_to_explain(status)))
    (line,) = [each.text for each in found if each.text.startswith("db ")]
    assert (
        line == "db is not running: it is scheduled to start on alpha; "
        "in progress: alpha: stopping vip (20 s, at most 1 min)"
    )


def test_nodes_are_not_reported_as_lost_before_a_dc_is_elected() -> None:
    status = read_status(STATE.format(up="false", crmd="offline", join="down").encode())
    ControllerStatus(["Waiting for the controller of alpha."], [], topics=(OTHER,)).merge_into(status)
    sentences = [each.text for each in findings(status, [], [])]
    assert sentences[0] == "there is no DC: the cluster cannot manage resources, and their state is unknown"
    assert "Waiting for the controller of alpha." in sentences
    assert not [text for text in sentences if "lost" in text or "is not running" in text]


def test_failed_stop_is_one_finding_even_for_a_disabled_resource() -> None:
    stop = (
        '<lrm_rsc_op id="vip_last_failure_0" operation_key="vip_stop_0" operation="stop" call-id="9" rc-code="1" '
        'op-status="0" interval="0" transition-key="5:1:0:x" transition-magic="0:1;5:1:0:x" '
        'last-rc-change="1767600200" exit-reason="it hangs"/>'
    )
    start = TWO_NODES.index('<lrm_rsc_op id="vip_last_failure_0"')
    document = TWO_NODES[:start] + stop + TWO_NODES[TWO_NODES.index("/>", start) + 2 :]
    for text in (document, document.replace('<group id="site">', '<group id="site">' + STOPPED)):
        lines = [line for line in told(text) if "vip" in line or "web" in line]
        assert lines == ["wrong: vip is blocked: its stop failed on alpha: it hangs: 'crm resource cleanup vip'"]


STOPPED = '<meta_attributes id="site-m"><nvpair id="site-r" name="target-role" value="Stopped"/></meta_attributes>'


def test_frequent_failures_are_critical() -> None:
    now = int(time.time())
    often = TWO_NODES.replace(
        'name="fail-count-vip#monitor_10000" value="1"', 'name="fail-count-vip#monitor_10000" value="7"'
    )
    last = '<nvpair id="last" name="last-failure-vip#monitor_10000" value="{}"/><nvpair id="status-alpha-pingd"'
    for failed, line in (
        (now, "wrong: vip keeps failing, 7 times on alpha (monitor: the address is gone)"),
        (now - 3600, "risk: vip has failed 7 times on alpha (monitor: the address is gone)"),
    ):
        document = often.replace('<nvpair id="status-alpha-pingd"', last.format(failed))
        assert f"{line}: 'crm resource failures vip'" in told(document)


def test_unmonitored_resources_are_not_reported_as_healthy() -> None:
    off = '<nvpair id="mm" name="maintenance-mode" value="true"/><nvpair id="o2"'
    lines = told(TWO_NODES.replace('<nvpair id="o2"', off), without="")
    assert not [line for line in lines if "no operations have failed" in line or "all enabled resources" in line]


def test_a_resource_in_maintenance_is_not_called_unmanaged() -> None:
    web = '<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"'
    meta = '<meta_attributes id="web-m"><nvpair id="web-mm" name="maintenance" value="true"/></meta_attributes>'
    lines = told(TWO_NODES.replace(f"{web}/>", f"{web}>{meta}</primitive>"))
    assert "risk: web is in maintenance: it is not monitored or recovered: 'crm maintenance off web'" in lines


def test_unmanaged_group_is_one_finding() -> None:
    for name, value, line in (
        ("maintenance", "true", "site is in maintenance: it is not monitored or recovered: 'crm maintenance off site'"),
        (
            "is-managed",
            "false",
            "site is unmanaged: the cluster will not recover from a failure: 'crm resource manage site'",
        ),
    ):
        meta = f'<meta_attributes id="site-m"><nvpair id="site-mm" name="{name}" value="{value}"/></meta_attributes>'
        lines = told(TWO_NODES.replace('<group id="site">', f'<group id="site">{meta}'))
        assert [each for each in lines if "not monitored" in each or "unmanaged" in each] == [f"risk: {line}"]


def test_a_fenced_node_is_not_also_reported_as_awaiting_fencing() -> None:
    status = read_status(TWO_NODES.encode())
    done = next(each for each in FencingState if each.succeeded)
    record = FencingView("beta", "reboot", done, "alpha", "alpha", "crmd", "power", "", int(time.time()))
    ControllerStatus(["node beta must be fenced: it is lost"], [record], topics=(state_topic("beta"),)).merge_into(
        status
    )
    assert [each.code for each in findings(status, [], []) if "fenced" in each.text] == ["nodes.fenced"]


@pytest.mark.parametrize(("maintenance", "is_recovering"), [(False, True), (True, False)])
def test_a_lost_node_is_not_being_recovered_in_maintenance_mode(maintenance, is_recovering):
    status = read_status(STATE.format(up="false", crmd="offline", join="down").encode())
    coordinator = replace(status.summary.coordinator, quorate=True)
    status = replace(status, summary=replace(status.summary, coordinator=coordinator, maintenance_mode=maintenance))
    (lost,) = [each for each in findings(status, [], []) if each.code == "nodes.unfenced"]
    assert lost.is_mending == is_recovering
