"""Configuration history, undo and rollback."""

from __future__ import annotations

import re
from html import unescape
from pathlib import Path

import pytest

from tests.unit.console import chromium
from tests.unit.console.browsing import looks_again
from tests.unit.console.clusters import SECRET
from tests.unit.console.pasts import Node, serving, with_power
from tests.unit.console.test_acting import HERE
from tests.unit.console.test_pages import words
from tests.unit.crmsh.samples import TWO_NODES

PREFERS = '<rsc_location id="db-on-beta" rsc="db" node="beta" score="100"/>'


@pytest.fixture(autouse=True)
def _zone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")


def scored(document: str, score: int) -> str:
    """How much db prefers beta."""
    return re.sub(r'(?<=node="beta" score=")\d+', str(score), document)


def option(document: str, name: str, value: str) -> str:
    """With another option of the cluster."""
    return document.replace("</cluster_property_set>", f'<nvpair id="o-{name}" name="{name}" value="{value}"/>'
                            "</cluster_property_set>")  # fmt: skip


def order(node: Node, address: str, title: str) -> str:
    """Press a button of a page and agree; returns what came of it, or why nothing did."""
    page = node.get(address).text
    link = re.search(rf'href="([^"]*)"[^>]*>{re.escape(title)}</a>', page)
    assert link is not None, words(page)
    asked = node.get(unescape(link[1])).text
    expect = re.search(r'name="expect" value="([^"]*)"', asked)
    assert expect is not None, words(asked)
    answer = node.post("/act", data={"expect": expect[1]}, headers=HERE)
    while looks_again(answer):
        answer = node.get(answer.url.path)
    return words(asked) + words(answer.text)


@pytest.fixture
def alpha(tmp_path: Path) -> Node:
    """Alice has changed a score, then bob an option."""
    node = Node(tmp_path, "alpha")
    document = node.committed(10, TWO_NODES)
    document = node.committed(20, scored(document, 200))
    node.committed(30, option(document, "stonith-timeout", "90s"), "bob", "cibadmin")
    return node


def test_versions_record_changes_user_and_client(alpha: Node) -> None:
    found = alpha.get("/api/v1/versions").json()["versions"]
    assert [(one["version"], one["changed"], one["user"], one["program"], one["node"]) for one in found] == [
        ("0.3", ["option stonith-timeout"], "bob", "cibadmin", "alpha"),
        ("0.2", ["db-on-beta"], "alice", "crm", "alpha"),
        ("0.1", [], "alice", "crm", "alpha"),
    ]
    lines = alpha.get("/api/v1/versions/0.2/changes").json()["lines"]
    assert lines == ["-location db-on-beta db 100: beta", "+location db-on-beta db 200: beta"]
    page = words(alpha.get("/history/versions").text)
    assert "10:00:30 Option stonith-timeout bob, with cibadmin on alpha version 0.3" in page
    assert alpha.get("/api/v1/versions/0.9/changes").status_code == 404


def test_the_status_page_shows_who_requested_standby_or_maintenance(tmp_path: Path) -> None:
    def standby(document: str, value: str) -> str:
        attribute = f'<instance_attributes id="s"><nvpair id="s-standby" name="standby" value="{value}"/>'
        return re.sub(r'(<node [^>]*uname="beta")/>', rf"\1>{attribute}</instance_attributes></node>", document)

    node = Node(tmp_path, "alpha")
    node.committed(10, TWO_NODES)
    node.committed(20, standby(TWO_NODES, "on"), "carol")
    node.committed(30, standby(TWO_NODES, "off"))
    assert "Since" not in words(node.get("/").text)
    document = node.committed(40, standby(TWO_NODES, "on"))
    document = node.committed(50, option(document, "maintenance-mode", "true"), "bob")
    document = node.committed(55, scored(document, 200), "carol")
    page = words(node.get("/").text)
    assert re.findall(r"crm (cluster start beta|maintenance off) Since .*?10:00.*?, by (\w+)", page) == [
        ("cluster start beta", "alice"),
        ("maintenance off", "bob"),
    ]
    node.cib.write_text(document.replace('epoch="6"', 'epoch="9"'))  # what came since is not kept here
    assert "Since" not in words(node.get("/").text)


def test_undo_preserves_later_changes(alpha: Node) -> None:
    told = order(alpha, "/history/versions/0.2", "Undo this change")
    assert told.startswith("Undo: db-on-beta (version 0.2)? No running resources will be interrupted.")
    assert "Done: Undo: db-on-beta (version 0.2)" in told
    now = alpha.cib.read_text()
    assert 'score="100"' in now
    assert 'name="stonith-timeout" value="90s"' in now


def test_undo_conflicts_name_the_later_change_and_user(alpha: Node) -> None:
    alpha.committed(40, scored(alpha.cib.read_text(), 300), "carol")
    before = alpha.cib.read_text()
    page = alpha.get("/history/versions/0.2").text
    assert (
        "This change cannot be undone on its own db-on-beta was changed again later: Changed db-on-beta carol, with crm"
        in words(page)
    )
    assert "Undo this change" not in page
    found = alpha.get("/api/v1/versions/0.2/changes").json()
    assert [(one["object"], one["by"][0]["version"]) for one in found["in_the_way"]] == [("db-on-beta", "0.4")]
    refused = alpha.get("/act?action=version.take-back&name=0.2")
    assert refused.status_code == 422
    assert "because a later change modified" in refused.text
    assert alpha.cib.read_text() == before
    assert "Done" in order(alpha, "/history/versions/0.4", "Undo this change")
    assert "Done" in order(alpha, "/history/versions/0.2", "Undo this change")
    assert 'score="100"' in alpha.cib.read_text()


def test_rollback_lists_and_undoes_all_later_changes(alpha: Node) -> None:
    assert "Rolling back undoes 2 later changes" in words(alpha.get("/history/versions/0.1").text)
    told = order(alpha, "/history/versions/0.1", "Roll back to this version")
    assert "Also undone: option stonith-timeout by bob (0.3)" in told
    assert "Also undone: db-on-beta by alice (0.2)" in told
    assert "Done: Roll back to version 0.1" in told
    now = alpha.cib.read_text()
    assert 'score="100"' in now
    assert "stonith-timeout" not in now
    alpha.committed(90, now)
    assert "Removed: option stonith-timeout, db-on-beta" in words(alpha.get("/history/versions").text)


def test_a_version_is_compared_with_now_and_with_another(alpha: Node) -> None:
    page = words(alpha.get("/history/versions/0.1?with=now").text)
    assert "Changes from version 0.1 to now" in page
    assert "+ stonith-timeout=90s" in page
    assert "+location db-on-beta db 200: beta" in page
    lines = alpha.get("/api/v1/versions/0.1/changes?with=0.2").json()["lines"]
    assert lines == ["-location db-on-beta db 100: beta", "+location db-on-beta db 200: beta"]
    assert "The configurations are identical." in words(alpha.get("/history/versions/0.3?with=now").text)
    assert alpha.get("/history/versions/0.1?with=0.9").status_code == 404


def test_undo_requires_viewing_the_version_first(alpha: Node) -> None:
    for action in ("take-back", "go-back"):
        refused = alpha.get(f"/act?action=version.{action}&name=0.2")
        assert refused.status_code == 404
        assert "Review version '0.2' first" in words(refused.text)
    asked = alpha.get("/api/v1/versions/0.2/changes").json()["orders"][0]
    shown = alpha.post("/api/v1/previews", json=asked, headers=HERE).json()
    assert shown["preview"]["changes"] == ["-location db-on-beta db 200: beta", "+location db-on-beta db 100: beta"]


def test_large_versions_are_evicted_from_the_undo_cache(alpha: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.frontend.history.rollback.KEPT_CHARACTERS_MAX", 1)
    for version in ("0.2", "0.3"):
        alpha.get(f"/history/versions/{version}")
    found = [alpha.get(f"/act?action=version.take-back&name={version}").status_code for version in ("0.2", "0.3")]
    assert found == [404, 200]


def test_unarchived_versions_are_combined(alpha: Node) -> None:
    (alpha.directory / "cib" / "cib-2.raw").unlink()
    assert alpha.get("/api/v1/versions/0.2/changes").json()["version"]["version"] == "0.3"
    page = words(alpha.get("/history/versions/0.2").text)
    assert "The versions between 0.1 and 0.3 were not archived" in page


def test_a_changed_password_is_masked_in_the_diff(tmp_path: Path) -> None:
    alpha = Node(tmp_path, "alpha")
    document = alpha.committed(10, with_power(TWO_NODES))
    alpha.committed(20, with_power(document, "another secret"))
    for path in ("/api/v1/versions/0.2/changes", "/history/versions/0.2", "/api/v1/versions/0.2/documents"):
        answer = alpha.get(path).text
        assert "******" in answer
        assert SECRET not in answer
        assert "another secret" not in answer
    assert "Done" in order(alpha, "/history/versions/0.2", "Undo this change")
    assert f'value="{SECRET}"' in alpha.cib.read_text()


def test_a_version_archived_on_another_node_can_be_undone(tmp_path: Path) -> None:
    alpha, beta = Node(tmp_path, "alpha"), Node(tmp_path, "beta")
    alpha.others = {"beta": beta}
    document = beta.committed(10, with_power(TWO_NODES))
    document = beta.committed(20, with_power(document, address="192.0.2.2"))
    document = beta.committed(30, with_power(document, "another secret", "192.0.2.2"))
    alpha.cib.write_text(document)
    assert "archived on beta" in words(alpha.get("/history/versions").text)
    page = words(alpha.get("/history/versions/0.3").text)
    assert "changed a password of power, and the old password is only available on beta" in page
    assert "Undo this change" not in page
    assert alpha.get("/act?action=version.take-back&name=0.3").status_code == 403
    assert "Done" in order(alpha, "/history/versions/0.2", "Undo this change")
    now = alpha.cib.read_text()
    assert 'value="192.0.2.1"' in now
    assert 'value="another secret"' in now, "what is in force stays"
    assert "******" not in now


def test_the_time_line_names_a_change_by_its_version(alpha: Node) -> None:
    page = alpha.get("/history?since=2026-03-01&until=2026-03-02").text
    assert "10:00:30 Option stonith-timeout bob, with cibadmin Show diff Log" in words(page)
    assert 'href="/history/versions/0.3"' in page


def test_a_large_configuration_is_compared_a_part_at_a_time(alpha: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.frontend.history.configuration_versions.READ_BYTES_MAX", 1)
    titles = [
        re.findall(r'href="/history/versions/0\.\d"><bdi>([^<]*)<', alpha.get("/history/versions").text) for _ in "12"
    ]
    assert titles == [
        ["Option stonith-timeout", "Version 0.2", "Oldest archived version"],
        ["Option stonith-timeout", "Changed db-on-beta", "Oldest archived version"],
    ]


@pytest.mark.skipif(chromium.PROGRAM is None, reason="there is no chromium (Debian: apt-get install chromium)")
def test_undo_takes_three_taps_on_a_phone(alpha: Node, tmp_path: Path) -> None:
    def press(window: chromium.Window, chosen: str) -> None:
        assert window.tell(f"document.querySelector({chosen!r}).offsetWidth > 0")
        assert window.tell("document.documentElement.scrollWidth <= innerWidth")
        window.tell(f"document.querySelector({chosen!r}).click()")

    with serving(alpha) as address, chromium.window(tmp_path / "home") as window:
        window.open(f"{address}/history/versions")
        window.wait_for("Oldest archived version")  # what is pressed stands before it
        press(window, 'a[href="/history/versions/0.2"]')
        window.wait_for("You will see a preview before anything changes.")
        press(window, 'a[href*="version.take-back"]')
        window.wait_for("Cancel")
        press(window, "main button.do")
        window.wait_for("Done: Undo")
        assert [each for each in window.complaints if "api/v1/events" not in each] == []
    assert 'score="100"' in alpha.cib.read_text()
