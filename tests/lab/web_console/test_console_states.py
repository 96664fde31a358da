"""In nineteen states of a real cluster, the Status page agrees with the shell and the agents."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from tests.lab.conftest import ClusterMaker
from tests.lab.consoles import MARKS, PORT, browser_beside, start_consoles
from tests.lab.health.test_health_diagnosis import configure
from tests.unit.console import chromium
from tests.unit.console.served import log_in

pytestmark = [*MARKS, pytest.mark.timeout(900)]

WATCHED = ("manage/frontend/view_models/", "manage/health/findings/health_finding")
MEMBERS = {"service": ("one", "two"), "three": ("three",), "four": ("four",)}
LISTS = """\
role part read ref:four read xpath://nodes read xpath://lrm_resource[@id='four']
acl_target bob part
property enable-acl=true
"""
PAGE = """({
  tone: document.querySelector('main .sentence').classList[1],
  headline: document.querySelector('main .sentence').innerText,
  text: document.querySelector('main').textContent.replace(/\\s+/g, ' '),
  rows: Object.fromEntries([...document.querySelectorAll('#services tbody tr')].map((it) =>
    [it.dataset.key, [it.querySelector('.state').innerText, it.cells[2].innerText]])),
})"""


class Scene:
    """The page stays open, and is never loaded again but where a test says so."""

    def __init__(self, lab: Lab, browser: chromium.Chromium) -> None:
        self.lab, self.browser = lab, browser
        self.look_from("node3")

    def look_from(self, node: str, user: str = "alice") -> None:
        self.here, self.window = node, self.browser.window(chromium.DESK)
        self.window.open(f"https://{node}:{PORT}")
        log_in(self.window, user=user)

    def crm(self, *lines: str) -> None:
        for line in lines:
            self.lab[self.here].run(["crm", *line.split()], check=False)

    def fault(self, name: str, what: str = "") -> None:
        path = self.lab.directory / "faults" / name
        path.write_text(f"{what}\n") if what else path.unlink()

    def kill(self, resource: str) -> None:
        for node in self.serving((resource,)):
            self.lab[node].run(["rm", f"/run/Logged-{resource}"])

    def back(self, name: str) -> None:
        if not self.lab[name].is_on:
            self.lab[name].boot()
        self.lab[name].start()
        self.says("3 of 3 nodes online")

    def says(self, words: str) -> None:
        self.lab.wait_for(words, lambda: self.window.says(words))

    def serving(self, members: tuple[str, ...]) -> list[str]:
        """By what the agents have left on the nodes."""
        there = ["ls", *(f"/run/Logged-{name}" for name in members)]
        return [
            node.name for node in self.lab.nodes.values() if node.is_on and not node.run(there, check=False).returncode
        ]

    def shows(self, tone: str, headline: str, *words: str, sees_all_nodes: bool = True) -> None:
        """Wait until the page has this, and nothing on it differs from the shell or from what runs."""
        differences: list[str] = []

        def does() -> bool:
            page = self.window.tell(PAGE)
            differences[:] = [f"no '{each}'" for each in words if each not in page["text"]]
            # A busy test machine can stall for half of the short deadtime, which is reported as a risk.
            has_stalled = (tone, page["tone"]) == ("well", "risk") and " stalled for " in page["text"]
            if not has_stalled and (page["tone"] != tone or headline not in page["headline"]):
                differences.append(f"{page['tone']}: {page['headline']}")
            if not differences:
                differences.extend(self._from_the_shell(page))
            if not differences and sees_all_nodes:
                differences.extend(self._from_the_agents(page))
            differences.extend([page["text"]] if differences else [])
            return not differences

        try:
            self.lab.wait_for(headline, does, 120)
        except LabError as error:
            raise AssertionError("\n".join(differences)) from error

    def _from_the_shell(self, page: dict) -> Iterator[str]:
        ran = self.lab[self.here].run(["crm", "cluster", "health", "--json"], check=False)
        shell = json.loads(ran.stdout)
        if bool(ran.returncode) != (page["tone"] in ("wrong", "busy")):
            yield f"health ends with {ran.returncode}: {ran.stdout}"
        states = {
            each["name"]: each["actual"]["condition"].replace("degraded", "running") for each in shell["services"]
        }
        if states != {name: word.split()[0].replace("degraded", "running") for name, (word, _) in page["rows"].items()}:
            yield f"the shell has {states}"
        for finding in shell["findings"]:
            matter = re.split(r": | \(|; |, for (?:at least )?\d|, last \d", finding["summary"])[0]
            if finding["level"] == "wrong" and matter.lower() not in page["text"].lower():
                yield f"the shell has: {finding['text']}"

    def _from_the_agents(self, page: dict) -> Iterator[str]:
        for name, members in MEMBERS.items():
            word, where = page["rows"].get(name, ("stopped", ""))
            nodes = self.serving(members)
            if word != "unknown" and nodes != ([where] if word in ("running", "degraded") else []):
                yield f"{name} {word} {where}, and is found {nodes}"


@pytest.fixture
def scene(make_cluster: ClusterMaker, tmp_path: Path) -> Iterator[Scene]:
    lab = make_cluster(3).lab
    lab["node1"].run(["crm", "cluster", "fence-test"])
    start_consoles(lab, ("alice", "bob"))
    with browser_beside(lab, tmp_path) as browser:
        yield Scene(lab, browser)


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_states_of_services(scene: Scene) -> None:
    lab, shows, crm = scene.lab, scene.shows, scene.crm
    shows("well", "Cluster is healthy")

    crm("resource stop four")
    shows("well", "Cluster is healthy", "four stopped")
    crm("resource start four", "node standby node1")
    shows("risk", "No critical problems", "node1 is in standby")
    crm("node online node1", "resource move four node2 --keep")
    shows("risk", "No critical problems", "four is pinned to node2 by a move", "four running node2")
    crm("resource clear four")

    scene.fault("four.start", "1")
    scene.kill("four")
    shows("wrong", "four is not running", "told to fail")
    scene.fault("four.start")
    crm("resource cleanup four")
    shows("well", "Cluster is healthy")

    lab["node3"].run(["cibadmin", "--modify", "--xml-text", '<op id="four-start" timeout="600s"/>'])
    scene.fault("four.start", "held")
    scene.kill("four")
    shows("busy", "four ", "four starting")
    scene.fault("four.start")
    shows("risk", "No critical problems", "four has failed")
    crm("-w resource cleanup four")
    shows("well", "Cluster is healthy")

    scene.fault("four.monitor", "hang")
    scene.says("monitor did not complete within")
    scene.fault("four.monitor")
    shows("risk", "No critical problems", "monitor did not complete within")
    crm("-w resource cleanup four")
    shows("well", "Cluster is healthy")

    configure(lab, "primitive special ocf:custom:Special\n")
    shows("wrong", "special is not running", "Special does not exist")
    crm("-F configure delete special", "maintenance on")
    shows("risk", "The state of all services is unknown", "maintenance")
    scene.kill("four")
    shows("risk", "The state of all services is unknown", "four unknown")
    crm("maintenance off", "resource cleanup four")
    scene.lab.wait_for("four runs again", lambda: scene.serving(("four",)))
    crm("-w resource cleanup four")
    shows("well", "Cluster is healthy")


@pytest.mark.long(seconds=25, watches=WATCHED)
def test_a_restricted_view_and_an_empty_cluster(scene: Scene) -> None:
    lab, shows, crm = scene.lab, scene.shows, scene.crm
    configure(lab, LISTS)
    scene.look_from("node3", "bob")
    scene.says("No problems are visible to you")
    assert scene.window.tell(PAGE)["rows"] == {"four": ["running", scene.serving(("four",))[0]]}

    crm("configure property enable-acl=false", "-w resource stop service three four power")
    crm("-F configure delete service one two three four power")
    scene.look_from("node3")
    shows("wrong", "", "Set up the first service")


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_states_of_nodes(scene: Scene) -> None:
    lab, shows, crm = scene.lab, scene.shows, scene.crm
    shows("well", "Cluster is healthy")

    crm("-w node standby node1")
    lab["node1"].stop()
    shows("risk", "No critical problems", "node1 is in standby")
    scene.back("node1")
    crm("node online node1")
    shows("well", "Cluster is healthy", "service running node1")

    scene.fault("two.stop.node1", "1")
    crm("resource restart service")
    shows("wrong", "node1 is offline", "stop of two failed there: told to fail")
    scene.fault("two.stop.node1")
    scene.back("node1")
    shows("risk", "No critical problems", "node1 was fenced", "service running node1")

    lab.power_cut("node1")
    shows("wrong", "node1 is offline", "it stopped sending heartbeats")
    scene.back("node1")
    shows("risk", "No critical problems", "service running node1")

    lab.fencing_refused = "the switch has no power"
    lab.power_cut("node1")
    shows(
        "wrong",
        "service is considered down and is waiting for the fencing of node1",
        "is not responding and may still be running",
    )
    shows("wrong", "service is considered down", lab.fencing_refused)
    crm("-F node clearstate node1")
    shows("wrong", "node1 is offline", "service running node")
    scene.back("node1")

    for other in ("node1", "node2"):
        lab.cut("node3", other)
    shows("wrong", "", "cannot reach", sees_all_nodes=False)
    assert "clearstate" not in scene.window.tell(PAGE)["text"]
    lab.wait_for("it runs nothing", lambda: all("node3" not in scene.serving(each) for each in MEMBERS.values()))

    lab.power_cut("node3")
    lab.fencing_refused = ""
    scene.window.wait(12_500)
    scene.says("No response from node3 since")
    scene.look_from("node2")
    shows("wrong", "node3 is offline", "service running node1")
