"""Applying patches supplied by tools, including the legacy format."""

from __future__ import annotations

import pytest

from cib.document import Document
from cib.errors import OldDataError, PatchError
from cib.operations import apply_requests
from cib.patches.user_supplied import apply_input
from cib.requests import Request

OLDER = b"""<diff crm_feature_set="3.0.6">
  <diff-removed admin_epoch="0" epoch="1" num_updates="0">
    <cib epoch="1" admin_epoch="0" num_updates="0"><configuration><nodes>
      <node id="1" uname="a"/>
      <node id="2" __crm_diff_marker__="removed:top"/>
    </nodes></configuration></cib>
  </diff-removed>
  <diff-added admin_epoch="0" epoch="2" num_updates="0">
    <cib epoch="2" admin_epoch="0" num_updates="0"><configuration><nodes>
      <node id="1" uname="b"/>
      <node id="3" uname="c" __crm_diff_marker__="added:top"/>
    </nodes></configuration></cib>
  </diff-added>
</diff>"""


def document(epoch: int = 1, nodes: str = '<node id="1" uname="a"/><node id="2" uname="x"/>') -> Document:
    inside = f"<configuration><nodes>{nodes}</nodes></configuration>"
    return Document.from_bytes(f'<cib epoch="{epoch}" admin_epoch="0" num_updates="0">{inside}</cib>'.encode())


def test_legacy_patch_removes_adds_and_modifies() -> None:
    changed = document()
    apply_input(changed, OLDER, with_versions=True)
    assert changed.to_bytes() == document(2, '<node id="1" uname="b"/><node id="3" uname="c"/>').to_bytes()


def test_inapplicable_patch_changes_nothing() -> None:
    elsewhere = document(nodes='<node id="9" uname="a"/>')
    before = elsewhere.to_bytes()
    with pytest.raises(PatchError, match="the path does not exist"):
        apply_input(elsewhere, OLDER, with_versions=True)
    assert elsewhere.to_bytes() == before
    with pytest.raises(PatchError, match="does not match the digest"):
        apply_input(document(), OLDER.replace(b"<diff ", b'<diff digest="0" '), with_versions=True)
    with pytest.raises(OldDataError):
        apply_input(document(epoch=2), OLDER, with_versions=True)


def test_cib_accepts_a_legacy_patch() -> None:
    changed = document()
    apply_requests(changed, [Request(op="patch", xml=OLDER)], validator=lambda _: ())
    assert changed.root.get("epoch") == "3", "it is a change of its own, so that it counts beyond the patch's target"
    assert b'<node id="3" uname="c"/>' in changed.to_bytes()
