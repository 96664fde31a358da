"""Editing the configuration in drafts, through forms, crm syntax and XML."""

from __future__ import annotations

import re
from html import unescape
from pathlib import Path
from xml.sax.saxutils import quoteattr

import pytest

from manage.frontend.drafts.store import OF_EACH_MAX
from tests.unit.console.clusters import HOSTILE_TEXT, SECRET, WELL
from tests.unit.console.drafting import HERE, Editor
from tests.unit.crmsh.shell import run

SEE, APPLY = "Preview", "Apply"


@pytest.fixture
def editor(tmp_path: Path) -> Editor:
    return Editor(tmp_path / "cib.xml", WELL)


def test_one_value_of_a_resource_is_changed_in_three_steps(editor: Editor) -> None:
    assert editor.opens("/drafts/new?object=web").startswith("Edit web")
    told = editor.presses(SEE, meta__priority="7")
    assert told.startswith("Draft: web Nothing changes until you apply the draft.")
    assert "+ meta priority=7" in told
    assert "No running resources will be interrupted." in told
    assert editor.path.read_text() == WELL
    assert editor.presses(APPLY).startswith("Done: Apply the draft of web")
    assert 'name="priority" value="7"' in editor.path.read_text()
    assert "web applied" in editor.opens("/drafts")
    assert editor.follows("web").startswith("Applied This draft has been applied.")


def test_an_applied_draft_can_be_undone(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    editor.presses(SEE, meta__priority="7")
    editor.presses(APPLY)
    assert editor.follows("Undo").startswith("Undo: Apply the draft of web?")
    assert editor.presses("Undo: Apply the draft of web").startswith("Done")
    assert "priority" not in editor.path.read_text()


def test_a_draft_has_several_changes_which_are_undone_one_by_one(editor: Editor) -> None:
    editor.opens("/drafts/new?kind=primitive&agent=IPaddr2")
    editor.presses(SEE, id="vip", params__ip="192.0.2.7")
    editor.follows("Add more changes")
    editor.follows("Group")
    told = editor.presses(SEE, id="site", members="vip web")
    assert "Draft: site, vip" in told
    assert "+group site vip web" in told
    assert "start vip on n1" in told
    told = editor.presses("Undo: site")
    assert "group" not in told
    assert "+group site vip web" in editor.presses("Redo: site")
    assert "vip" in editor.presses("Remove from draft")
    editor.presses("Undo: site reverted")
    editor.presses(APPLY)
    assert editor.path.read_text().index('<group id="site">') < editor.path.read_text().index('<primitive id="vip"')
    assert "fail" not in editor.opens("/resources/vip")


def test_a_discarded_draft_can_be_restored(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    draft = editor.presses(SEE, meta__priority="7")
    assert "The draft of web was discarded." in editor.presses("Discard draft")
    assert editor.presses("Restore") == draft


def test_drafts_per_user_are_limited(editor: Editor) -> None:
    for number in range(OF_EACH_MAX):
        editor.opens("/drafts/new?object=web")
        editor.presses(SEE, meta__priority=str(number + 1))
    editor.opens("/drafts/new?object=web")
    told = editor.presses(SEE, meta__priority="99")
    assert f"You have reached the limit of {OF_EACH_MAX} drafts: apply or discard one first" in told
    assert editor.fields(SEE)["meta.priority"] == "99"


def test_validation_errors_preserve_input(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    told = editor.presses(SEE, meta__priority="much", meta__failure_timeout="", params__fake="typed")
    assert editor.status == 422
    assert "found 'much'" in told
    assert editor.fields(SEE)["params.fake"] == "typed"
    assert editor.fields(SEE)["meta.priority"] == "much"
    assert "+ params fake=typed" in editor.presses("Save anyway")
    assert editor.path.read_text() == WELL


@pytest.mark.parametrize(
    ("address", "typed", "line"),
    [
        ("object=web", {"params.fake": "a b"}, 'primitive web Dummy params fake="a b"'),
        ("object=web", {"meta.target-role": "Stopped"}, "primitive web Dummy meta target-role=Stopped"),
        (
            "kind=primitive&agent=Dummy",
            {"id": "new", "params+0.name": "strange", "params+0.value": "x=1"},
            'primitive new Dummy params strange="x=1"',
        ),
        (
            "kind=clone",
            {"id": "all", "members": "web", "meta.interleave": "1"},
            "clone all web meta interleave=1",
        ),
        ("kind=group", {"id": "g", "members": "web, job"}, "group g web job"),
        ("kind=location", {"id": "l", "resource": "web", "node": "n1", "score": "-inf"}, "location l web -inf: n1"),
        ("kind=colocation", {"id": "c", "resources": "web job", "score": ""}, "colocation c inf: web job"),
        ("kind=order", {"id": "first", "resources": "power ( web job )"}, "order first power ( web job )"),
        (
            "kind=order",
            {"id": "first", "resources": "power web", "order-kind": "Optional"},
            "order first Optional: power web",
        ),
        ("object=job-last", {"symmetrical": "false"}, "order job-last web job symmetrical=false"),
        ("kind=property", {"property.no-quorum-policy": "freeze"}, "property o: no-quorum-policy=freeze"),
        ("kind=rsc_defaults", {"rsc_defaults.migration-threshold": "3"}, "rsc_defaults d: migration-threshold=3"),
        ("kind=op_defaults", {"op_defaults.timeout": "1min"}, "op_defaults timeout=1min"),
        ("object=n1", {"attributes.standby": "on"}, "node 1: n1 attributes standby=on"),
    ],
)
def test_a_form_matches_the_equivalent_crm_command(
    tmp_path: Path, editor: Editor, address: str, typed: dict[str, str], line: str
) -> None:
    editor.opens(f"/drafts/new?{address}")
    editor.presses(SEE, **typed)
    assert editor.presses(APPLY).startswith("Done"), editor.page
    typed_in = tmp_path / "typed.xml"
    typed_in.write_text(WELL)
    (tmp_path / "line").write_text(line)
    assert not run(typed_in, "configure", f"load update {tmp_path / 'line'}", "commit").failed
    assert run(typed_in, "configure show").out == run(editor.path, "configure show").out


def test_form_lines_and_xml_are_the_same_object(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    editor.presses("crm syntax", meta__priority="7")
    assert editor.fields(SEE)["text"] == "primitive web Dummy \\\n\tmeta priority=7\n"
    editor.presses("XML", text="primitive web Dummy meta priority=7 op monitor interval=9s")
    text = editor.fields(SEE)["text"]
    assert '<op name="monitor" interval="9s" id="web-monitor-9s"/>' in text
    editor.presses("Form", text=text.replace('"9s"', '"8s"'))
    assert editor.fields(SEE)["op.0.interval"] == "8s"
    told = editor.presses(SEE)
    assert "op monitor interval=8s" in told
    assert editor.path.read_text() == WELL


def test_settings_without_a_field_are_preserved(editor: Editor) -> None:
    line = "primitive web Dummy params rule #uname eq n1 fake=one params fake=two op monitor interval=9 on-fail=block"
    run(editor.path, "configure", "delete web", line, "commit", force=True)
    editor.opens("/drafts/new?object=web")
    assert editor.fields(SEE)["params.fake"] == "two"
    editor.presses(SEE, params__fake="three")
    editor.presses(APPLY)
    text = run(editor.path, "configure show web").out
    assert all(part in text for part in ("#uname eq n1", "fake=one", "fake=three", "on-fail=block"))


@pytest.mark.parametrize("line", ["tag t web job", "fencing_topology power", "alert a /bin/true", "role r read cib"])
def test_objects_without_a_form_are_edited_as_text(editor: Editor, line: str) -> None:
    editor.opens("/drafts/new?kind=text")
    editor.presses(SEE, text=line)
    editor.follows("Edit")
    assert "Form" not in editor.buttons()
    assert editor.fields(SEE)["text"].split()[:2] == line.split()[:2]
    assert editor.presses(APPLY if APPLY in editor.buttons() else SEE)


def test_the_whole_configuration_is_edited_as_text(editor: Editor) -> None:
    editor.opens("/drafts/new?kind=all")
    text = editor.fields(SEE)["text"]
    assert "stonith-enabled=true" in text
    told = editor.presses(SEE, text=text.replace("primitive job Dummy\n", "").replace("order job-last web job\n", ""))
    assert "job primitive, removed" in told
    assert "job is stopped on n2" in told
    editor.presses(APPLY)
    assert 'id="job"' not in editor.path.read_text().partition("<status")[0]
    assert f'value="{SECRET}"' in editor.path.read_text()


def test_syntax_errors_are_reported_and_preserve_input(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web&view=text")
    told = editor.presses(SEE, text="primitive web Dummy params\nprimitve other Dummy")
    assert editor.status == 422
    assert "text:2: " in told
    assert "did you mean 'primitive'" in told
    assert "primitve other" in editor.fields(SEE)["text"]


@pytest.mark.parametrize(
    ("view", "text", "says"),
    [
        (
            "xml",
            '<primitive id="web"><primitive id="web"/></primitive>',
            "used by both the outer XML element and a resource inside it",
        ),
        ("xml", '<!DOCTYPE a [<!ENTITY b SYSTEM "file:///etc/hostname">]><primitive id="&b;"/>', "nvalid XML"),
        ("xml", "<cib/>", "<cib> is not an object of the configuration"),
        ("text", "primitive web Dummy params fake=\x01", "contains a control character"),
        ("text", "commit", "is a command, not an object"),
    ],
)
def test_invalid_objects_are_rejected(editor: Editor, view: str, text: str, says: str) -> None:
    editor.opens(f"/drafts/new?object=web&view={view}")
    assert says in editor.presses(SEE, text=text)
    assert editor.status == 422


def test_masked_secrets_survive_editing(editor: Editor) -> None:
    for view in ("form", "text", "xml"):
        editor.opens(f"/drafts/new?object=power&view={view}")
        assert SECRET not in editor.page
        fields = editor.fields(SEE)
        changed = {name: value.replace("n1 n2", "n2 n1") for name, value in fields.items()}
        editor.presses(SEE, **changed)
        assert SECRET not in editor.page
        draft = editor.address
        assert "Draft: power" in editor.presses(APPLY) or "Done" in editor.page
        assert 'value="n2 n1"' in editor.path.read_text()
        assert f'value="{SECRET}"' in editor.path.read_text()
        assert SECRET not in editor.opens(draft) + editor.page
        editor.path.write_text(WELL)


def test_a_changed_secret_is_masked_in_the_diff(editor: Editor) -> None:
    editor.opens("/drafts/new?object=power")
    told = editor.presses(SEE, params__password="another-secret")
    assert '- params password="******"' in told
    assert '+ params password="******"' in told
    assert "another-secret" not in editor.page
    editor.presses(APPLY)
    assert 'value="another-secret"' in editor.path.read_text()


def test_a_draft_is_restored_from_its_browser_backup(tmp_path: Path, editor: Editor) -> None:
    editor.opens("/drafts/new?object=power")
    editor.presses(SEE, params__password="another-secret", params__pcmk_host_list="n1")
    kept = re.search(r'data-kept="([^"]*)"', editor.page)
    assert kept is not None
    other = Editor(tmp_path / "other.xml", WELL)
    assert other.opens(editor.address).startswith("Draft not found")
    answer = other.browser.post("/drafts", data={"kept": unescape(kept[1])}, headers=HERE)
    told = other.sees(answer)
    assert '+ params password="******" pcmk_host_list=n1' in told.replace("- params", "+ params")
    assert "Password is masked as ******, and a mask cannot be stored" in told
    other.follows("Edit")
    other.presses(SEE, params__password="typed-again")
    other.presses(APPLY)
    assert 'value="n1"' in other.path.read_text()
    assert 'value="typed-again"' in other.path.read_text()


def test_hostile_text_is_escaped(tmp_path: Path) -> None:
    document = WELL.replace('value="shop"', f"value={quoteattr(HOSTILE_TEXT)}").replace('id="job-last"', 'id="a.b"')
    editor = Editor(tmp_path / "cib.xml", document)
    for address in ("/drafts", "/drafts/new?kind=property", "/drafts/new?kind=property&view=text", "/wizards"):
        editor.opens(address)
        assert "<script>alert" not in editor.page
    editor.opens("/drafts/new?object=web")
    editor.presses(SEE, params__fake=HOSTILE_TEXT, **{"params+0.name": "<b>x", "params+0.value": HOSTILE_TEXT})
    assert "<script>alert" not in editor.page
    assert "<b>x" not in editor.page


@pytest.mark.parametrize(
    ("address", "status", "says"),
    [
        ("/drafts/new?object=wbe", 404, "did you mean 'web'?"),
        ("/drafts/new?kind=clown", 400, "did you mean 'clone'?"),
        ("/drafts/new?kind=primitive&agent=nosuch:x", 404, "'nosuch' is not an agent class"),
        ("/drafts/12345678", 404, "Draft not found"),
        ("/wizards/apahce", 404, "did you mean 'apache'?"),
    ],
)
def test_unknown_names_are_reported(editor: Editor, address: str, status: int, says: str) -> None:
    answer = editor.browser.get(address)
    assert (answer.status_code, says in unescape(answer.text)) == (status, True), answer.text


def test_a_systemd_unit_has_no_parameter_fields(editor: Editor) -> None:
    told = editor.opens("/drafts/new?kind=primitive&agent=systemd:postfix@mail")
    assert "Parameters" not in told
    assert editor.fields(SEE)["id"] == "postfix-mail"
    assert "+primitive postfix-mail systemd:postfix@mail" in editor.presses(SEE)


def test_an_unknown_agent_has_generic_fields(editor: Editor) -> None:
    editor.opens("/drafts/new?kind=primitive&agent=ocf:nobody:Unknown")
    told = editor.presses(SEE, id="new", **{"params+0.name": "size", "params+0.value": "5"})
    assert "+ params size=5" in told
    assert "There is no provider 'nobody' on this node" in told
