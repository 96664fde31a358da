"""`cibadmin` presents membership timestamps as the legacy keywords that older clients expect."""

from __future__ import annotations

import pytest

from cib.requests import Request
from cib.tree.xml import parse_xml
from crmsh.tools.legacy_node_state import convert_timestamps, needs_conversion, search

CIB = b"""<cib><configuration/><status>
<node_state id="1" uname="alpha" in_ccm="1700000000" crmd="1700000001" join="member"/>
<node_state id="2" uname="beta" in_ccm="0" crmd="0" join="down"/>
<node_state id="3" uname="gamma" in_ccm="1700000002" crmd="0" join="pending"/>
<node_state id="far" uname="far" remote_node="true" in_ccm="true"/></status></cib>"""


def test_timestamps_become_keywords_except_for_a_pending_node() -> None:
    cib = parse_xml(CIB)
    convert_timestamps(cib)
    assert [(state.get("in_ccm"), state.get("crmd")) for state in cib.iter("node_state")] == [
        ("true", "online"), ("false", "offline"), ("1700000002", "offline"), ("true", None),
    ]  # fmt: skip


@pytest.mark.parametrize(("path", "found"), [("[@crmd='online']", b"alpha"), ("[@in_ccm='false']", b"beta")])
def test_xpath_matches_the_legacy_keywords(path: str, found: bytes) -> None:
    asked = Request("query", xpath=f"//node_state{path}")
    assert needs_conversion(asked)
    assert found in search(CIB, asked)
    assert not needs_conversion(Request("query", xpath="//primitive[@id='crmd']"))
