"""Every screen shows what a service is really doing and its last known node, in the same words."""

from datetime import UTC
from pathlib import Path
from typing import get_args

import pytest
from lxml import etree

from cib.document import Document
from crmsh.full_screen.dashboard import dashboard
from manage.frontend.cib_source import LoadedCib
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.resources import rows, service_rows
from manage.frontend.view_models.services import service_table
from manage.health import assessment
from manage.health.findings.health_finding import UNSEEN, WRONG, Finding
from manage.state.status.display_words import CONDITION_WORDS, STATE_WORDS, finding_lines
from manage.state.status.service_text import sentence
from pengine.explain.availability_types import STATES, Condition
from tests.transcripts.pengine.clusters import NOW, read

NODES = "option stonith-enabled=false\nnode n1\nnode n2\nnode n3\n"
STOP = " meta target-role=Stopped"


def group(*tasks, stop="", extra=""):
    """Return a group of a, b and c, whose last results on n1 are `tasks`."""
    lines = [f"primitive {name} ocf:heartbeat:Dummy{STOP * (name == stop)}" for name in "abc"]
    lines.append(f"group svc a b c{STOP * (stop == 'svc')}")
    for name, task in zip("abc", tasks, strict=True):
        lines += [f"history n1 {name} {each}" for each in task.split(",")]
    return NODES + "\n".join(lines) + f"\n{extra}"


def clone(*tasks, meta="", extra=""):
    """Return a clone whose last results on n1, n2 and n3 are `tasks`."""
    history = (f"history n{n} db {each}" for n, task in enumerate(tasks, 1) for each in task.split(","))
    return f"{NODES}primitive db ocf:heartbeat:Stateful\nclone svc db {meta}\n" + "\n".join(history) + f"\n{extra}"


UP, GONE, PRIMARY = "start 0", "stop 0", "promote 0"
PROMOTABLE = "meta promotable=true"
CASES = {
    "running": (group(UP, UP, UP), "running", "well", "n1"),
    "stopped": (group(GONE, GONE, GONE, stop="svc"), "stopped", "off", ""),
    "stop not begun": (group(UP, UP, UP, stop="svc"), "running", "risk", "n1"),
    "slow stop": (group(UP, UP, "stop 193 pending", stop="svc"), "stopping", "busy", "n1"),
    "failed stop": (group(UP, UP, f"{UP},stop 1", stop="svc"), "blocked", "wrong", "n1"),
    "middle member stopped": (group(UP, GONE, GONE, stop="b"), "partial 1/3", "wrong", "n1"),
    "last member stopped": (group(UP, UP, GONE, stop="c"), "running 2/3", "well", "n1"),
    "slow start": (group(UP, "start 193 pending", GONE), "starting", "busy", "n1"),
    "maintenance": (group(UP, UP, UP, extra="option maintenance-mode=true"), "unknown", "risk", "last on n1"),
    "lost node": (
        group(UP, UP, UP).replace("node n1", "node n1 lost").replace("enabled=false", "enabled=true"),
        "unknown", "wrong", "last on n1",
    ),
    "banned clone": (clone(UP, UP, GONE, extra="location no svc -INFINITY n3"), "running 2/3", "well", "n1, n2"),
    "replicas": (clone(PRIMARY, UP, UP, meta=PROMOTABLE), "running", "well", "n1 + 2 replicas"),
    "failed replica": (clone(PRIMARY, UP, "start 1", meta=PROMOTABLE), "degraded 2/3", "risk", "n1 + 1 replica"),
    "no primary": (clone(UP, UP, UP, meta=PROMOTABLE), "unpromoted", "wrong", "3 nodes"),
}  # fmt: skip


def snapshot_of(root):
    root.set("dc-uuid", root.find("configuration/nodes/node[@uname='n2']").get("id"))
    return Snapshot(LoadedCib(Document.from_bytes(etree.tostring(root)), "cib.xml", NOW, UTC), assessment)


@pytest.mark.parametrize(("text", "label", "level", "location"), CASES.values(), ids=CASES)
def test_all_views_show_the_actual_state(text, label, level, location):
    snapshot = snapshot_of(read(text).root)
    (row,) = service_table(snapshot)
    assert (row.state.label, row.state.level, row.location) == (label, level, location)
    assert dashboard(snapshot).services[0].cells[1:3] == ((label, level), (location or "-", ""))
    for listed in (rows(snapshot.listing)[0], service_rows(snapshot)[0]):
        assert (listed.label, listed.level, bool(listed.nodes)) == (label, level, bool(location))


@pytest.mark.parametrize(
    ("text", "resource", "label", "location"),
    [
        (group(GONE, GONE, GONE, stop="svc"), "a", "unknown", "last on old"),
        (clone(UP, UP, UP, meta=PROMOTABLE), "db", "unknown", "last on old"),
    ],
    ids=["group", "clone"],
)
def test_a_claim_names_the_last_known_node_after_its_history_is_gone(text, resource, label, location):
    root = read(text).root
    dc = root.find("configuration/nodes/node[@uname='n2']").get("id")
    ledger = etree.SubElement(root.find("status"), "claims", {"dc-uuid": dc})
    etree.SubElement(ledger, "claim", id="c", node="old", resource=resource, role="Promoted")
    (row,) = service_table(snapshot_of(root))
    assert (row.state.label, row.location) == (label, location)


def test_a_claim_does_not_hide_that_a_service_in_maintenance_is_blocked():
    root = read(group(UP, GONE, f"{UP},stop 1", extra="option maintenance-mode=true")).root
    assert service_table(snapshot_of(root))[0].state.label == "blocked"
    ledger = etree.SubElement(root.find("status"), "claims", {"dc-uuid": root.get("dc-uuid")})
    etree.SubElement(ledger, "claim", id="c", node="old", resource="b", role="Started")
    assert service_table(snapshot_of(root))[0].state.label == "blocked"


def test_the_released_values_stay():
    snapshot = snapshot_of(read(CASES["middle member stopped"][0]).root)
    assert [(row.state, row.label) for row in rows(snapshot.listing)] == [
        ("Started in part", "partial 1/3"), ("Started", "running"), ("Stopped on request", "stopped"),
        ("Stopped", "down"),
    ]  # fmt: skip
    assert snapshot.brief_status.services[0].state == "down"


@pytest.mark.parametrize(
    ("text", "keyword"),
    [
        (CASES["stopped"][0], "Stopped on request"),
        (group(UP, UP, f"{UP},stop 193 pending"), "Stopping"),
        (CASES["failed stop"][0], "Blocked"),
        (CASES["last member stopped"][0], "Started in part"),
        (CASES["maintenance"][0], "Started"),
        (CASES["lost node"][0], "Started (UNCLEAN)"),
        (CASES["banned clone"][0], "Started"),
        (CASES["failed replica"][0], "Unpromoted, failed"),
        (CASES["no primary"][0], "Started"),
        (clone(UP, GONE, GONE), "Started in part"),
        (group(GONE, GONE, GONE), "Stopped"),
        (group(UP, UP, UP, extra="history n2 a start 0"), "Started 2 times"),
        (group(UP, UP, "start 1", extra="option maintenance-mode=true"), "Started, failed"),
        (group(UP, UP, "start 193 pending", extra="option maintenance-mode=true"), "Starting"),
    ],
)
def test_the_rest_api_keeps_the_keywords_of_1_2(text, keyword):
    assert rows(snapshot_of(read(text).root).listing)[0].state == keyword


def test_a_clone_with_more_instances_than_nodes_has_a_row():
    (row,) = rows(snapshot_of(read(clone(UP, UP, UP, meta="meta clone-max=4")).root).listing)
    assert (row.state, row.notes) == ("Started", ())


@pytest.mark.parametrize(
    ("case", "ending"), [("middle member stopped", "(active on n1)"), ("maintenance", "(last on n1)")]
)
def test_the_sentence_names_the_node_of_an_unavailable_service(case, ending):
    (service,) = snapshot_of(read(CASES[case][0]).root).brief_status.services
    assert sentence(service, NOW, UTC).endswith(ending)


def test_each_state_of_a_service_has_words():
    assert STATE_WORDS.keys() == set(STATES)


def test_a_line_begins_with_the_severity():
    found = [Finding.of(WRONG, "nodes.offline", "a"), Finding.of(UNSEEN, "live.not-run", "b")]
    assert finding_lines(found, NOW) == "CRITICAL     a\nNOT CHECKED  b"


@pytest.mark.parametrize("word", get_args(Condition))
def test_each_state_has_a_level_and_a_keyword_and_is_defined_in_the_manual(word):
    assert word in CONDITION_WORDS
    assert f"`{word}`" in (Path(__file__).parents[3] / "docs/user/crm-mon.md").read_text()
