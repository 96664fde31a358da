"""Orphaned resources and nodes, which exist only in the status section, can be queried and removed."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmd.client import ClientError
from crmd.messages import Done
from crmsh.tools import crm_node, crm_resource
from ipc import exit_codes
from manage.common.action_error import ActionError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.findings.health import findings
from manage.resources.operations.cleanup_targets import check_resource, clean_up, cleanup_scope
from manage.state.status.model import FencingView
from manage.state.status.reader import read_status
from stonith.messages import FencingState
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

LEFT = """<node_state id="7" uname="gone"><transient_attributes id="7"><instance_attributes id="status-7">
<nvpair id="a" name="fail-count-counted:0#start_0" value="1"/><nvpair id="b" name="master-scored:1" value="5"/>
<nvpair id="c" name="last-failure-failed#stop_0" value="5"/><nvpair id="d" name="pingd" value="5"/>
</instance_attributes></transient_attributes><lrm id="7"><lrm_resources>
<lrm_resource id="ran:2" class="ocf" provider="heartbeat" type="Dummy"/></lrm_resources></lrm></node_state></status>"""
CIB = TWO_NODES.replace("</status>", LEFT)


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    return path


@pytest.mark.parametrize("name", ["db", "site", "counted", "scored", "failed", "ran", "ran:2"])
def test_cleanup_accepts_configured_and_orphaned_resources(name: str) -> None:
    check_resource(WorkingCopy.from_bytes(CIB.encode()), name)


NESTED = """<cib><configuration><resources><clone id="c"><group id="g"><primitive id="m"/></group></clone>
<bundle id="b"><primitive id="inside"/></bundle><primitive id="alone"/></resources></configuration></cib>"""


def test_a_member_is_cleaned_up_with_its_group_or_clone_but_not_with_its_bundle() -> None:
    copy = WorkingCopy.from_bytes(NESTED.encode())
    whole = {"m": "c", "m:1": "c", "g": "c", "c": "c", "inside": "inside", "alone": "alone", "gone:2": "gone:2"}
    assert {name: cleanup_scope(copy, name) for name in whole} == whole


def test_cleanup_is_limited_to_the_member_that_the_acl_permits() -> None:
    def ask(name: str) -> Done:
        if name != "m":
            raise ClientError(exit_codes.INSUFFICIENT_PRIVILEGES, f"not {name}")
        return Done(1)

    copy = WorkingCopy.from_bytes(NESTED.encode())
    assert clean_up(copy, "m", ask, alone=False) == ("m", Done(1))
    with pytest.raises(ClientError, match="not g"):
        clean_up(copy, "g", ask, alone=False)


@pytest.mark.parametrize(("name", "hint"), [("pingd", ""), ("rann", "; did you mean 'ran'?")])
def test_cleanup_rejects_an_unknown_resource(name: str, hint: str) -> None:
    with pytest.raises(ActionError) as refused:
        check_resource(WorkingCopy.from_bytes(CIB.encode()), name)
    assert refused.value.text == f"resource '{name}' does not exist{hint}"


def test_orphaned_resource_can_be_queried_by_name(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CIB_file", str(cib))
    operation = (
        '<lrm_rsc_op id="ran_last_0" operation="stop" operation_key="ran_stop_0" interval="0" call-id="9" rc-code="1" '
        'op-status="0" transition-key="1:1:0:u" transition-magic="0:1;1:1:0:u" last-rc-change="5"/>'
    )
    history = f'<lrm_resource id="ran" class="ocf" provider="heartbeat" type="Dummy">{operation}</lrm_resource>'
    cib.write_text(TWO_NODES.replace("<lrm_resources>", f"<lrm_resources>{history}", 1))
    assert run(cib, "resource locate ran").out == "resource ran is running on: alpha \n"
    assert run(cib, "resource failures ran").out.startswith("ran stop on alpha returned 'Error occurred'")
    assert not run(cib, "resource operations ran").failed
    assert crm_resource.main(["-W", "-r", "ran"]) == 0


def test_cleanup_of_an_orphan_is_passed_to_the_cluster(cib: Path) -> None:
    assert "this command needs the running cluster" in run(cib, "resource cleanup ran").err


def test_orphaned_node_can_be_removed(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert not run(cib, "node delete gone").failed
    assert cib.read_text().count("<node_state") == TWO_NODES.count("<node_state")
    cib.write_text(CIB)
    monkeypatch.setenv("CIB_file", str(cib))
    assert crm_node.main(["--force", "-R", "gone"]) == 0
    assert cib.read_text().count("<node_state") == TWO_NODES.count("<node_state")


def test_health_ignores_the_fencing_of_a_removed_node() -> None:
    status = read_status(TWO_NODES.encode())
    status.fencing = [
        FencingView(name, "off", FencingState.FAILED, "alpha", "", "crmd", "", "", 5) for name in ("Beta", "gone")
    ]
    told = [each.text for each in findings(status, [], []) if each.text.startswith("fencing of")]
    assert told == ["fencing of Beta has failed (no reason was reported)"]


def test_unknown_node_is_rejected(cib: Path) -> None:
    refused = run(cib, "node delete nobody")
    assert refused.failed
    assert "node 'nobody' is not known" in refused.err
    assert refused.cib == CIB
