"""Obsolete failures do not block resources, and deleted resources do not block a node's shutdown."""

from __future__ import annotations

import pytest

from cib.typed_views.status_view import node_history, recorded_agent
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from crmd.recorded.resource_cleanup import clear_last_failure
from lrmd.messages import AgentName, Finished, Operation, OperationStatus
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.daemon.test_cib_view import held, result
from tests.unit.crmd.stack import cib, dummy
from tests.unit.crmd.transitions.test_changed_parameters import VALUES, change, primitive
from tests.unit.crmd.transitions.test_orphan_cleanup import (
    DELETE_OLD,
    document,
    forgotten,
    with_a_resource_that_can_not_be_stopped,
)


@pytest.mark.parametrize("code", [1, 2, 4, 5, 6])
def test_corrected_parameter_recovers_the_resource(code: int) -> None:
    cluster = Stage("n1", "n2", cib=cib(primitive(**VALUES)))
    for name in cluster.names:
        cluster.results[name, "a", "start"] = (code, 10)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    assert cluster.where("a") == []
    cluster.results.clear()
    assert change(cluster, **{**VALUES, "config": "/etc/b.conf"}) == ["start a 0"]
    graphs = len(cluster.graphs)
    cluster.run(5000)
    assert len(cluster.graphs) == graphs, "it is asked for once"


def test_cleanup_removes_a_deleted_resource_from_the_executor() -> None:
    cluster = with_a_resource_that_can_not_be_stopped()
    node = cluster.where("old")[0]
    executor = cluster.executor(node)
    assert "old" in executor._registry.active  # noqa: SLF001
    forgotten(cluster, CleanupResource(5, "old", abandon=True))
    assert "old" not in executor._registry.active  # noqa: SLF001
    assert [state.resource for state in executor._registry.table(None).resources if state.resource == "old"] == []  # noqa: SLF001


def test_scores_are_removed_when_a_resource_is_permanently_stopped() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("old") + dummy("kept")))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    for number, name in enumerate(("old", "kept"), start=1):
        cluster.ask("n1", UpdateAttribute(number, "n2", f"master-{name}", "5", "reboot"))
        cluster.run(100)
        cluster.settle()
    cluster.ask("n1", ApplyCib(3, (DELETE_OLD,)))
    cluster.run(500)
    cluster.settle()
    assert "old" not in document(cluster)
    assert 'name="master-kept"' in document(cluster)


def test_first_result_of_a_new_agent_replaces_the_old_history() -> None:
    world = held("n1")
    world.write(world.view.member_joined("n1"))
    agent = AgentName("ocf", "pacemaker", "remote")
    operation = Operation("a", agent, "stop", 0, 1000, {}, transition_key="1:1:0:u")
    failure = Finished(0, 3, operation, None, 5, OperationStatus.DONE, "", "", 5, 5, 1, 0)
    world.write(world.view.record_result("n1", failure))
    world.write(world.view.record_result("n1", result(4, "monitor", 7)))
    assert recorded_agent(world.document, "n1", "a") == ("ocf", "pacekeeper", "Dummy")
    assert "a_last_failure_0" not in {entry.entry for entry in node_history(world.document, "n1") if entry.rc == 5}


@pytest.mark.parametrize(("recovered", "left"), [(False, set()), (True, {"a_last_0"})])
def test_unrecovered_monitor_failure_is_not_cleared_on_its_own(recovered: bool, left: set[str]) -> None:
    world = held("n1")
    world.write(world.view.member_joined("n1"))
    for each in (result(3), result(4, "monitor", 0, 10_000), result(4, "monitor", 7, 10_000, 9)):
        world.write(world.view.record_result("n1", each))
    if recovered:
        world.write(world.view.record_result("n1", result(6)))
    world.write(clear_last_failure(world.view, "n1", "a"))
    entries = {entry.entry for entry in node_history(world.document, "n1")}
    assert "a_last_failure_0" not in entries
    assert entries - {"a_monitor_10000"} == left
    assert recovered or not entries, "it has to be looked for"
