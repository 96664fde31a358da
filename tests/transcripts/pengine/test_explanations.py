"""Replays the transcripts of placement explanations.

Each describes a cluster (see `clusters`), followed by the line `explain RESOURCE [NODE]`.
"""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from manage.state.simulation.placement_explanation import text_lines
from pengine.explain.first_cause import CauseTracer
from pengine.explain.resource_placement import NothingToExplain, explain
from pengine.scheduler import decide
from pengine.status.cluster import read_cluster
from pengine.transition.graph_builder import build_graph
from pengine.unpack import unpack_element
from pengine.working_set.cluster_model import Cluster
from tests.transcripts.pengine.clusters import ClusterText, read
from tests.transcripts.pengine.test_transcripts import CASES, LINE

EXPLANATIONS = sorted((Path(__file__).parent / "explanations").glob("*.txt"))


def decided(given: ClusterText) -> Cluster:
    """Return the working data of a run that is over."""
    cluster = read_cluster(unpack_element(given.root), given.now)
    decide(cluster)
    build_graph(cluster)
    return cluster


@pytest.mark.parametrize("path", EXPLANATIONS, ids=[path.stem for path in EXPLANATIONS])
def test_explanation_matches_the_transcript(path: Path) -> None:
    given, _, expected = path.read_text(encoding="utf-8").partition(LINE)
    text, _, question = given.rstrip("\n").rpartition("\n")
    cluster = decided(read(text))
    output = "\n".join(text_lines(CauseTracer(cluster).explain(*question.split()[1:]))) + "\n"
    if os.environ.get("PACEKEEPER_REWRITE") == "1":
        path.write_text(given + LINE + output, encoding="utf-8")
        return
    assert output == expected


@pytest.mark.parametrize("path", CASES, ids=[path.stem for path in CASES])
def test_every_resource_is_explained_on_every_node(path: Path) -> None:
    cluster = decided(read(path.read_text(encoding="utf-8").partition(LINE)[0]))
    for resource in cluster.resources:
        for node in (None, *(node.name for node in cluster.nodes)):
            explanation = CauseTracer(cluster).explain(resource.id, node)
            lines = text_lines(explanation)
            assert "because" in lines[0] or "is placed on" in lines[0], lines[0]
            assert not any("None" in line or "{" in line for line in lines)
            advice = [line.strip() for line in lines if "To change it" in line]
            assert len(advice) == len(set(advice))
            assert not any("clone-node-max" in line for line in advice)


@pytest.mark.parametrize("path", CASES, ids=[path.stem for path in CASES])
def test_effective_contributions_sum_to_the_score(path: Path) -> None:
    cluster = decided(read(path.read_text(encoding="utf-8").partition(LINE)[0]))
    for resource in cluster.resources:
        for part in explain(cluster, resource.id).parts:
            for view in part.nodes:
                if view.contributions:
                    assert view.contributions[-1].result == view.score, (part.id, view.node)


def test_unknown_name_lists_the_valid_names() -> None:
    cluster = decided(read("option stonith-enabled=false\nnode n1\nprimitive vip ocf:heartbeat:Dummy"))
    with pytest.raises(NothingToExplain) as wrong_resource:
        explain(cluster, "vib")
    assert (wrong_resource.value.what, wrong_resource.value.known) == ("resource", ["vip"])
    with pytest.raises(NothingToExplain) as wrong_node:
        explain(cluster, "vip", "n2")
    assert (wrong_node.value.what, wrong_node.value.known) == ("node", ["n1"])
