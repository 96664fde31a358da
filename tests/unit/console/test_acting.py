"""Console actions are previewed, confirmed, run once and can be undone."""

from __future__ import annotations

import re
from html import unescape
from pathlib import Path

import pytest

from tests.unit.console.browsing import HOST, Browser, looks_again
from tests.unit.console.clusters import SECRET, SICK, WELL
from tests.unit.console.test_pages import words

HERE = {"origin": f"http://{HOST}"}


class Person:
    """Somebody with a browser that runs no scripts."""

    def __init__(self, path: Path, document: str) -> None:
        self.path = path
        self.browser = Browser(path, document)

    def opens(self, address: str) -> str:
        """What the page says, and its forms and links."""
        self.page = self.browser.get(address).text
        return words(self.page)

    def link(self, title: str) -> str:
        """Where a link of the page leads."""
        found = re.search(rf'href="([^"]*)"[^>]*>{re.escape(title)}</a>', self.page)
        assert found is not None, words(self.page)
        return unescape(found[1])

    def agrees(self) -> str:
        """Press the button below the consequences, and look until it is done."""
        expect = re.search(r'name="expect" value="([^"]*)"', self.page)
        assert expect is not None, words(self.page)
        answer = self.browser.post("/act", data={"expect": expect[1]}, headers=HERE)
        while looks_again(answer):
            answer = self.browser.get(answer.url.path)
        self.page = answer.text
        return words(self.page)


def test_stop_and_undo(tmp_path: Path) -> None:
    person = Person(tmp_path / "cib.xml", WELL)
    person.opens("/resources/web")
    told = person.opens(person.link("Stop"))
    assert told.startswith("Stop web? These resources will stay down job will stay down: it depends on web")
    assert "This will interrupt running resources web is stopped on n1 job is stopped on n2" in told
    assert "Command line crm resource stop web" in told
    assert person.path.read_text() == WELL
    assert person.agrees().startswith("Done: Stop web")
    assert "stop requested" in person.browser.get("/resources/web").text
    told = person.opens(person.link("Undo"))
    assert told.startswith("Undo: Stop web? No running resources will be interrupted.")
    assert person.agrees().startswith("Done: Undo: Stop web")
    assert "target-role" not in person.path.read_text()
    assert "No problem was found" in person.opens("/")


def test_a_finding_offers_its_remedy_as_a_button(tmp_path: Path) -> None:
    person = Person(tmp_path / "cib.xml", SICK)
    assert "Fix the cause, then clear the failure. Clean up web" in person.opens("/")
    told = person.opens(person.link("Clean up web"))
    assert "The cluster will then start web on n2" in told
    person.agrees()
    assert "fail-count" not in person.path.read_text()


def test_a_move_takes_two_clicks_and_offers_the_other_nodes(tmp_path: Path) -> None:
    person = Person(tmp_path / "cib.xml", WELL)
    person.opens("/")
    told = person.opens(person.link("Move"))
    assert told.startswith("Move web? This will interrupt running resources web is down while it moves from n1 to n2")
    assert "Or move it to n2 Command line" in told
    told = person.opens(person.link("n2"))
    assert told.startswith(
        "Move web to n2? This will interrupt running resources web is down while it moves from n1 to n2"
    )
    assert "crm resource clear web" in person.agrees()


def test_new_interruptions_require_a_new_confirmation(tmp_path: Path) -> None:
    person = Person(tmp_path / "cib.xml", WELL.replace('first="web" then="job"', 'first="power" then="job"'))
    assert "job is stopped" not in person.opens("/act?action=resource.stop&name=web")
    shown = person.page
    person.path.write_text(WELL)
    assert "It would now interrupt more resources than the previous preview showed." in person.agrees()
    assert person.path.read_text() == WELL
    assert person.agrees().startswith("Done")
    person.page = shown
    assert person.agrees()  # asks again, since it is not what was done


def test_a_repeated_confirmation_runs_once(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    order = {"action": "node.standby", "name": "n1"}
    shown = browser.post("/api/v1/previews", json=order, headers=HERE).json()
    assert shown["preview"]["interrupts"] != []
    jobs = [browser.post("/api/v1/actions", json={"expect": shown["expect"]}, headers=HERE).json() for _ in range(2)]
    assert jobs[0]["id"] == jobs[1]["id"]
    while browser.get(f"/api/v1/jobs/{jobs[0]['id']}").json()["state"] == "working":
        pass
    assert (tmp_path / "cib.xml").read_text().count('name="standby"') == 1


@pytest.mark.parametrize(
    ("order", "status", "says"),
    [
        ({"action": "resource.stpo", "name": "web"}, 400, "did you mean 'resource.stop'?"),
        ({"action": "resource.stop"}, 400, "expected the name of a resource"),
        ({"action": "resource.stop", "name": "wbe"}, 404, "did you mean 'web'?"),
        ({"action": "node.standby", "name": "n9"}, 404, "n9"),
        ({"action": "resource.restart", "name": "web"}, 422, "needs a running cluster"),
        ({"action": "resource.move", "name": "web", "node": "n1"}, 422, "is already running on n1"),
        ({"name": "web"}, 400, "action"),
    ],
)
def test_invalid_actions_are_rejected_with_a_reason(
    tmp_path: Path, order: dict[str, str], status: int, says: str
) -> None:
    answer = Browser(tmp_path / "cib.xml", WELL).post("/api/v1/previews", json=order, headers=HERE)
    assert (answer.status_code, says in answer.json()["title"]) == (status, True), answer.text


def test_forged_and_foreign_confirmations_are_rejected(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    shown = browser.post("/api/v1/previews", json={"action": "cluster.maintenance"}, headers=HERE).json()
    assert browser.post("/act", data={"expect": shown["expect"]}).status_code == 403  # no page of ours
    for wrong in ("", "x" * 80, shown["expect"][:-8] + "AAAAAAAA"):
        assert browser.post("/act", data={"expect": wrong}, headers=HERE).status_code == 400
    other = Browser(tmp_path / "other.xml", WELL)
    assert other.post("/act", data={"expect": shown["expect"]}, headers=HERE).status_code == 400
    assert (tmp_path / "cib.xml").read_text() == WELL


def test_a_read_only_file_has_no_buttons(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.access", lambda path, mode: False)
    person = Person(tmp_path / "cib.xml", SICK)
    assert "cib.xml is not writable" in unescape(person.browser.get("/").text)
    assert 'href="/act' not in person.browser.get("/").text + person.browser.get("/resources/web").text
    assert person.browser.get("/act?action=resource.stop&name=web").status_code == 403


def test_secrets_are_masked_in_the_preview_diff(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    shown = browser.post("/api/v1/previews", json={"action": "resource.stop", "name": "power"}, headers=HERE)
    assert "target-role=Stopped" in shown.text
    assert SECRET not in shown.text
