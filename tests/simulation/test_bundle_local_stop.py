"""A member that loses its view stops its bundles without a DC."""

import pytest

from cib.typed_views.status_view import node_history
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation.test_bundles import CIB, CONTAINER, INSIDE, MEMBERS, promoted

pytestmark = pytest.mark.simulation


@pytest.fixture
def stage():
    """Return a cluster in which the replica is promoted on c, and would move to b."""
    second = '<rsc_location id="second" rsc="base" node="b" score="50"/></constraints>'
    stage = Stage(*MEMBERS, cib=(CIB % "c").replace("</constraints>", second), remotes=("r1",))
    stage.boot(*MEMBERS, "r1")
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: promoted(stage) == ["c"])
    stage.settle()
    return stage


def stop_locally(stage):
    stage.lose_view("c")
    stage.run_until(lambda: not stage.where(CONTAINER))
    stage.run(100)


def test_the_stop_runs_inside_the_container(stage):
    stop_locally(stage)

    record = stage.machines["c"].disk.run.resources[INSIDE]
    assert [(each.operation.action, each.operation.container) for each in record.unacknowledged] == [
        ("stop", CONTAINER)
    ]
    assert record.history == ()


def test_a_failed_stop_inside_a_container_that_stops_does_not_reset_the_host(stage):
    stage.results["c", INSIDE, "stop"] = (1, 20)

    stop_locally(stage)

    assert (stage.told("node.stop_failed"), stage.machines["c"].powered) == ([], True)


def test_results_from_a_stopped_container_are_acknowledged_at_the_join(stage):
    stage.results["c", CONTAINER, "start"] = (1, 20)
    stop_locally(stage)

    stage.install(*MEMBERS)
    stage.run(100)

    assert INSIDE not in stage.machines["c"].disk.run.resources


def test_a_former_host_does_not_change_the_history_of_a_replica_on_a_lost_host(stage, monkeypatch):
    monkeypatch.setattr(stage.executor("c")._registry, "acknowledge", lambda _call: None)  # noqa: SLF001
    stage.clients.prefer("base", "b")
    stage.run_until(lambda: promoted(stage) == ["b"])
    stage.run(500)
    stage.fence_ok = False

    stage.kill_controller("c")
    stage.crash_and_view("b", detect_ms=10)
    stage.run(1000)

    assert stage.state("c").dc == "a"
    assert "promote" in [each.operation for each in node_history(stage.controller("a").document, "base-0")]
