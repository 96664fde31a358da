"""Concurrent configuration changes are merged, and the user resolves conflicts."""

from __future__ import annotations

import asyncio
import re
from pathlib import Path

import httpx2
import pytest

from tests.unit.console.clusters import WELL
from tests.unit.console.drafting import Editor
from tests.unit.console.living import HOST, house, user_line
from tests.unit.crmsh.shell import run

SEE, APPLY = "Preview", "Apply"


@pytest.fixture
def editor(tmp_path: Path) -> Editor:
    """Has a draft in which the priority of web is 7."""
    editor = Editor(tmp_path / "cib.xml", WELL)
    editor.opens("/drafts/new?object=web")
    editor.presses(SEE, meta__priority="7")
    return editor


def somebody_else(editor: Editor, *lines: str) -> str:
    """Commits something; returns what the page of the draft says then."""
    assert not run(editor.path, "configure", *lines, "commit", force=True).failed
    return editor.opens(editor.address)


def shown(editor: Editor) -> str:
    return run(editor.path, "configure show").out


def test_other_users_changes_are_preserved(editor: Editor) -> None:
    told = somebody_else(editor, "primitive other Dummy", "property o: cluster-name=new")
    assert "other" not in told
    editor.presses(APPLY)
    text = shown(editor)
    assert all(part in text for part in ("priority=7", "primitive other", "cluster-name=new")), text


def test_different_attributes_of_a_resource_are_merged(editor: Editor) -> None:
    somebody_else(editor, "rsc_defaults d: priority=1", "delete job-last", "location l web 5: n1")
    run(editor.path, "resource meta web set is-managed false")
    assert "Conflict" not in editor.opens(editor.address)
    editor.presses(APPLY)
    assert "priority=7" in shown(editor)
    assert "is-managed=false" in shown(editor)


@pytest.mark.parametrize(("button", "result"), [("Keep theirs", "priority=3"), ("Keep yours", "priority=7")])
def test_conflicts_must_be_resolved_before_applying(editor: Editor, button: str, result: str) -> None:
    run(editor.path, "resource meta web set priority 3")
    editor.opens("/drafts/new?object=job")
    draft = editor.follows("continue in that draft")
    editor.presses(SEE, meta__priority="9")
    told = editor.opens(editor.address)
    assert draft.startswith("Edit job")
    assert "Conflict: another user has also changed primitive web" in told
    assert editor.page.count("/edit?object=web") == 2
    assert "Lines with + are yours. primitive web Dummy - meta priority=3 + meta priority=7 Keep theirs" in told
    assert "Original version primitive web Dummy" in told
    assert "Resolve the conflicts before you apply the draft." in told
    assert APPLY not in editor.buttons()
    assert "Conflict" not in editor.presses(button)
    editor.presses(APPLY)
    assert result in shown(editor)
    assert "priority=9" in shown(editor)


@pytest.mark.parametrize(("button", "port"), [("Keep theirs", "5434"), ("Keep yours", "5433")])
def test_a_group_conflict_covers_only_values_changed_by_both(editor: Editor, button: str, port: str) -> None:
    somebody_else(
        editor, *(f"primitive {each}" for each in ("db Dummy fake=5432", "www Dummy fake=old", "ip Dummy fake=1"))
    )
    somebody_else(editor, "group shop ip db www")
    for name, before, after in (("db", "5432", "5433"), ("ip", "fake=1", "fake=2")):
        editor.opens(f"{editor.address}/edit?object={name}")
        editor.presses("crm syntax")
        editor.presses(SEE, text=editor.fields(SEE)["text"].replace(before, after))
    run(editor.path, "resource param db set fake 5434")
    run(editor.path, "resource param www set fake new")
    told = editor.opens(editor.address)
    assert "are yours. primitive db Dummy - params fake=5434 + params fake=5433 Keep theirs" in told
    editor.presses(button)
    editor.presses(APPLY)
    assert sorted(re.findall(r"fake=(\w+)", shown(editor))) == ["2", port, "new"]


def test_a_conflict_can_be_merged_manually(editor: Editor) -> None:
    run(editor.path, "resource meta web set priority 3")
    editor.opens(editor.address)
    editor.follows("Merge manually")
    assert editor.fields(SEE)["meta.priority"] == "7"
    assert "Conflict" not in editor.presses(SEE, meta__priority="5")
    editor.presses(APPLY)
    assert "priority=5" in shown(editor)


def test_undo_preserves_other_users_changes(editor: Editor) -> None:
    editor.follows("Add more changes")
    editor.follows("job")
    editor.presses(SEE, meta__priority="9")
    somebody_else(editor, "primitive other Dummy")
    editor.presses("Undo: job")
    editor.presses(APPLY)
    assert "primitive other" in shown(editor)
    assert "priority=7" in shown(editor)
    assert "priority=9" not in shown(editor)


def test_an_applied_draft_does_not_conflict_with_later_changes(editor: Editor) -> None:
    draft = editor.address
    editor.presses(APPLY)
    run(editor.path, "resource meta web set priority 3")
    assert editor.opens(draft).startswith("Applied This draft has been applied.")
    editor.follows("Add more changes")
    editor.follows("job")
    told = editor.presses(SEE, meta__priority="9")
    assert told.startswith("Draft: job")
    assert "Conflict" not in told
    editor.presses(APPLY)
    assert "priority=3" in shown(editor)
    assert "priority=9" in shown(editor)


def test_a_concurrent_deletion_is_a_conflict(editor: Editor) -> None:
    told = somebody_else(editor, "delete web")
    assert "Lines with + are yours. +primitive web Dummy" in told
    assert "This draft changes nothing" in editor.presses("Keep theirs")


def test_a_commit_after_the_preview_is_not_overwritten(editor: Editor) -> None:
    run(editor.path, "resource meta web set priority 3")
    told = editor.presses(APPLY)
    assert "another user has changed primitive web: resolve the conflict in the draft" in told.lower()
    assert "priority=3" in shown(editor)


def test_a_draft_changed_after_its_preview_is_rejected(editor: Editor) -> None:
    shown_first, draft = editor.page, editor.address
    editor.opens(f"{draft}/edit?object=web")
    editor.presses(SEE, meta__priority="8")
    editor.page = shown_first
    assert "the draft has changed since the preview" in editor.presses(APPLY).lower()
    assert editor.path.read_text() == WELL


def test_pressing_twice_applies_once_and_saves_once(editor: Editor) -> None:
    editor.opens("/drafts/new?kind=primitive&agent=Dummy")
    draft = editor.presses(SEE, id="new")
    assert editor.sends_again() == draft
    first = editor.presses(APPLY)
    epoch = editor.path.read_text().partition(' epoch="')[2].partition('"')[0]
    assert editor.sends_again() == first
    assert f' epoch="{epoch}"' in editor.path.read_text()


def test_overlapping_drafts_reveal_only_the_other_user_name(tmp_path: Path) -> None:
    async def drafts(browser: httpx2.AsyncClient, user: str, line: str) -> dict:
        await browser.post("/login", data={"user": user, "password": user, "to": "/"}, headers={"origin": HOST})
        answer = await browser.post("/api/v1/drafts", content=line, headers={"origin": HOST})
        assert answer.status_code == 201, answer.text
        return answer.json()

    async def play() -> None:
        users = user_line("alice", "alice") + user_line("bob", "bob")
        async with house(tmp_path, WELL, users) as here, here.browser() as first, here.browser() as second:
            hers = await drafts(first, "alice", "primitive web Dummy meta priority=1")
            his = await drafts(second, "bob", "primitive web Dummy meta priority=2\nprimitive own Dummy")
            assert {each["name"]: each["also"] for each in his["objects"]} == {"web": ["alice"], "own": []}
            for method in ("GET", "DELETE"):
                answer = await second.request(method, f"/api/v1/drafts/{hers['id']}", headers={"origin": HOST})
                assert answer.status_code == 404
            assert [each["names"] for each in (await first.get("/api/v1/drafts")).json()["drafts"]] == [["web"]]

    asyncio.run(play())
