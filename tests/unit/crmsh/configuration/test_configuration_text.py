"""Tests for the handling of configuration text by `load`, `edit` and `save`."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.crmsh.samples import EMPTY, TWO_NODES
from tests.unit.crmsh.shell import Ran, run

REMARKS = """\
# ---- the disk ----
#   ask Anna: it is slow \u2013 5 s
primitive disk Dummy
"""


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(EMPTY)
    return path


def load(cib: Path, text: str, method: str = "update") -> Ran:
    file = cib.with_name("text.crm")
    file.write_text(text)
    return run(cib, f"configure load {method} {file}", "configure save -", force=True)


def test_comments_stay_with_their_object_across_save_and_load(cib: Path) -> None:
    assert load(cib, REMARKS).out == REMARKS
    kept = cib.read_text()
    assert load(cib, REMARKS, "replace").cib == kept
    assert load(cib, "primitive disk Dummy fake=1").out.startswith(REMARKS.removesuffix("\n"))
    assert load(cib, "# new disk\nprimitive disk Dummy").out == "# new disk\nprimitive disk Dummy\n"
    assert "new disk" not in run(cib, "configure delete disk").cib


def test_comment_after_the_last_object_is_kept(cib: Path) -> None:
    assert load(cib, "primitive a Dummy\n# the end").out == "# the end\nprimitive a Dummy\n"


def test_comments_entered_in_the_shell_attach_to_the_next_object(cib: Path) -> None:
    ran = run(cib, "configure", "# first", "primitive a Dummy", "primitive b Dummy", "show", force=True)
    assert ran.out == "# first\nprimitive a Dummy\nprimitive b Dummy\n"


def test_xml_comments_are_shown_and_kept_until_edited(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    primitives = '<!-- old --><primitive id="a" class="lsb" type="a"/><primitive id="b" class="lsb" type="b"/>'
    cib.write_text(EMPTY.replace("<resources/>", f"<resources>{primitives}</resources>"))
    assert run(cib, "configure show").out == "# old\nprimitive a lsb:a\nprimitive b lsb:b\n"
    monkeypatch.setenv("EDITOR", "sed -i s/lsb:b/lsb:c/")
    assert "<!-- old -->" in run(cib, "configure edit", force=True).cib
    monkeypatch.setenv("EDITOR", "sed -i s/old/new/")
    edited = run(cib, "configure edit", force=True).cib
    assert "<!-- old -->" not in edited
    assert run(cib, "configure show").out == "# new\nprimitive a lsb:a\nprimitive b lsb:c\n"


def test_legacy_clone_is_updated_from_its_show_output(cib: Path) -> None:
    disk = '<master id="disk"><primitive id="d" class="ocf" provider="linbit" type="drbd"/></master>'
    cib.write_text(EMPTY.replace("<resources/>", f"<resources>{disk}</resources>"))
    before = cib.read_text()
    assert load(cib, run(cib, "configure show").out).cib == before
    assert "<clone" in load(cib, "clone disk d meta promotable=true").cib


def test_load_replaces_a_named_option_set_that_has_a_rule(cib: Path) -> None:
    night = "rsc_defaults night: \\\n\trule date spec hours=1-4 \\\n\tresource-stickiness={}\n"
    load(cib, night.format(0))
    assert load(cib, night.format(7)).out == night.format(7)


def test_legacy_options_are_upgraded_as_in_xml(cib: Path) -> None:
    ran = load(
        cib,
        "property expected-quorum-votes=2 cluster-infrastructure=openais default-resource-stickiness=100 \\\n"
        "  stonith_enabled=false default-action-timeout=60\n",
    )
    assert "option expected-quorum-votes=2 is dropped: it has no effect any more" in ran.err
    assert "resource-stickiness=100 was moved from the cluster properties to rsc_defaults" in ran.err
    assert ran.out == (
        "property cib-bootstrap-options: \\\n\tstonith-enabled=false\n"
        "rsc_defaults rsc-options: \\\n\tresource-stickiness=100\n"
        "op_defaults op-options: \\\n\ttimeout=60\n"
    )


def test_requires_moves_from_an_operation_to_its_resource(cib: Path) -> None:
    ran = load(cib, "primitive st stonith:null op start requires=nothing timeout=9\n")
    assert ran.out == "primitive st stonith:null \\\n\top start timeout=9 interval=0 \\\n\tmeta requires=nothing\n"


def test_fencing_levels_for_all_nodes_apply_to_nodes_added_later(cib: Path) -> None:
    devices = "primitive s1 stonith:fence_a\nprimitive s2 stonith:fence_b\n"
    ran = load(cib, f"{devices}fencing_topology s1 s2\n")
    assert not ran.failed
    assert ran.out.endswith("fencing_topology \\\n\tpattern:.* s1 s2\n")


def test_duplicate_id_does_not_silently_drop_an_object(cib: Path) -> None:
    ran = load(cib, "primitive a Dummy fake=1\nprimitive a Dummy fake=2\n")
    assert "text.crm:2: 'a' is defined twice in the input; nothing was loaded" in ran.err
    assert ran.cib == EMPTY


def test_options_may_change_concurrently_while_a_constraint_is_edited(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text(TWO_NODES)
    change = 's/o1. name=.stonith-enabled. value=.false/o1\\" name=\\"stonith-enabled\\" value=\\"true/'
    editor = tmp_path / "editor"
    editor.write_text(f'#!/bin/sh\nsed -i "{change}" {cib}\nsed -i "s/db 100:/db 150:/" "$1"\n')
    editor.chmod(0o755)
    monkeypatch.setenv("EDITOR", str(editor))
    edited = run(cib, "configure edit", force=True)
    assert not edited.failed
    assert 'score="150"' in edited.cib
    assert 'value="true"' in edited.cib


def test_legacy_acl_users_are_kept_in_old_schemas_and_converted_in_new_schemas(cib: Path) -> None:
    users = 'role ops \\\n\tread xpath:"/cib"\nuser anna \\\n\twrite ref:web\nuser bob \\\n\trole:ops\n'
    web = "primitive web Dummy\n"
    cib.write_text(EMPTY.replace("pacemaker-3.9", "pacemaker-1.2"))
    ran = load(cib, web + users)
    assert '<write ref="web" id="anna-write"/>' in ran.cib
    assert sorted(ran.out.splitlines()) == sorted((web + users).replace('xpath:"/cib"', "cib").splitlines())
    cib.write_text(EMPTY)
    assert load(cib, web + users).out.endswith(
        "acl_target anna \\\n\tauto-anna\nacl_target bob \\\n\tops\nrole auto-anna \\\n\twrite ref:web\n"
    )


def test_conflicting_edit_is_saved_to_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text(TWO_NODES)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("EDITOR", f'sh -c \'sed -i s/score=.100/score=\\"99/ {cib}; sed -i "s/db 100:/db 150:/" $0\'')
    edited = run(cib, "configure edit", force=True)
    assert "conflicting changes were committed while you were editing: rsc_location db-on-beta" in edited.err
    assert "location db-on-beta db 150: beta" in (tmp_path / "cache/crm/edited.crm").read_text()


def test_file_without_objects_is_reported(cib: Path) -> None:
    assert "text.crm contains no objects: nothing was loaded" in load(cib, "").err
