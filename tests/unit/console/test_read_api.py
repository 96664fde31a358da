"""The read-only JSON API and Prometheus metrics."""

from __future__ import annotations

from pathlib import Path

from tests.unit.console.browsing import Browser
from tests.unit.console.clusters import AT, SECRET, SICK, WELL, cluster, node


def test_health_has_cause_command_and_time(tmp_path: Path) -> None:
    health = Browser(tmp_path / "cib.xml", SICK).get("/api/v1/health").json()
    first = health["findings"][0]
    assert (health["level"], first["resources"], first["last"]) == ("wrong", ["web", "job"], AT)
    assert first["ways"][0]["command"] == "crm resource cleanup web"


def test_a_finding_has_every_remedy_and_the_page_shows_three(tmp_path: Path) -> None:
    nodes = "".join(f'<node id="{n}" uname="n{n}"/>' for n in range(3, 6))
    bans = "".join(f'<rsc_location id="l{n}" rsc="web" node="n{n}" score="-INFINITY"/>' for n in range(1, 6))
    document = cluster("".join(map(node, range(1, 6)))).replace("</nodes>", f"{nodes}</nodes>")
    browser = Browser(tmp_path / "cib.xml", document.replace("<constraints>", f"<constraints>{bans}"))
    commands = [each["command"] for each in browser.get("/api/v1/health").json()["findings"][0]["ways"]]
    page = browser.get("/").text
    assert [each in page for each in commands] == [True] * 3 + [False] * 2


def test_an_explanation_has_every_score_and_its_sentence_names_three(tmp_path: Path) -> None:
    rules = "".join(f'<rsc_location id="l{n}" rsc="web" node="n2" score="500"/>' for n in range(5))
    browser = Browser(tmp_path / "cib.xml", WELL.replace("<constraints>", f"<constraints>{rules}"))
    told = browser.get("/api/v1/resources/web/explanation").json()
    assert [each["kind"] for each in told["explanation"]["parts"][0]["causes"]] == ["highest", *["by-location"] * 5]
    assert told["lines"][0].endswith("+500 location l2, 2 more.")


def test_explanation_has_structured_data_and_text(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    told = browser.get("/api/v1/resources/web/explanation?node=n2").json()
    assert told["explanation"]["node"] == "n2"
    assert told["lines"][0].startswith("web is not on n2 because")


def test_each_answer_is_json_without_secrets(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", SICK)
    for address in ("cluster", "health", "resources", "resources/power", "nodes", "nodes/n1", "plans", "operations"):
        answer = browser.get(f"/api/v1/{address}")
        assert answer.headers["content-type"] == "application/json"
        assert isinstance(answer.json(), dict)
        assert SECRET not in answer.text


def test_errors_are_json(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", WELL)
    missing = browser.get("/api/v1/nodes/n9")
    assert missing.headers["content-type"] == "application/problem+json"
    assert (missing.json()["status"], "n9" in missing.json()["title"]) == (404, True)
    assert "expected text, state, node, tag, after" in browser.get("/api/v1/resources?stat=wrong").json()["title"]


def test_metrics_use_ha_cluster_exporter_names(tmp_path: Path) -> None:
    written = SICK.replace("<cib ", '<cib cib-last-written="Thu Jan  1 00:00:05 1970" ')
    answer = Browser(tmp_path / "cib.xml", written).get("/metrics")
    assert answer.headers["content-type"].startswith("text/plain; version=0.0.4")
    lines = answer.text.splitlines()
    assert 'ha_cluster_pacemaker_nodes{node="n1",type="member",status="online"} 1' in lines
    assert 'ha_cluster_pacemaker_fail_count{node="n2",resource="web"} +Inf' in lines
    assert 'ha_cluster_pacemaker_nodes{node="n1",type="member",status="unclean"} 0' in lines
    assert any(line.startswith('ha_cluster_pacemaker_resources{node="",resource="web"') for line in lines)
    assert 'pacekeeper_service_served{service="web"} 0' in lines
    assert "ha_cluster_pacemaker_stonith_enabled 1" in lines
    assert "ha_cluster_corosync_quorate 1" in lines
    assert any(line.startswith("ha_cluster_pacemaker_config_last_change ") for line in lines)
    samples = [line.rpartition(" ")[0] for line in lines if not line.startswith("#")]
    assert len(samples) == len(set(samples))
    assert SECRET not in answer.text
