"""The event timeline merges all nodes' history and reports missing nodes."""

from __future__ import annotations

import gzip
import re
from html import unescape
from pathlib import Path

import pytest
from starlette.testclient import TestClient

from console.web.application import application
from console.web.local_login import LocalAuthenticator
from console.web.security_middleware import RequestGuard
from ipc.log.record import Note
from manage.frontend.cib_source import ClusterOrigin, open_origin
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.page_render_thread import PageThread
from manage.health import assessment
from tests.unit.console import chromium
from tests.unit.console.browsing import HOST
from tests.unit.console.clusters import HOSTILE_TEXT, SECRET
from tests.unit.console.pasts import FRAME, Node, serving, with_power
from tests.unit.console.test_pages import words
from tests.unit.crmsh.past import BEGAN, BETA_IS_BACK, PastNode
from tests.unit.crmsh.samples import TWO_NODES

ORDERS = {1: ["db_stop_0 on alpha", "db_start_0 on beta", "db_monitor_10000 on beta"]}


@pytest.fixture(autouse=True)
def _zone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")


def play(alpha: PastNode, beta: PastNode) -> None:
    """Beta was lost, came back, and got db; alpha was the DC."""
    alpha.wrote(30, Note("notice", "peer.lost", "beta is lost: nothing was heard for 1000 ms", {"peer": "beta"}), "x")
    alpha.decided(60, BETA_IS_BACK, took=95)
    alpha.wrote(61, Note("notice", "order", "db_stop_0 on alpha", {"transition": 1}))
    alpha.wrote(62, Note("notice", "order", "db_start_0 on beta", {"transition": 1}))
    beta.wrote(
        63, Note("warning", "operation.failed", "db: start failed (1); it said: no disk", {"resource": "db"}), "x"
    )
    fields = {"user": "root", "acts_for": "bob", "program": "console", "version": "0.7.0"}
    said = "done for console.7 (root for bob on beta): change the CIB: modify nvpair x"
    beta.wrote(64, Note("notice", "tool.changed", said, fields))


@pytest.fixture
def cluster(tmp_path: Path) -> tuple[Node, Node]:
    alpha, beta = Node(tmp_path, "alpha"), Node(tmp_path, "beta")
    alpha.others, beta.others = {"beta": beta}, {"alpha": alpha}
    play(alpha.past, beta.past)
    return alpha, beta


TOLD = [
    ("change", "Changed nvpair x", "bob"),
    ("failure", "db: start failed (1); it said: no disk", ""),
    ("transition", "Moved db from alpha to beta", ""),
    ("node", "beta was lost", ""),
]


def let_in(origin: ClusterOrigin) -> TestClient:
    """The console of a file or report, as `crm console` serves it."""
    words_of_terminal: list[str] = []
    entrance = LocalAuthenticator(SnapshotCache(origin, assessment), "pk", words_of_terminal.append)
    browser = TestClient(RequestGuard(application(PageThread()), [HOST], entrance), f"http://{HOST}")
    browser.get(f"/enter/{words_of_terminal[-1]}")
    return browser


def told(node: TestClient, rest: str = "") -> list[tuple[str, str, str]]:
    """What the time line has, the newest first."""
    answer = node.get(f"/api/v1/history?{FRAME}{rest}").json()
    return [(each["kind"], each["text"], each["user"]) for each in answer["happenings"]]


def test_all_nodes_return_the_same_timeline(cluster: tuple[Node, Node]) -> None:
    alpha, beta = cluster
    assert told(alpha) == told(beta) == TOLD
    page = words(alpha.get(f"/history?{FRAME}").text)
    assert "10:01:00 Moved db from alpha to beta 1 min 35 s, complete Transition details Log" in page
    assert "10:01:04 Changed nvpair x bob, in the console" in page
    assert "is missing" not in page
    assert all("here=1" in path for path in alpha.asked), "who is asked asks nobody else"


def test_an_unresponsive_node_is_reported_and_then_skipped(cluster: tuple[Node, Node]) -> None:
    alpha, _ = cluster
    alpha.others.clear()
    page = words(alpha.get(f"/history?{FRAME}").text)
    assert "History from beta is missing: it does not answer within 3 s" in page
    assert "Moved db from alpha to beta" in page
    missing = alpha.get(f"/api/v1/transitions?{FRAME}").json()["missing"]
    assert [each["node"] for each in missing] == ["beta"]


def test_the_timeline_filters_by_type_text_and_time(cluster: tuple[Node, Node]) -> None:
    alpha, _ = cluster
    assert told(alpha, "&kind=failure&kind=node") == [TOLD[1], TOLD[3]]
    assert told(alpha, "&text=BOB") == [TOLD[0]]
    assert alpha.get(f"/api/v1/history?since={BEGAN}&until={BEGAN + 31}").json()["happenings"][0]["text"] == TOLD[3][1]
    day = "since=2026-03-01T10:01&until=2026-03-01+10:01:01"
    assert [each["text"] for each in alpha.get(f"/api/v1/history?{day}").json()["happenings"]] == [TOLD[2][1]]
    for wrong in ("since=soon", "kind=none", f"since={BEGAN + 9}&until={BEGAN}"):
        assert alpha.get(f"/history?{wrong}").status_code == 400


def test_one_click_leads_to_the_reasons_and_to_the_log(cluster: tuple[Node, Node]) -> None:
    for node in cluster:
        page = words(node.get("/history/transitions/alpha:pe-input-0").text)
        assert page.startswith("Moved db from alpha to beta")
        assert "Preceding events 10:00:30 beta was lost Planned actions" in page
        assert "Start db on beta Why?" in page
        why = words(node.get("/history/transitions/alpha:0/db").text)
        assert "db will start on beta because it has its highest score there (100, alpha: 0)" in why
        form = node.get("/history/transitions/alpha:0/why?resource=db&node=alpha")
        assert form.url.path.endswith("/db")
        assert "Why not on alpha" in words(form.text)
        lines = node.get(f"/api/v1/log?since={BEGAN + 60}&until={BEGAN + 64}").json()["lines"]
        assert [line["node"] for line in lines] == ["alpha", "alpha", "alpha", "alpha", "beta"]
        assert "no disk" in words(node.get(f"/history/log?since={BEGAN}&until={BEGAN + 90}&node=beta").text)
        assert node.get("/api/v1/transitions/alpha:9").status_code == 404
        assert node.get("/api/v1/transitions/gamma:0").status_code == 404
        assert node.get("/api/v1/transitions/0").status_code == 400


def test_pagination_loses_no_events(tmp_path: Path) -> None:
    alpha = Node(tmp_path, "alpha")
    for second in range(450):
        alpha.past.add(
            second * 2, f"2026-03-01 10:{second // 30:02}:{second % 30 * 2:02} alpha x[1] error: fault {second}"
        )
    found: list[str] = []
    address = f"/api/v1/history?{FRAME}"
    while True:
        answer = alpha.get(address).json()
        found += [each["text"] for each in answer["happenings"]]
        if not answer["more"]:
            break
        address = f"/api/v1/history?since={int(BEGAN)}&until={answer['since']}"
    assert found == [f"Fault {number}" for number in reversed(range(450))]


def test_repeated_events_are_merged(tmp_path: Path) -> None:
    alpha = Node(tmp_path, "alpha")
    for second in range(0, 50, 10):
        alpha.past.wrote(second, Note("warning", "link.send_failed", "eth0 is full", {"link": "eth0"}))
        alpha.past.wrote(second + 1, Note("notice", "peer.lost", "lost", {"peer": "beta"}))
    assert [text for _, text, _ in told(alpha)].count("beta was lost") == 5, "each loss counts for itself"
    assert "10:00:40 eth0 is full 5 times since 10:00:00" in words(alpha.get(f"/history?{FRAME}").text)


def test_users_without_log_access_see_the_operation_history(cluster: tuple[Node, Node]) -> None:
    alpha, beta = cluster
    alpha.refuses = "logs are for those who may read the whole configuration"
    page = words(alpha.get(f"/history?{FRAME}").text)
    assert "Logs are for those who may read the whole configuration" in page
    assert "Operations recorded in the CIB" in page
    assert "no disk" not in page
    assert beta.asked == []
    for path in ("history", "log", "transitions", "transitions/alpha:0", "versions", "versions/0.1/changes"):
        assert alpha.get(f"/api/v1/{path}").status_code == 403, path
    for path in ("log", "versions", "transitions/alpha:0", "transitions/beta:0/db", "versions/0.1"):
        assert alpha.get(f"/history/{path}").status_code == 403, path


def test_hostile_text_is_escaped_and_secrets_are_masked(tmp_path: Path) -> None:
    alpha = Node(tmp_path, "alpha")
    long = "x" * 10_000
    alpha.past.add(1, f"2026-03-01 10:00:01 alpha evil[1] error: {HOSTILE_TEXT} {long} password=open-sesame")
    alpha.past.wrote(2, Note("notice", "peer.lost", "lost", {"peer": HOSTILE_TEXT}))
    for path in (f"/history?{FRAME}", f"/history/log?{FRAME}"):
        page = alpha.get(path).text
        assert "<script>alert" not in page
        assert "&lt;script&gt;alert(1)&lt;/script&gt;\u202e" in page
        assert "open-sesame" not in page
    assert long in alpha.get(f"/history/log?{FRAME}").text
    assert long not in alpha.get(f"/history?{FRAME}").text
    assert "open-sesame" not in alpha.get(f"/api/v1/log?{FRAME}").text
    for text in (f"text={'a' * 3000}", "text=%3Cscript%3E", "text=%22%3E%3Cb%3E"):
        assert "<b>" not in alpha.get(f"/history?{FRAME}&{text}").text


def test_a_report_has_a_timeline_and_names_missing_nodes(tmp_path: Path) -> None:
    report = tmp_path / "report"
    parts = [PastNode(report / name / "ha-log.txt", report / name / "pengine", name) for name in ("alpha", "beta")]
    play(*parts)
    parts[0].decided(90, TWO_NODES.replace('epoch="5"', 'epoch="6"').replace('score="100"', 'score="200"'))
    parts[1].wrote(3000, Note("notice", "peer.lost", "alpha is lost", {"peer": "alpha"}))
    with open_origin(report, str(report)) as origin:
        browser = let_in(origin)
        for address in ("/api/v1/history", "/api/v1/history?since=1h"):  # the logs go on after the last document
            assert browser.get(address).json()["happenings"][0]["text"] == "alpha was lost"
        assert [text for _, text, _ in told(browser)][-3:] == [text for _, text, _ in TOLD][-3:]
        page = words(browser.get("/history/versions").text)
        assert "db-on-beta" in page
        assert "+location db-on-beta db 200: beta" in browser.get("/api/v1/versions/0.6/changes").json()["lines"]
        assert browser.get("/api/v1/versions/0.6/changes").json()["orders"] == []
        assert "Changes are not possible" in words(browser.get("/history/versions/0.6").text)
    (report / "beta" / "ha-log.txt").unlink()
    (report / "beta" / "pengine").rmdir()
    with open_origin(report, "the report") as origin:
        browser = let_in(origin)
        assert "History from beta is missing: not in" in words(browser.get("/history").text)


def test_a_downloaded_report_has_no_secrets(cluster: tuple[Node, Node], tmp_path: Path) -> None:
    alpha, _ = cluster
    alpha.past.add(70, "2026-03-01 10:01:10 alpha x[1] error: login with password=open-sesame failed")
    alpha.committed(80, with_power(TWO_NODES))
    alpha.committed(85, with_power(TWO_NODES).replace('score="100"', 'score="200"'), "bob")
    link = re.search(r'href="([^"]*)" download', alpha.get(f"/history?{FRAME}").text)
    assert link is not None
    answer = alpha.get(unescape(link[1]))
    assert answer.headers["content-disposition"] == 'attachment; filename="report-2026-03-01-1100.tar.gz"'
    (tmp_path / "taken.tar.gz").write_bytes(answer.content)
    assert SECRET.encode() not in gzip.decompress(answer.content)
    assert b"open-sesame" not in gzip.decompress(answer.content)
    with open_origin(tmp_path / "taken.tar.gz", "it") as origin:
        browser = let_in(origin)
        assert ("transition", "Moved db from alpha to beta", "") in told(browser)
        assert ("change", "Changed db-on-beta", "bob") in told(browser)


@pytest.mark.skipif(chromium.PROGRAM is None, reason="there is no chromium (Debian: apt-get install chromium)")
def test_events_have_permalinks(tmp_path: Path) -> None:
    alpha = Node(tmp_path, "alpha")
    for second in range(0, 900, 10):
        alpha.past.wrote(second, Note("notice", "peer.lost", "lost", {"peer": f"{HOSTILE_TEXT} {second}"}))
    page = alpha.get(f"/history?{FRAME}").text
    moment = re.search(r'class="when" href="([^"]*)"[^>]*><time datetime="2026-03-01T10:05:00Z"', page)
    assert moment is not None

    def look(address: str) -> None:
        with chromium.window(tmp_path / "home") as window:
            window.open(f"{address}{unescape(moment[1])}")
            window.wait_for(" 300 was lost")
            assert " 300 was lost" in window.tell("document.getElementById(location.hash.slice(1)).textContent")
            assert window.tell("document.documentElement.scrollWidth <= innerWidth")
            assert [each for each in window.complaints if "api/v1/events" not in each] == []

    with serving(alpha) as address:
        look(address)
