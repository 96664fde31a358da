"""Texts that people bring: what `load`, `edit` and `save` make of them."""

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


def test_remarks_are_kept_with_their_object_and_loaded_again(cib: Path) -> None:
    assert load(cib, REMARKS).out == REMARKS
    kept = cib.read_text()
    assert load(cib, REMARKS, "replace").cib == kept
    assert load(cib, "primitive disk Dummy fake=1").out.startswith(REMARKS.removesuffix("\n"))
    assert load(cib, "# new disk\nprimitive disk Dummy").out == "# new disk\nprimitive disk Dummy\n"
    assert "new disk" not in run(cib, "configure delete disk").cib


def test_a_remark_behind_the_last_object_is_not_lost(cib: Path) -> None:
    assert load(cib, "primitive a Dummy\n# the end").out == "# the end\nprimitive a Dummy\n"


def test_remarks_of_the_shell_go_to_the_next_object(cib: Path) -> None:
    ran = run(cib, "configure", "# first", "primitive a Dummy", "primitive b Dummy", "show", force=True)
    assert ran.out == "# first\nprimitive a Dummy\nprimitive b Dummy\n"


def test_comments_of_a_document_are_shown_and_stay_until_they_are_edited(
    cib: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    primitives = '<!-- old --><primitive id="a" class="lsb" type="a"/><primitive id="b" class="lsb" type="b"/>'
    cib.write_text(EMPTY.replace("<resources/>", f"<resources>{primitives}</resources>"))
    assert run(cib, "configure show").out == "# old\nprimitive a lsb:a\nprimitive b lsb:b\n"
    monkeypatch.setenv("EDITOR", "sed -i s/lsb:b/lsb:c/")
    assert "<!-- old -->" in run(cib, "configure edit", force=True).cib
    monkeypatch.setenv("EDITOR", "sed -i s/old/new/")
    edited = run(cib, "configure edit", force=True).cib
    assert "<!-- old -->" not in edited
    assert run(cib, "configure show").out == "# new\nprimitive a lsb:a\nprimitive b lsb:c\n"


def test_a_clone_of_an_older_cluster_is_updated_by_the_text_that_shows_it(cib: Path) -> None:
    disk = '<master id="disk"><primitive id="d" class="ocf" provider="linbit" type="drbd"/></master>'
    cib.write_text(EMPTY.replace("<resources/>", f"<resources>{disk}</resources>"))
    before = cib.read_text()
    assert load(cib, run(cib, "configure show").out).cib == before
    assert "<clone" in load(cib, "clone disk d meta promotable=true").cib


def test_a_text_takes_the_place_of_options_with_a_rule_that_it_names(cib: Path) -> None:
    night = "rsc_defaults night: \\\n\trule date spec hours=1-4 \\\n\tresource-stickiness={}\n"
    load(cib, night.format(0))
    assert load(cib, night.format(7)).out == night.format(7)


def test_options_of_older_clusters_are_upgraded_as_in_a_document(cib: Path) -> None:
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


def test_what_an_operation_required_is_asked_of_its_resource(cib: Path) -> None:
    ran = load(cib, "primitive st stonith:null op start requires=nothing timeout=9\n")
    assert ran.out == "primitive st stonith:null \\\n\top start timeout=9 interval=0 \\\n\tmeta requires=nothing\n"


def test_levels_for_all_nodes_hold_for_those_that_come_later(cib: Path) -> None:
    devices = "primitive s1 stonith:fence_a\nprimitive s2 stonith:fence_b\n"
    ran = load(cib, f"{devices}fencing_topology s1 s2\n")
    assert not ran.failed
    assert ran.out.endswith("fencing_topology \\\n\tpattern:.* s1 s2\n")


def test_of_two_objects_with_one_name_none_gets_lost(cib: Path) -> None:
    ran = load(cib, "primitive a Dummy fake=1\nprimitive a Dummy fake=2\n")
    assert "text.crm:2: 'a' is defined twice in the input; nothing was loaded" in ran.err
    assert ran.cib == EMPTY


def test_another_one_may_change_options_while_a_constraint_is_edited(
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


def test_users_of_older_access_lists_stay_there_and_become_roles_in_newer_ones(cib: Path) -> None:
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


def test_an_edit_of_what_another_one_changed_meanwhile_is_kept_in_a_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text(TWO_NODES)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("EDITOR", f'sh -c \'sed -i s/score=.100/score=\\"99/ {cib}; sed -i "s/db 100:/db 150:/" $0\'')
    edited = run(cib, "configure edit", force=True)
    assert "conflicting changes were committed while you were editing: rsc_location db-on-beta" in edited.err
    assert "location db-on-beta db 150: beta" in (tmp_path / "cache/crm/edited.crm").read_text()


def test_a_file_without_objects_is_told(cib: Path) -> None:
    assert "text.crm contains no objects: nothing was loaded" in load(cib, "").err
