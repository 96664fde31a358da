"""Test the nightly drill in a real cluster whose DC changes between two runs."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from tests.lab.conftest import ClusterMaker
from tests.lab.consoles import MARKS, PORT, browser_beside, start_consoles
from tests.lab.health.test_alerts import AGENT, told
from tests.lab.upgrades.test_released_members import NEW, OLD, Mixed, mixed  # noqa: F401
from tests.unit.console import chromium
from tests.unit.console.served import log_in

pytestmark = [
    *MARKS,
    pytest.mark.long(seconds=150, watches=("crmd/daemon/nightly_drill.py",)),
]


def kept(lab: Lab, name: str) -> dict:
    file = lab[name].file("/var/lib/pacekeeper/incidents/drill.json")
    return json.loads(file.read_text()) if file.exists() else {"at": 0}


def night(lab: Lab, on: str, keepers: list[str]) -> dict:
    """Let it be time at the next minute; what all of `keepers` know then."""
    at = (int(time.time()) + 70) // 60 * 60
    lab[on].run(["crm", "configure", "property", time.strftime("drill-time=%H:%M", time.localtime(at))])
    lab.wait_for("the drill is known", lambda: all(kept(lab, name)["at"] >= at for name in keepers), timeout_s=300)
    return kept(lab, keepers[0])


def test_new_dc_alerts_once_about_the_change_that_caused_a_regression(
    make_cluster: ClusterMaker, tmp_path: Path
) -> None:
    cluster = make_cluster(3)
    lab = cluster.lab
    for name in cluster.names:
        lab[name].run(["sh", "-c", "cat >/etc/tell; chmod 755 /etc/tell"], stdin=AGENT)
    lab["node1"].run(["crm", "configure", "alert", "log", "/etc/tell", "select", "nodes", "to", "/var/tmp/told"])
    lab["node1"].run(["crm", "cluster", "fence-test"])
    first = night(lab, "node1", cluster.names)
    old, others = first["node"], [name for name in cluster.names if name != first["node"]]
    assert all(kept(lab, name) == first for name in others)
    before = sum(run.get("task") == "drill" for name in cluster.names for run in told(cluster, name))

    home, node = others[0], lab[others[1]]
    node.run(["crm", "configure", "property", "cluster-recheck-interval=10min"])
    node.run(f"crm -w configure location tied four rule -inf: #uname ne {home}".split())
    node.run(["crm", "configure", "property", "batch-limit=20"])
    lab[old].stop()
    lab[old].file("/var/lib/pacekeeper/incidents/drill.json").unlink()
    lab[old].start()
    cluster.wait_running(on=home)
    second = night(lab, home, others)
    assert second["node"] != old

    def alerts() -> list[dict[str, str]]:
        return [run for name in cluster.names for run in told(cluster, name) if run.get("task") == "drill"]

    lab.wait_for("it is told", lambda: len(alerts()) > before)
    (alert,) = [each for each in alerts() if "; cause: " in each["desc"]]
    assert (alert["kind"], alert["node"]) == ("node", home)
    assert alert["desc"].startswith(f"a risk: the loss of {home} would leave four down")
    assert f"on {others[1]} (new: tied)" in alert["desc"]
    assert "batch-limit" not in alert["desc"]

    start_consoles(lab)
    with browser_beside(lab, tmp_path) as browser:
        window = browser.window(chromium.DESK)
        window.open(f"https://{old}:{PORT}")
        log_in(window)
        window.click("Simulator")
        window.click("Failure drill")
        window.wait_for("(new: tied)")
        assert window.says("answered")
        window.picture(tmp_path / "desk.png")
        window.resize(chromium.PHONE, 1600)
        window.picture(tmp_path / "phone.png")
        window.resize(chromium.DESK)
        node.run(["crm", "configure", "delete", "tied"])
        window.wait_until("!document.body.innerText.includes('tied)')")
        rows = window.tell("fetch('/api/v1/drill').then((answer) => answer.json())")["rows"]
        assert not any(row["cause"] for row in rows if row["title"] == home)


def test_nightly_drill_runs_with_a_released_member(mixed: Mixed) -> None:  # noqa: F811
    mixed.start(NEW)
    mixed.wait_for("today's node is alone", dc=NEW, online=(NEW,))
    mixed.start(OLD)
    mixed.wait_for("the released node joins", dc=NEW)
    drilled = night(mixed.lab, NEW, [NEW])
    assert (drilled["node"], set(drilled["online"])) == (NEW, {OLD, NEW})
    mixed.wait_for("both go on", dc=NEW)
