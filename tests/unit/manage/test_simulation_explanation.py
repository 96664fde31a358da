"""`crm_simulate --explain` explains a resource's placement and how to change it."""

from __future__ import annotations

from pathlib import Path

import pytest

from ipc.tool_error import Failure
from manage.state.simulation.placement_explanation import explain
from pengine.scheduler import decide
from pengine.status.cluster import read_cluster
from pengine.transition.graph_builder import build_graph
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import build
from tests.unit.crmsh.simulated import Captured, new_lab

BASE = "option stonith-enabled=false\nnode n1\nnode n2\nprimitive r ocf:heartbeat:Dummy\n"


def explained(text: str, resource: str = "r", node: str = "") -> list[str]:
    root, now = build(BASE + text)
    cluster = read_cluster(unpack_element(root), now)
    decide(cluster)
    build_graph(cluster)
    return explain(cluster, resource, node)


def test_explanation_has_a_summary_and_each_constraint_score() -> None:
    lines = explained("location near r 50 n2\nlocation away r -20 n1\nhistory n2 r start 0\nhistory n1 r monitor 7")
    assert lines == [
        "r runs on n2 because it has its highest score there (50, n1: -20): +50 location near.",
        "  n1: score -20",
        "    Not usable: its score there is below zero (-20)",
        "      To change it: Change the constraints so that its total score is not negative",
        "    -20 location away -> -20",
        "  n2: score 50 (chosen, current node)",
        "    +50 location near -> 50",
    ]


def test_ban_is_shown_with_a_remedy() -> None:
    lines = explained("location never r -INFINITY n1", node="N1")
    assert lines[0] == "r is not on n1 because location constraint never forbids n1."
    assert lines[1] == "  To change it: If it may run there, delete the constraint: run 'crm configure delete never'"


@pytest.mark.parametrize(
    ("state", "why", "remedy"),
    [
        ("node n3 standby=on", "n3 is in standby", "Bring the node online: run 'crm node online n3'"),
        ("node n3 offline", "n3 is offline", "Start the cluster software: run 'crm cluster start n3' on n3"),
        (
            "node n3 maintenance=true",
            "n3 is in maintenance",
            "When the work is finished, end the maintenance: run 'crm node ready n3'",
        ),
    ],
)
def test_unavailable_node_is_shown_with_a_reason_and_remedy(state: str, why: str, remedy: str) -> None:
    assert explained(state, node="n3")[:2] == [f"r is not on n3 because {why}.", f"  To change it: {remedy}"]


@pytest.mark.parametrize(
    ("situation", "outcome"),
    [
        ("history n1 r start 0", "r runs on n1 because"),
        ("history n1 r start 0\nlocation l r -INFINITY n1", "r will move from n1 to n2 because location constraint l"),
        ("history n1 r start 0\noption stop-all-resources=true", "r will stop on n1 because stop-all-resources"),
        ("option stop-all-resources=true", "r is stopped because stop-all-resources is true."),
        (
            "defaults rsc is-managed=false\nhistory n1 r start 0",
            "r is left as it is on n1 because is-managed is false.",
        ),
        ("quorum no", "r is stopped: it cannot start on n1 because the cluster has no quorum."),
    ],
)
def test_first_line_states_the_planned_action(situation: str, outcome: str) -> None:
    assert explained(situation)[0].startswith(outcome)


def test_all_group_members_and_clone_instances_are_explained() -> None:
    lines = explained("primitive s ocf:heartbeat:Dummy\ngroup g r s", "g")
    assert lines[0].startswith("g will start on n1 because n1 and n2 have the same score")
    assert "  Planned: start of r, s on n1" in lines
    lines = explained("primitive s ocf:heartbeat:Dummy\nclone c s", "s")
    assert lines[0] == "s is placed on n2: s:0; n1: s:1."


def test_unknown_name_gets_a_suggestion() -> None:
    with pytest.raises(Failure, match="there is no resource 'x'"):
        explained("", "x")
    with pytest.raises(Failure, match="there is no node 'n9'"):
        explained("", "r", "n9")


def test_explanation_follows_the_summary_unless_quiet(
    tmp_path: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = new_lab(tmp_path, capsys, monkeypatch)
    answer = "a will start on n1 because n1 and n2 have the same score, and n1 sorts first by name."
    assert lab.run("--run", "--explain", "a", "n1").part("Explanation:")[0] == answer
    assert lab.run("--explain=a", "n1").out.startswith(answer)
    assert lab.run("-Q", "--explain=a", "n1").out.startswith(answer)
    assert lab.run("--explain=a", "n1", "n2").code == 64
    assert lab.run("--explain=a", "--output-as=xml").code == 64


DATABASE = """\
primitive db ocf:heartbeat:pgsql
clone dbs db meta promotable=true {meta}
history n1 db start 0
history n2 db start 0
"""
SCORES = "attribute n1 master-db={0}\nattribute n2 master-db={0}\n"


@pytest.mark.parametrize(
    ("meta", "situation", "why"),
    [
        ("", "", "its agent has set no promotion score on n1, n2"),
        ("", SCORES.format("-INFINITY"), "its agent does not allow a promotion on n1, n2 (master-db is -INFINITY)"),
        ("", SCORES.format("-5 db-data-status=DISCONNECT"), "db-data-status is DISCONNECT"),
        ("", "location ban dbs -INFINITY n1 role=Promoted", "on n1 is -INFINITY after applying constraint ban"),
        ("target-role=Unpromoted", SCORES.format(5), "because its target-role is Unpromoted."),
        ("promoted-max=0", SCORES.format(5), "promoted-max of dbs is 0"),
        ("is-managed=false", SCORES.format(5), "does not manage it"),
    ],
)
def test_first_line_names_what_prevents_a_promotion(meta: str, situation: str, why: str) -> None:
    lines = explained(DATABASE.format(meta=meta) + situation, "dbs")
    assert why in lines[0]
    assert len(lines) <= 4


def test_a_probe_beyond_clone_max_is_not_shown_as_a_removed_instance() -> None:
    text = DATABASE.format(meta="clone-max=2") + "node n3\nhistory n3 db monitor 7"
    assert "db:2" not in "".join(explained(text, "dbs"))
