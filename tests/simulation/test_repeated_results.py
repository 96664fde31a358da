"""An earlier result of a monitor never replaces a later one."""

import pytest

from tests.simulation.remote_stage import cluster
from tests.unit.lrmd.node import Node, operation
from tests.unit.lrmd.test_recovery import successor

pytestmark = pytest.mark.simulation


def test_a_service_whose_monitor_changed_several_times_without_a_dc_is_recovered():
    stage = cluster()
    stage.cut_messages = lambda sender, _to: sender == "b"
    for code in (1, 0, 7):
        stage.results["r1", "db", "monitor"] = (code, 5)
        stage.run(2000)
    stage.results.clear()
    stage.process_dies("r1", "db")

    stage.cut_messages = lambda _sender, _to: False
    stage.install("a", "b", "c")
    stage.run(5000)

    assert (stage.where("db"), stage.started("db")) == (["r1"], 2)


def test_the_times_of_a_monitors_results_increase_across_an_executor_restart():
    old = Node.ready()
    old.order(operation("vip", "monitor", 10_000))
    old.end("vip", 0, started_at=5000)

    new = successor(old)
    new.advance(11_000)
    new.end("vip", 7, started_at=4000)

    assert [(each.exit_code, each.changed_at) for each in new.finished()] == [(0, 5000), (7, 5001)]
