"""The Simulator and Failure drill pages."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.console.browsing import HOST, Browser
from tests.unit.console.clusters import SICK, WELL
from tests.unit.console.test_pages import words

HERE = {"origin": f"http://{HOST}"}
NO_DEVICE = WELL.replace('"pcmk_host_list" value="n1 n2"', '"pcmk_host_list" value="n1"')


@pytest.mark.parametrize(
    ("document", "lost", "sentence"),
    [
        (WELL, "n1", "Yes: all running services would survive, some after failover."),
        (WELL, "n2&step=node+n1+lost", "No: web, job would be down."),
        (SICK, "n1", "Yes: all running services would survive."),
        (NO_DEVICE, "n2", "Not automatically: no device can fence n2, so failover would need an administrator."),
    ],
)
def test_the_loss_of_a_node_is_answered_in_one_sentence(
    tmp_path: Path, document: str, lost: str, sentence: str
) -> None:
    browser = Browser(tmp_path / "cib.xml", document)
    told = words(browser.get(f"/what-if?lost={lost}").text)
    assert f"lost? {sentence} " in told
    assert (tmp_path / "cib.xml").read_text() == document


def test_events_can_be_added_and_removed(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    one = browser.get("/what-if?kind=operation&task=monitor&name=web&node=n1&becomes=failed")
    assert one.url.query == b"step=operation+web+monitor+failed+n1"
    assert "monitor of web fails on n1" in words(one.text)
    assert "recover web on n1" in one.text
    two = browser.get(f"{one.url}&kind=quorum&becomes=lost&explain=web")
    assert two.url.params.get_list("step") == ["operation web monitor failed n1", "quorum lost"]
    assert "The remaining nodes would have no quorum." in words(two.text)
    assert "Placement of web" in words(two.text)
    assert 'href="/what-if?step=quorum+lost&amp;explain=web"' in two.text


def test_the_api_runs_simulations(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    steps = [{"kind": "node", "name": "n1", "becomes": "lost"}]
    found = browser.post("/api/v1/what-if", json={"steps": steps, "explain": "web"}, headers=HERE).json()
    assert (found["level"], found["deeds"][-1]) == ("well", "restart job on n2")
    assert found["resources"][-1] == {"name": "web", "before": "n1", "after": "n2", "is_missing": False}
    assert found["explanation"][0] == "web runs on n2 because no other node can run it."


@pytest.mark.parametrize(
    ("step", "status", "says"),
    [
        ({"kind": "node", "name": "n3", "becomes": "lost"}, 404, "there is no node 'n3'"),
        ({"kind": "node", "name": "n1", "becomes": "gone"}, 400, "expected lost, off, back, found 'gone'"),
        ({"kind": "operation", "name": "wbe", "task": "monitor", "becomes": "ok", "node": "n1"}, 404, "wbe"),
        ({"kind": "disk", "becomes": "full"}, 400, "disk"),
    ],
)
def test_invalid_events_are_rejected(tmp_path: Path, step: dict[str, str], status: int, says: str) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    answer = browser.post("/api/v1/what-if", json={"steps": [step]}, headers=HERE)
    assert (answer.status_code, says in answer.json()["title"]) == (status, True), answer.text
    page = browser.get("/what-if", params={"step": " ".join(step.values())})
    assert page.status_code in (400, 404)


def test_harmless_device_losses_share_a_row_of_the_page_but_not_of_the_api(tmp_path: Path) -> None:
    device = WELL[WELL.index('<primitive id="power"') : WELL.index('<primitive id="web"')]
    browser = Browser(tmp_path / "cib.xml", WELL.replace(device, device + device.replace("power", "spare")))
    assert {"device power", "device spare"} < {row["title"] for row in browser.get("/api/v1/drill").json()["rows"]}
    page = words(browser.get("/drill").text)
    assert ("any of 2 devices" in page, "device spare" in page) == (True, False)


def test_the_drill_follows_cib_changes(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    assert 'href="/drill"' in browser.get("/what-if").text
    assert "Every service should survive any single failure" in words(browser.get("/drill").text)
    (tmp_path / "cib.xml").write_text(NO_DEVICE)
    found = browser.get("/api/v1/drill").json()
    worst = next(row for row in found["rows"] if row["title"] == "n2")
    assert worst["reasons"][0].startswith("no device can fence n2")
    page = browser.get("/drill").text
    assert "Advice: Configure a fencing device for n2" in words(page)
    assert 'href="/what-if?step=node+n2+lost"' in page


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        (["operation web monitor failed n2"], "web is not running on that node"),
        (["operation web stop failed n2"], "web is not running on that node"),
        (["node n1 lost", "operation web monitor failed n1"], "the node is not online"),
        (["node n1 off", "node n1 lost"], "the node is already offline"),
        (["node n1 off", "node n1 off"], "the node is already offline"),
    ],
)
def test_impossible_events_are_rejected_and_can_be_removed(tmp_path: Path, steps: list[str], reason: str) -> None:
    page = Browser(tmp_path / "cib.xml", WELL).get("/what-if", params={"step": steps})
    assert (page.status_code, reason in page.text) == (400, True)
    assert page.text.count(">Remove</a>") == len(steps)


@pytest.mark.parametrize("step", ["node n1 off", "node n1 back", "operation web start failed n2"])
def test_events_can_follow_the_loss_of_a_node(tmp_path: Path, step: str) -> None:
    page = Browser(tmp_path / "cib.xml", WELL).get("/what-if", params={"step": ["node n1 lost", step]})
    assert page.status_code == 200
