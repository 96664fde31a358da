"""The console's history of a real node failure, fencing and failover."""

from __future__ import annotations

import shutil
import ssl
from pathlib import Path

import httpx2
import pytest

from lab.probe import boottime_ms
from manage.frontend.cib_source import open_origin
from tests.lab.conftest import RESOURCES, ClusterMaker
from tests.unit.console.test_history import let_in
from tests.unit.console.test_pages import words

pytestmark = pytest.mark.lab


def test_history_shows_the_failover_its_cause_and_missing_nodes(make_cluster: ClusterMaker, tmp_path: Path) -> None:
    cluster = make_cluster(2)
    on_node2 = {name for name, node in cluster.wait_running(on="node1").placements.items() if node == "node2"}
    since = boottime_ms()
    cluster.lab.power_cut("node2")
    cluster.wait(
        "all runs on node1",
        lambda seen: seen.idle and {seen.placements.get(name) for name in RESOURCES} == {"node1"},
        on="node1",
        since=since,
    )
    node, part = cluster.lab["node1"], tmp_path / "report" / "node1"
    places = node.directories()
    shutil.copytree(places.state / "pengine", part / "pengine")
    shutil.copytree(places.cib, part / "cib")
    shutil.copy(node.file("/var/log/ha-log"), part / "ha-log.txt")
    with open_origin(tmp_path / "report", "the night") as origin:
        browser = let_in(origin)
        answer = browser.get("/api/v1/history").json()
        assert [one["node"] for one in answer["missing"]] == ["node2"]
        told = [one["text"] for one in reversed(answer["happenings"])]
        lost = told.index("node2 was lost")
        assert "node2 was fenced by power from node1" in told[lost:]
        moved = next(one for one in answer["happenings"] if set(one["resources"]) & on_node2)
        assert moved["outcome"] == "complete"
        page = words(browser.get(f"/history/transitions/{moved['transition']}").text)
        assert "node2 was lost" in page
        for name in set(moved["resources"]) & on_node2:
            why = words(browser.get(f"/history/transitions/{moved['transition']}/{name}").text)
            assert "node1" in why.partition("Why")[2]


@pytest.mark.long(
    seconds=25, watches=("lab/console.py", "lab/forwarding.py", "manage/frontend/cluster_subscription.py")
)
def test_a_rejoined_node_shows_the_failover_that_it_missed(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    lab = cluster.lab
    lab.power_cut("node1")
    lab.wait_for("node1 is fenced", lambda: bool(lab.fencings))
    lab.start(["node1"])
    lab.wait_for("it is back", lambda: "[ node1 node2 ]" in lab["node1"].run(["crm_mon", "-1"], check=False).stdout)
    address = lab.console("node1")
    known = ssl.create_default_context(cafile=lab["node1"].file("/etc/ha.d/remote/ca.pem"))
    with httpx2.Client(base_url=address.partition("/enter")[0], verify=known, trust_env=False, timeout=60) as browser:
        browser.get(address)
        lab.wait_for("the first page has it", lambda: "node1 lost" in browser.get("/").text)

        def is_complete() -> bool:
            return all(each["until"] for each in browser.get("/api/v1/history").json()["missing"])

        lab.wait_for("node2 has answered in time", is_complete)
        history = browser.get("/api/v1/history").json()
    assert "node1 was fenced" in str(history["happenings"])
