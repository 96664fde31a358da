"""Colocations with exponentially many paths are approximated, and every mandatory constraint still holds."""

from itertools import combinations, permutations

import pytest

from cib.document import Document
from manage.state.simulation.cluster_plan import ClusterPlan
from pengine.scheduler import schedule
from pengine.unpack import unpack
from tests.transcripts.pengine.clusters import NOW, build

JOBS = [f"job{number}" for number in range(30)]


def cib(pairs, score, *more, jobs=JOBS):
    lines = ["option stonith-enabled=false", "node n1", "node n2", "node n3"]
    lines += [f"primitive {name} ocf:heartbeat:Dummy" for name in (*jobs, "needy", "apart")]
    lines += [f"colocation {one}-{other} {score} {one} {other}" for one, other in pairs]
    return build("\n".join([*lines, *more]))[0]


def scheduled(root):
    outcome = schedule(unpack(Document(root)), NOW)
    return outcome, {name: each.node for name, each in outcome.placements.items()}


def is_approximated(outcome):
    return any("are approximated" in note for note in outcome.notes)


def test_a_set_that_spreads_many_resources_is_scheduled_and_settles():
    root = cib(combinations(reversed(JOBS), 2), -100)  # as in a resource set
    outcome, nodes = scheduled(root)
    assert is_approximated(outcome)
    assert outcome.cluster.preference_steps < 100_000
    assert set(map(nodes.get, JOBS)) == {"n1", "n2", "n3"}
    assert {step.action for step in ClusterPlan(root, NOW).steps} == {"start"}


@pytest.mark.parametrize("only", ["n1", "n2", "n3"])
def test_mandatory_constraints_hold_in_loops_and_a_dependent_still_chooses_the_node(only):
    jobs = JOBS[:12]
    bans = [f"location ban-{node} needy -INFINITY {node}" for node in ("n1", "n2", "n3") if node != only]
    mandatory = ("colocation with INFINITY needy job5", "colocation without -INFINITY apart job5")
    outcome, nodes = scheduled(cib(permutations(jobs, 2), 10, *bans, *mandatory, jobs=jobs))
    assert is_approximated(outcome)
    assert nodes["needy"] == nodes["job5"] == only
    assert nodes["apart"] not in (None, only)
    assert None not in nodes.values()


def test_a_mandatory_anti_colocation_of_many_resources_runs_one_on_each_node():
    _, nodes = scheduled(cib(combinations(JOBS, 2), "-INFINITY"))
    assert sorted(filter(None, map(nodes.get, JOBS))) == ["n1", "n2", "n3"]


def test_a_small_set_is_evaluated_exactly():
    assert not is_approximated(scheduled(cib(combinations(reversed(JOBS[:14]), 2), -100))[0])
