"""An editor saves only its user's own edit, whatever changes while it is open."""

from __future__ import annotations

from pathlib import Path

import pytest

from manage.frontend.drafts import seen_versions
from tests.unit.console.clusters import WELL
from tests.unit.console.drafting import Editor
from tests.unit.console.test_draft_api import Program
from tests.unit.crmsh.shell import run

SEE, APPLY = "Preview", "Apply"


@pytest.fixture
def editor(tmp_path: Path) -> Editor:
    found = Editor(tmp_path / "cib.xml", WELL)
    other_user(found.path, "resource meta web set priority 1", "configure location home web 100: n1")
    return found


def other_user(path: Path, *lines: str) -> None:
    for line in lines:
        assert not run(path, line, force=True).failed


def configuration(path: Path) -> str:
    return run(path, "configure show").out


def restart(editor: Editor) -> None:
    """Replace the console by one that has no drafts or versions. The page stays open."""
    editor.browser = Editor(editor.path, editor.path.read_text()).browser


def edit_priority(editor: Editor, button: str = SEE) -> str:
    fields = editor.fields(SEE)
    if "text" not in fields:
        return editor.presses(button, meta__priority="7")
    text = fields["text"].replace("priority=1", "priority=7").replace('"priority" value="1"', '"priority" value="7"')
    return editor.presses(button, text=text)


EDITORS = ("kind=all", "object=web", "object=web&view=text", "object=web&view=xml")


@pytest.mark.parametrize("query", EDITORS)
@pytest.mark.parametrize("in_draft", [False, True])
def test_unrelated_changes_are_preserved(editor: Editor, query: str, in_draft: bool) -> None:
    address = "/drafts/new"
    if in_draft:
        editor.opens("/drafts/new?object=web")
        editor.presses(SEE, params__fake="earlier")
        address = f"{editor.address}/edit"
    editor.opens(f"{address}?{query}")
    other_user(editor.path, "configure location away job 5: n2", "resource meta web set resource-stickiness 9")
    assert edit_priority(editor).startswith("Draft: web Nothing changes")
    assert editor.presses(APPLY).startswith("Done")
    text = configuration(editor.path)
    assert all(part in text for part in ("location away", "resource-stickiness=9", "priority=7")), text
    assert ("fake=earlier" in text) == in_draft


@pytest.mark.parametrize("query", EDITORS)
def test_a_change_of_the_same_value_is_a_conflict(editor: Editor, query: str) -> None:
    editor.opens(f"/drafts/new?{query}")
    other_user(editor.path, "resource meta web set priority 3")
    assert "- meta priority=3 + meta priority=7" in edit_priority(editor)
    assert APPLY not in editor.buttons()


def test_a_deleted_object_is_a_conflict_that_keeps_the_input(editor: Editor) -> None:
    editor.opens("/drafts/new?object=home")
    other_user(editor.path, "configure delete home")
    assert "Lines with + are yours. +location home web 50: n1" in editor.presses(SEE, score="50")


def test_a_removal_conflicts_with_a_change_of_the_object(editor: Editor) -> None:
    editor.opens("/drafts/new?object=home")
    other_user(editor.path, "configure set home.score 5")
    assert "Conflict: another user has also changed rsc_location home" in editor.presses("Remove home")


def test_a_conflict_is_resolved_only_for_the_value_that_was_shown(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    other_user(editor.path, "resource meta web set priority 3")
    edit_priority(editor)
    other_user(editor.path, "resource meta web set priority 4")
    assert "- meta priority=4 + meta priority=7" in editor.presses("Keep yours")


def test_a_form_keeps_its_version_and_custom_attributes_after_an_error(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    other_user(editor.path, "resource meta web set priority 3")
    rows = {f"meta+{n}.{key}": f"{key}{n}" for n in range(3) for key in ("name", "value")}
    assert "One value is invalid" in editor.presses(SEE, **rows, **{"op.monitor.interval": "often"})
    editor.presses(SEE, **{"op.monitor.interval": "9s"})
    editor.presses(APPLY)
    assert "priority=3 name0=value0 name1=value1 name2=value2" in configuration(editor.path)


def test_a_new_object_can_refer_to_a_newer_one(editor: Editor) -> None:
    editor.opens("/drafts/new?kind=group")
    other_user(editor.path, "configure primitive late Dummy")
    assert "+group g late" in editor.presses(SEE, id="g", members="late")


@pytest.mark.parametrize(
    ("address", "typed", "says"),
    [
        ("/drafts/new?kind=primitive&agent=Dummy", {"id": "twin"}, "Conflict"),
        ("/drafts/new?kind=text", {"text": "primitive twin Dummy"}, "Conflict"),
        ("/wizards/virtual-ip", {"id": "twin", "ip": "192.0.2.7"}, "the id 'twin' is in use"),
    ],
)
def test_a_new_object_does_not_replace_a_newer_one(editor: Editor, address: str, typed: dict, says: str) -> None:
    editor.opens(address)
    other_user(editor.path, "configure primitive twin Stateful")
    assert says in editor.presses(SEE, **typed)
    assert APPLY not in editor.buttons()


def test_an_unchanged_object_is_saved_after_a_restart(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    other_user(editor.path, "configure location away job 5: n2")
    restart(editor)
    assert edit_priority(editor).startswith("Draft: web Nothing changes")


@pytest.mark.parametrize(("query", "says"), [("kind=all", "priority=7"), ("object=web", "priority: 7")])
def test_the_input_is_returned_if_its_version_is_lost(editor: Editor, query: str, says: str) -> None:
    editor.opens(f"/drafts/new?{query}")
    other_user(editor.path, "resource meta web set resource-stickiness 9")
    restart(editor)
    told = edit_priority(editor)
    assert told.startswith("Your edit was not saved")
    assert says in told
    assert editor.follows("Open the current version in a new tab").startswith("Edit")


def test_the_input_is_returned_if_its_draft_is_lost(editor: Editor) -> None:
    editor.opens("/drafts/new?object=job")
    editor.presses(SEE, meta__priority="2")
    editor.opens(f"{editor.address}/edit?object=power")
    restart(editor)
    told = editor.presses(SEE, params__ip="192.0.2.9", params__password="typed-secret")
    assert "ip: 192.0.2.9" in told
    assert "typed-secret" not in editor.page


def test_a_second_tab_does_not_revert_the_first(editor: Editor) -> None:
    editor.opens("/drafts/new?object=job")
    editor.presses(SEE, meta__priority="2")
    draft = editor.address
    editor.opens(f"{draft}/edit?kind=all")
    second_tab = editor.page
    editor.opens(f"{draft}/edit?object=home")
    editor.presses(SEE, score="5")
    editor.page = second_tab
    assert edit_priority(editor).startswith("Your edit was not saved")
    assert "+location home web 5: n1" in editor.opens(draft)


def test_live_updates_do_not_displace_the_version(editor: Editor, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(seen_versions, "VERSIONS_MAX", 1)
    editor.opens("/drafts/new?kind=all")
    other_user(editor.path, "configure location away job 5: n2")
    editor.browser.get("/drafts/new?kind=all", headers={"sec-fetch-dest": "empty"})
    assert edit_priority(editor).startswith("Draft: web Nothing changes")


def test_a_form_that_is_sent_again_with_other_values_is_saved(editor: Editor) -> None:
    editor.opens("/drafts/new?object=web")
    form = editor.page
    edit_priority(editor)
    editor.page = form
    assert "priority=8" in editor.presses(SEE, meta__priority="8")


@pytest.mark.parametrize("source", ["configuration", "draft"])
def test_the_api_merges_an_object_that_was_read_and_sent_back(tmp_path: Path, source: str) -> None:
    program = Program(tmp_path / "cib.xml")
    here = f"drafts/{program.asks('POST', 'drafts', status=201)['id']}"
    address = "configuration/web" if source == "configuration" else f"{here}/objects/web"
    text = program.asks("GET", address, accept="text/x-crm").strip() + " params fake=mine"
    query = f"?base={program.etag}" if source == "configuration" else ""
    other_user(program.path, "resource meta web set priority 3")
    program.asks("PUT", f"{here}/objects/web{query}", text, content_type="text/x-crm")
    merged = program.asks("GET", f"{here}/objects/web")
    assert (merged["params"], merged["meta"]) == ({"fake": "mine"}, {"priority": "3"})


def test_the_api_rejects_an_unknown_version(tmp_path: Path) -> None:
    program = Program(tmp_path / "cib.xml")
    assert "0.4 is not available" in program.asks("POST", "drafts?base=0.4", "primitive web Dummy", 412)["title"]
    assert program.asks("GET", "drafts")["drafts"] == []


def test_two_parameters_of_one_resource_conflict_as_in_the_shell(editor: Editor) -> None:
    other_user(editor.path, "resource param web set fake old")
    editor.opens("/drafts/new?object=web")
    other_user(editor.path, "resource param web set state /run/theirs")
    told = editor.presses(SEE, params__fake="mine")
    assert '- params fake=old state="/run/theirs" + params fake=mine' in told
    assert APPLY not in editor.buttons()
