"""No request stores a mask, and the masks that a CIB already has prevent no other change."""

from __future__ import annotations

import pytest

from cib.document import Document
from cib.errors import SchemaError
from cib.operations import apply_requests
from cib.patches.apply import apply_patch
from cib.requests import Request


def primitive(name: str, password: str, pair: str = "") -> str:
    return (
        f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy"><instance_attributes id="{name}-set">'
        f'<nvpair id="{pair or name}-pw" name="passwd" value="{password}"/></instance_attributes></primitive>'
    )


CIB = (
    '<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.9"><configuration><crm_config/><nodes/>'
    f"<resources>{primitive('old', '******')}{primitive('real', 'hush')}</resources><constraints/><alerts/>"
    '</configuration><status><node_state id="1"/></status></cib>'
)


def request(op, xml: str, section: str = "resources") -> Request:
    return Request(op, section=section, xml=xml.encode())


DELETE_OLD = request("delete", '<primitive id="old"/>')
REJECTED = {
    "create": [request("create", primitive("new", "******"))],
    "modify": [request("modify", '<nvpair id="real-pw" value="******"/>')],
    "part of a value": [request("modify", '<nvpair id="real-pw" name="options" value="--token=****** -v"/>')],
    "description": [request("modify", '<primitive id="real" description="password: ******"/>')],
    "comment": [request("replace", primitive("real", "hush").replace("<nvpair", "<!-- password=****** --><nvpair"))],
    "recipient": [
        request("create", '<alert id="a" path="/a"><recipient id="r" value="x://h/******"/></alert>', "alerts")
    ],
    "whole CIB": [request("replace", CIB.replace("hush", "******"), "")],
    "in exchange for an old mask": [DELETE_OLD, request("replace", primitive("real", "******"))],
}
ACCEPTED = {
    "another change": [request("create", primitive("new", "hush"))],
    "repair": [request("modify", '<nvpair id="old-pw" value="hush"/>')],
    "new nvpair ID": [request("replace", primitive("old", "******", "other"))],
    "rename": [DELETE_OLD, request("create", primitive("new", "******", "old"))],
    "move into a group": [DELETE_OLD, request("create", f'<group id="g">{primitive("old", "******")}</group>')],
    "status": [request("modify", '<node_state id="1" note="password=******"/>', "status")],
}


@pytest.mark.parametrize("case", REJECTED)
def test_a_new_mask_is_rejected(case):
    document = Document.from_bytes(CIB.encode())
    before = document.to_bytes()
    with pytest.raises(SchemaError) as raised:
        apply_requests(document, REJECTED[case])
    assert [report.code for report in raised.value.reports] == ["secret.masked"]
    assert document.to_bytes() == before


@pytest.mark.parametrize("case", ACCEPTED)
def test_a_cib_with_an_old_mask_is_changed_and_replicated(case):
    document, replica = (Document.from_bytes(CIB.encode()) for _ in range(2))
    apply_patch(replica, apply_requests(document, ACCEPTED[case]).patch)
    assert replica.to_bytes() == document.to_bytes()
