"""Withholding an action always leads to another scheduler run."""

from itertools import pairwise

import pytest

from cib.values.attribute_names import LEFT_RUNNING
from crmd.dc.remote_lifecycle.nodes import RemoteNodes
from crmd.dc.withheld_action_retry import FIRST_DELAY_MS
from crmd.recorded.graph_filters import without
from tests.simulation.remote_stage import cluster

pytestmark = pytest.mark.simulation


def withhold_everything(monkeypatch):
    """Install a filter that never requests a decision itself."""

    def admit(_self, graph, *_args, **_options):
        return without(graph, {action.id for synapse in graph.synapses for action in synapse.actions})

    monkeypatch.setattr(RemoteNodes, "admit", admit)


def test_scheduler_runs_repeat_with_backoff_until_nothing_is_withheld(monkeypatch):
    stage = cluster()
    withhold_everything(monkeypatch)
    stage.graphs.clear()

    stage.clients.prefer("db", "r2")
    stage.run(140_000)

    assert [(later[0] - earlier[0]) // 1000 for earlier, later in pairwise(stage.graphs)] == [5, 10, 20, 40, 60]
    monkeypatch.undo()
    stage.run_until(lambda: stage.where("db") == ["r2"])
    stage.settle()
    stage.graphs.clear()
    stage.run(70_000)
    assert stage.graphs == []


def test_a_join_releases_withheld_actions_without_waiting_for_the_timer():
    stage = cluster()
    stage.cut_links("r1")
    stage.run_until(lambda: stage.told("remote.sought"))
    stage.clients.prefer("db", "r2")
    stage.run(200)
    assert stage.where("db") == ["r1"]

    stage.network.heal()

    assert stage.run_until(lambda: stage.where("db") == ["r2"]) < FIRST_DELAY_MS / 2


def test_a_left_running_mark_stays_while_its_probe_is_withheld(monkeypatch):
    stage = cluster()
    withhold_everything(monkeypatch)

    def is_marked():
        return bool(stage.controller("a").document.root.xpath(f"//nodes//nvpair[@name='{LEFT_RUNNING}']"))

    stage.clients.refresh("db", "c")
    stage.run(500)
    stage.clients.set_attribute("c", LEFT_RUNNING, "db")
    stage.run(1000)

    assert is_marked()
    monkeypatch.undo()
    stage.run_until(lambda: not is_marked())
