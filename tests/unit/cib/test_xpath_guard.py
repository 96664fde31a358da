"""An expensive XPath in a request or ACL cannot block the controller's event loop."""

from __future__ import annotations

import pytest

from cib.access.acls import Subject
from cib.document import Document
from cib.operations import perform, read
from cib.requests import Request
from cib.tree.xpath_cost import CostGuard, CostlyExpression

COSTLY = "//*[count(//*)>1]"
MANY = "".join(f'<nvpair id="n{number}" name="a" value="b"/>' for number in range(3000))
DOCUMENT = f"""<cib epoch="1" num_updates="0" admin_epoch="0" validate-with="pacemaker-3.9"><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="acl" name="enable-acl" value="true"/>{MANY}</cluster_property_set>
</crm_config><nodes/><resources/><constraints/><acls>
<acl_role id="slow"><acl_permission id="p" kind="read" xpath="{COSTLY}"/></acl_role>
<acl_role id="fast"><acl_permission id="q" kind="read" xpath="//crm_config"/></acl_role>
<acl_target id="ann"><role id="slow"/></acl_target><acl_target id="bob"><role id="fast"/></acl_target></acls>
</configuration><status/></cib>""".replace("//*)>1", "//*)&gt;1")


@pytest.fixture
def document(monkeypatch: pytest.MonkeyPatch) -> Document:
    monkeypatch.setattr(CostGuard, "on", True)
    return Document.from_bytes(DOCUMENT.encode())


def test_costly_write_is_rejected_and_rolled_back(document: Document) -> None:
    before = document.to_bytes()
    requests = [Request("delete", xpath="//nvpair[@id='n7']"), Request("delete", xpath=COSTLY, multiple=True)]
    with pytest.raises(CostlyExpression) as caught:
        perform(document, requests)
    assert caught.value.rc == 124
    assert document.to_bytes() == before


def test_costly_acl_blocks_only_its_own_user(document: Document) -> None:
    with pytest.raises(CostlyExpression):
        read(document, Request("query"), Subject("ann"))
    assert b'id="n7"' in read(document, Request("query"), Subject("bob"))


def test_invalid_expression_matches_nothing(document: Document) -> None:
    assert perform(document, [Request("delete", xpath="//a[")]) == (b"",)


def test_costly_expression_is_evaluated_outside_the_controller(
    document: Document, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(CostGuard, "on", False)
    assert b"enable-acl" in read(document, Request("query", section="crm_config"), Subject("ann"))
