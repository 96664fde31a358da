"""Tests for the `configure` level on a CIB file: stored changes, rejected input and messages."""

from __future__ import annotations

import io
import json
from collections.abc import Callable
from pathlib import Path

import pytest

from cib.tree.xml import parse_xml
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.shell.crm import main
from manage.cib_backend import FileBackend
from manage.configuration.editing.merge_documents import Conflict, rebased
from manage.configuration.editing.working_copy import WorkingCopy
from tests.unit.crmsh.samples import EMPTY, TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def test_several_lines_are_committed_as_one_epoch(cib: Path) -> None:
    ran = run(cib, "configure", "primitive a Dummy", "primitive b Dummy", "group g a b", "commit")
    assert not ran.failed, ran.err
    assert '<group id="g"><primitive id="a"' in ran.cib.replace("\n", "").replace("  ", "")
    assert 'epoch="6"' in ran.cib
    assert 'num_updates="0"' in ran.cib


def test_single_command_commits_automatically(cib: Path) -> None:
    assert "priority" in run(cib, "configure primitive a Dummy meta priority=3").cib


def test_invalid_line_is_reported_by_number_and_other_lines_are_kept(cib: Path) -> None:
    ran = run(cib, "configure", "primitive a Dummy", "primitive b", "commit")
    assert ran.failed
    assert "ERROR: 3: syntax in primitive: the line ends early" in ran.err
    assert 'id="a"' in ran.cib


def test_diagnostics_never_go_to_standard_output(cib: Path) -> None:
    ran = run(cib, "configure", "ms m db", "show m")
    assert ran.out == "clone m db \\\n\tmeta promotable=true\n"
    assert "INFO: ms m was converted to its current equivalent" in ran.err


def test_new_error_blocks_the_commit_unless_forced(cib: Path) -> None:
    line = "property stonith-enabled=true"
    refused = run(cib, "configure", line, "commit")
    assert refused.failed
    assert refused.err.count("no fencing device") == 1
    assert 'name="stonith-enabled" value="false"' in refused.cib
    assert 'name="stonith-enabled" value="true"' in run(cib, "configure", line, "commit force").cib


def test_schema_violation_is_not_written_even_with_force(cib: Path) -> None:
    ran = run(cib, "configure", "location l nosuch 10: alpha", "commit force")
    assert ran.failed
    assert "'nosuch'" in ran.err
    assert "nosuch" not in ran.cib


def test_existing_error_is_a_warning_and_does_not_block_a_change(tmp_path: Path) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(EMPTY.replace("<resources/>", '<resources><primitive id="x" class="lsb" type="x"/></resources>'))
    ran = run(path, "configure", "primitive a Dummy", "commit")
    assert "WARNING: " in ran.err
    assert "fencing" in ran.err
    assert not ran.failed
    assert 'id="a"' in ran.cib


def test_deleting_a_resource_removes_and_reports_its_constraints(cib: Path) -> None:
    ran = run(cib, "configure", "delete db", "show")
    assert "rsc_location db-on-beta removed: it referred to db" in ran.err
    assert "rsc_order db-first removed: it referred to db" in ran.err
    assert "db" not in ran.out


def test_a_running_resource_is_not_deleted_without_force(cib: Path) -> None:
    assert "resource 'vip' is running: stop it first, or use --force" in run(cib, "configure delete vip").err
    assert not run(cib, "configure delete --force vip").failed


def test_deleting_a_group_keeps_its_members(cib: Path) -> None:
    ran = run(cib, "configure", "delete site", "show type:primitive")
    assert "primitive vip IPaddr2" in ran.out
    assert "primitive web Dummy" in ran.out


def test_rename_updates_references(cib: Path) -> None:
    ran = run(cib, "configure", "rename db store", "show db-first db-on-beta")
    assert ran.out == "order db-first store site\nlocation db-on-beta store 100: beta\n"


def test_sets_of_constraints_shrink_to_the_plain_form_when_two_members_are_left(cib: Path) -> None:
    lines = ("primitive a Dummy", "primitive b Dummy", "colocation c inf: db a b")
    ran = run(cib, "configure", *lines, "delete a", "show c")
    assert ran.out == "colocation c inf: b db\n"


def test_group_membership_is_changed_in_place(cib: Path) -> None:
    ran = run(cib, "configure", "modgroup site add db before web", "show site", "modgroup site remove web", "show site")
    assert ran.out == "group site vip db web\ngroup site vip db\n"


def test_single_value_is_changed_in_place(cib: Path) -> None:
    ran = run(cib, "configure", "set vip.monitor.timeout 45s", "set vip.ip 192.0.2.99", "show vip")
    assert "params ip=192.0.2.99" in ran.out
    assert "timeout=45s" in ran.out
    assert "has no 'nothing'" in run(cib, "configure set vip.nothing 1").err


def test_load_update_replaces_objects_and_merges_options_and_nodes(cib: Path, tmp_path: Path) -> None:
    text = tmp_path / "load.crm"
    vip = "primitive vip IPaddr2 \\\n\tparams ip=192.0.2.11 \\\n\top monitor interval=19s\n"
    text.write_text(f"{vip}node beta utilization cpu=2\nproperty no-quorum-policy=stop\n")
    run(cib, "configure node beta attributes site=b")
    ran = run(cib, f"configure load update {text}", "configure show vip site beta")
    node = "node beta \\\n\tattributes site=b \\\n\tutilization cpu=2\n"
    assert ran.out == f"{node}{vip}group site vip web\n"
    assert 'name="stonith-enabled" value="false"' in ran.cib
    assert 'name="no-quorum-policy" value="stop"' in ran.cib


def test_load_push_removes_objects_missing_from_the_file(cib: Path, tmp_path: Path) -> None:
    text = tmp_path / "load.crm"
    text.write_text("primitive vip IPaddr2 ip=192.0.2.10\n")
    with text.open("a") as file:
        file.write("property stonith-enabled=false\n")
    run(cib, f"configure load push {text}")
    assert "db" not in run(cib, "configure show").out


def test_invalid_file_changes_nothing_and_every_error_is_reported(cib: Path, tmp_path: Path) -> None:
    text = tmp_path / "load.crm"
    text.write_text("primitive a Dummy\nprimitive\norder o x\ncolocation c a b\n")
    ran = run(cib, f"configure load update {text}")
    assert f"{text}:2: syntax in primitive" in ran.err
    assert f"{text}:4: syntax in colocation" in ran.err
    assert 'id="a"' not in ran.cib


def test_saving_and_loading_gives_the_same_configuration(cib: Path, tmp_path: Path) -> None:
    before = run(cib, "configure show").out
    run(cib, f"configure save {tmp_path / 'saved.crm'}", f"configure load replace {tmp_path / 'saved.crm'}")
    assert run(cib, "configure show").out == before


def test_change_preserves_the_characters_of_comments_and_values(cib: Path) -> None:
    said = "Büro München: 5 € <!"
    cib.write_text(cib.read_text().replace("<constraints>", f"<!-- {said} --><constraints>"))
    assert f"<!-- {said} -->" in run(cib, "configure primitive p Dummy description=Büro").cib
    assert 'description="Büro"' in cib.read_text()


def test_filter_can_reorder_members(cib: Path) -> None:
    lines = ("group other db", 'filter \'sed -e "s/site vip web/site db web/" -e "s/other db/other vip/"\'')
    ran = run(cib, "configure", *lines, "show type:group")
    assert ran.out == "group other vip\ngroup site db web\n"


def test_filter_output_that_is_not_utf_8_changes_nothing(cib: Path) -> None:
    before = cib.read_text()
    ran = run(cib, "configure filter 'tr 2 \\\\351' vip")
    assert "encoding is not UTF-8" in ran.err
    assert cib.read_text() == before


def test_show_of_an_unknown_id_suggests_a_known_one(cib: Path) -> None:
    ran = run(cib, "configure show vipp")
    assert ran.out == ""
    assert "there is no object 'vipp'; did you mean 'vip'?" in ran.err


def test_commit_keeps_concurrent_changes_and_reports_conflicts() -> None:
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    copy.enter("primitive mine Dummy")
    others = parse_xml(TWO_NODES.replace('value="192.0.2.10"', 'value="192.0.2.11"'))
    merged = rebased(copy, others).root
    text = "".join(merged.xpath("//nvpair[@name='ip']/@value | //primitive[@id='mine']/@id"))
    assert "192.0.2.11" in text
    assert "mine" in text
    copy.set_value("vip.ip", "192.0.2.12")
    with pytest.raises(Conflict, match="group site"):
        rebased(copy, others)


def test_preview_lists_planned_actions(cib: Path) -> None:
    assert "will start db on alpha" in run(cib, "configure ptest").out
    assert "will stop vip on alpha" in run(cib, "configure", "property stop-all-resources=true", "ptest").out


def test_unknown_command_gets_a_suggestion(cib: Path) -> None:
    assert "configure.shwo: No such command; did you mean 'show'?" in run(cib, "configure shwo").err
    assert "start: No such command; it exists in resource, cluster: try 'resource start'" in run(cib, "start vip").err
    assert "configure.site: No such command; it is a top-level command" in run(cib, "configure", "site").err


def test_xml_for_selected_objects_leaves_other_objects_unchanged(
    cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = run(cib, "configure show").out
    for command in ("filter 'sed s/192.0.2.10/192.0.2.11/' xml vip", "edit xml site"):
        monkeypatch.setenv("EDITOR", "sed -i s/192.0.2.11/192.0.2.12/")
        ran = run(cib, f"configure {command}")
        assert not ran.failed, ran.err
    assert run(cib, "configure show").out == before.replace("192.0.2.10", "192.0.2.12")
    file = tmp_path / "some.xml"
    file.write_text(run(cib, "configure show xml db").out.replace('type="Dummy"', 'type="Stateful"'))
    for method in ("", "update "):
        run(cib, f"configure load xml {method}{file}")
        assert run(cib, "configure show").out == before.replace("192.0.2.10", "192.0.2.12").replace(
            "primitive db Dummy", "primitive db Stateful"
        )
    ran = run(cib, f"configure load xml replace {file}", force=True)
    kept = "property cib-bootstrap-options: \\\n\tcluster-infrastructure=corosync \\\n\tdc-version=1.0\n"
    assert run(cib, "configure show").out == "node alpha\nnode beta\nprimitive db Stateful\n" + kept, ran.err


def test_objects_deleted_from_edited_xml_are_removed(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("EDITOR", "sed -i /rsc_location/d")
    ran = run(cib, "configure edit xml db-on-beta")
    assert not ran.failed, ran.err
    assert "db-on-beta" not in ran.cib
    assert "db-first" in ran.cib


def test_object_type_can_be_abbreviated_interactively(cib: Path) -> None:
    out, err = io.StringIO(), io.StringIO()
    session = ShellSession(FileBackend(str(cib)), display="plain", out_stream=out, err_stream=err, path=[LEVEL])
    assert run_line(session, "configure prop no-quorum-policy=freeze")
    assert '"prop" is accepted as "property"' in err.getvalue()
    assert 'value="freeze"' in cib.read_text()
    assert "configure.prop: No such command" in run(cib, "configure prop no-quorum-policy=stop").err


def test_resource_level_command_does_not_create_a_primitive(cib: Path) -> None:
    ran = run(cib, "configure", "resource start vip", "resource x Dummy", "show x")
    assert "'resource start' is not available inside 'configure': run 'cd /' first" in ran.err
    assert '"resource" is accepted as "primitive"' in ran.err
    assert ran.out == "primitive x Dummy\n"
    assert 'id="start"' not in ran.cib


def test_unknown_command_gets_a_suggestion_from_its_level(cib: Path) -> None:
    assert "rezource: No such command; did you mean 'resource'?" in run(cib, "rezource status").err


def test_malformed_xml_is_reported_with_line_and_column(tmp_path: Path) -> None:
    path = tmp_path / "cib.xml"
    path.write_text("<cib>\n  <configuration>\n</cib>\n")
    ran = run(path, "configure show")
    assert ran.failed
    assert "not well-formed" in ran.err
    assert "3:" in ran.err


def test_edit_replaces_objects_and_an_invalid_edit_loses_nothing(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("EDITOR", "sed -i s/interval=10s/interval=33s/")
    assert "op monitor interval=33s timeout=20s" in run(cib, "configure edit vip", "configure show vip", force=True).out
    monkeypatch.setenv("EDITOR", "sed -i s/params/parms/")
    ran = run(cib, "configure edit vip")
    assert "the edited text:2: syntax in primitive" in ran.err
    assert "the edited text was not applied" in ran.err
    assert "op monitor interval=33s" in run(cib, "configure show vip").out


def test_bare_name_that_resembles_a_keyword_is_reported(cib: Path) -> None:
    ran = run(cib, "configure primitive p Dummy params fake=1 opp monitor")
    assert "'monitor' cannot follow 'opp', which has no value: expected NAME=VALUE; did you mean 'op'?" in ran.err
    ran = run(cib, "configure primitive p Dummy params fake=1 opp")
    assert "'opp' in 'p' is parsed as a name without a value; did you mean 'op'?" in ran.err
    assert "INFO" not in run(cib, "configure primitive q Dummy params verbose").err


def test_misspelt_option_is_accepted_and_reported(cib: Path) -> None:
    ran = run(cib, "configure property stonith-enabld=true my-own=1", "configure rsc_defaults target-rol=Started")
    assert "unknown cluster option 'stonith-enabld'; did you mean 'stonith-enabled'?" in ran.err
    assert ran.err.count("stonith-enabld'; did you mean") == 1
    assert "unknown cluster option 'my-own'\n" in ran.err
    assert "the cluster ignores 'target-rol' in rsc_defaults; did you mean 'target-role'?" in ran.err


def test_an_object_that_is_named_twice_is_removed_once(cib: Path) -> None:
    ran = run(cib, "configure primitive q Dummy", "configure delete q q")
    assert not ran.failed
    assert 'id="q"' not in ran.cib


def test_objects_are_shown_as_json_for_scripts(cib: Path) -> None:
    ran = run(cib, "configure", "primitive safe Dummy admin_password=x op monitor interval=5", "show json safe site")
    site, safe = sorted(json.loads(ran.out), key=lambda thing: thing["kind"])
    assert site == {"kind": "group", "id": "site", "members": ["vip", "web"]}
    assert (safe["type"], safe["params"]) == ("Dummy", {"admin_password": "******"})
    assert safe["operations"][0]["interval"] == "5"


def test_output_format_is_selected_as_in_the_tools(cib: Path) -> None:
    assert run(cib, "configure show --output-as=json db").out == run(cib, "configure show json db").out
    assert run(cib, "configure show --output-as=xml").out == run(cib, "configure show xml").out


def test_simulation_shows_details_on_request(cib: Path) -> None:
    ran = run(
        cib, "configure", "set vip.ip 192.0.2.99", "ptest nograph actions", "ptest scores utilization", "ptest vv x"
    )
    assert "monitor db on alpha\n" in ran.out
    assert "start db on alpha\n" in ran.out
    assert "db allocation score on alpha: 0" in ran.out
    assert "alpha capacity:" in ran.out
    assert "ptest: unknown argument 'x': expected scores, utilization" in ran.err


def test_sensitive_values_are_masked_wherever_objects_are_shown(cib: Path) -> None:
    line = "primitive p Dummy params passwd=a1 api_key=b2 my_Secret=c3 fake=d4"
    ran = run(cib, "configure", line, "show p", "show json p")
    assert not any(value in ran.out for value in ("a1", "b2", "c3"))
    assert ran.out.count("d4") == 2


def test_preference_selects_the_masked_values(cib: Path) -> None:
    line = "primitive p Dummy params passwd=a1 fake=d4"
    ran = run(cib, "options obscure-pattern 'fake | x*'", "configure", line, "show p")
    assert "passwd=a1" in ran.out
    assert "d4" not in ran.out


def test_loading_masked_show_output_preserves_secrets(cib: Path, tmp_path: Path) -> None:
    run(cib, "configure primitive p Dummy params passwd=geheim")
    text = tmp_path / "shown"
    text.write_text(run(cib, "configure show").out)
    for method in ("update", "replace", "push"):
        ran = run(cib, f"configure load {method} {text}")
        assert 'name="passwd" value="geheim"' in ran.cib
        assert "passwd of p was masked in the input and keeps its previous value" in ran.err
        assert not ran.failed


def test_rejected_edit_is_saved_to_a_file(cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("EDITOR", "sh -c 'echo \"primitve x Dummy\" >>$0; sed -i s/Dummy/Stateful/ $0'")
    ran = run(cib, "configure edit db web")
    kept = tmp_path / "cache/crm/edited.crm"
    assert "the edited text:3: 'primitve' is not an object type; did you mean 'primitive'?" in ran.err
    assert f"the text is saved in {kept}" in ran.err
    assert "Stateful" in kept.read_text()
    assert "Stateful" not in ran.cib


def test_rejected_text_does_not_affect_the_next_load(cib: Path, tmp_path: Path) -> None:
    (tmp_path / "bad").write_text("primitive x Dummy\ngroup g x nosuch\n")
    (tmp_path / "good").write_text("primitive x Dummy\ngroup g x\n")
    ran = run(cib, "configure", f"load {tmp_path}/bad", f"load {tmp_path}/good", "primitive x Dummy", "show x g")
    assert "nosuch" in ran.err
    assert "the id 'x' is in use by a primitive" in ran.err
    assert ran.out == "primitive x Dummy\ngroup g x\n"


@pytest.mark.parametrize(
    "encode",
    [
        lambda text: b"\xef\xbb\xbf" + text.encode(),
        lambda text: text.replace("\n", "\r\n").encode(),
    ],
    ids=["byte-order mark", "lines as Windows ends them"],
)
def test_load_accepts_common_editor_file_formats(cib: Path, tmp_path: Path, encode: Callable[[str], bytes]) -> None:
    (tmp_path / "text").write_bytes(encode("primitive x Dummy \\\n\top monitor interval=9s\ngroup g x\n"))
    (tmp_path / "xml").write_bytes(encode(cib.read_text().replace("db", "dc").removeprefix('<?xml version="1.0"?>')))
    ran = run(cib, "configure", f"load {tmp_path}/text", "show x", f"load xml {tmp_path}/xml", "show dc")
    assert (ran.err, ran.out) == ("", "primitive x Dummy \\\n\top monitor interval=9s\nprimitive dc Dummy\n")


def test_a_file_in_another_encoding_is_refused_with_its_line(cib: Path, tmp_path: Path) -> None:
    file = tmp_path / "text"
    file.write_bytes("primitive x Dummy\nprimitive y Dummy params fake=grün\n".encode("latin-1"))
    assert run(cib, "configure", f"load {file}").err.startswith(f"ERROR: 2: {file}:2: the file's encoding is not UTF-8")


def test_a_file_without_objects_replaces_nothing(cib: Path, tmp_path: Path) -> None:
    """An export that failed leaves such a file."""
    (tmp_path / "empty").write_text("")
    ran = run(cib, "configure", f"load replace {tmp_path}/empty", "show db")
    assert ran.out == "primitive db Dummy\n"
    assert "contains no objects; nothing was loaded (to empty the configuration, use 'erase')" in ran.err


def test_loading_a_log_file_stops_after_a_few_errors(cib: Path) -> None:
    cib.with_name("log").write_text("Jan 1 node1 started\n" * 1000)
    errors = run(cib, f"configure load update {cib.with_name('log')}").err
    assert errors.endswith("log:11: stopped after 10 errors: is this file in crm syntax?\n")


def test_a_terminal_does_not_show_a_nodes_empty_attribute_set(cib: Path, capsys, monkeypatch) -> None:
    cib.write_text(TWO_NODES.replace('uname="alpha"/>', 'uname="alpha"><instance_attributes id="empty"/></node>'))
    monkeypatch.setenv("CIB_file", str(cib))
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    assert main(["-D", "plain", "configure", "show", "alpha"]) == 0
    (line,) = capsys.readouterr().out.splitlines()
    assert line.startswith("node alpha")
