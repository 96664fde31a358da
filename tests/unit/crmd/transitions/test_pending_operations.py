"""Slow operations are recorded in the history as pending, but only while they run."""

import pytest

from cib.configuration import node_id
from cib.typed_views.status_view import HistoryEntryView, resource_history
from crmd.messages import UpdateAttribute
from lrmd.messages import OperationStatus
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, dummy, everything_runs_once, two

SLOW_MS = 5000


def history(cluster: Stage, node: str, resource: str = "a") -> tuple[HistoryEntryView, ...]:
    document = cluster.controller(cluster.live()[0].name).document
    return resource_history(document, node_id(document, node), resource)


def under_way(cluster: Stage, resource: str = "a") -> list[tuple[str, str]]:
    return [
        (node, entry.operation)
        for node in cluster.names
        for entry in history(cluster, node, resource)
        if entry.status == OperationStatus.PENDING
    ]


def starting(start: str = "") -> Stage:
    """Two nodes, one of which is at a start that takes long."""
    operation = f'<op id="a-start" name="start" interval="0" timeout="60s" {start}/>'
    cluster = Stage("n1", "n2", cib=cib(dummy("a", op=operation), dummy("b")))
    for node in cluster.names:
        cluster.results[node, "a", "start"] = (-1, SLOW_MS)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run_until(lambda: cluster.started("a") == 1)
    return cluster


def test_slow_start_is_pending_with_its_start_time_until_it_completes() -> None:
    cluster = starting()
    began = cluster.now
    assert under_way(cluster) == []
    cluster.run(2100)
    node = cluster.where("a")[0]
    assert under_way(cluster) == [(node, "start")]
    (entry,) = history(cluster, node)
    cluster.settle()

    assert under_way(cluster) == []
    assert cluster.now - began < SLOW_MS + 200
    start = next(each for each in history(cluster, node) if each.operation == "start")
    assert abs(start.last_rc_change - entry.last_rc_change) <= 1
    assert cluster.told("transition.aborted") == []
    everything_runs_once(cluster, "a", "b")


def test_fast_operation_is_never_recorded_as_pending() -> None:
    cluster = two()

    written = [note for note in cluster.told("transition.over") if "is complete" in note]
    assert written
    assert under_way(cluster) == []


def test_recording_of_pending_operations_can_be_disabled() -> None:
    cluster = starting('record-pending="false"')
    cluster.run(3000)

    assert under_way(cluster) == []


@pytest.mark.parametrize("successor_waits", [True, False])
def test_new_dc_knows_the_start_time_of_a_pending_operation(successor_waits: bool) -> None:
    cluster = starting()
    cluster.run(2100)
    node, dc = cluster.where("a")[0], cluster.acting_dc()
    (before,) = history(cluster, node)
    cluster.kill_controller(dc, 200 if successor_waits else 20)
    cluster.run(2000)
    assert under_way(cluster) == [(node, "start")]
    (after,) = history(cluster, node)
    assert abs(after.last_rc_change - before.last_rc_change) <= 1
    cluster.settle()

    assert under_way(cluster) == []
    assert cluster.started("a") == 1
    everything_runs_once(cluster, "a", "b")


def test_executor_loss_clears_pending_operations() -> None:
    cluster = starting()
    cluster.run(2100)
    node = cluster.where("a")[0]
    notes = cluster.machines[node].disk.run
    cluster.lose_executor(node)
    cluster.machines[node].disk.run = notes
    cluster.return_executor(node)
    cluster.settle()

    assert under_way(cluster) == []
    everything_runs_once(cluster, "a", "b")


def test_node_loss_clears_pending_operations() -> None:
    cluster = starting()
    cluster.run(2100)
    cluster.crash_and_view(cluster.where("a")[0])
    cluster.run(1000)
    cluster.settle()
    everything_runs_once(cluster, "a", "b")
    for name in cluster.names:
        if name not in {machine.name for machine in cluster.live()}:
            cluster.boot(name)
    cluster.install(*cluster.names)
    cluster.settle()

    assert under_way(cluster) == []
    everything_runs_once(cluster, "a", "b")


def test_a_first_monitor_that_takes_long_and_fails_leaves_only_its_failure() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("a")))
    for node in cluster.names:
        cluster.results[node, "a", "monitor"] = (1, 3000)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    seen = cluster.run_until(lambda: any(task == "monitor" for _, task in under_way(cluster)))
    assert seen
    cluster.results.clear()
    cluster.settle()

    assert under_way(cluster) == []


def test_slow_stop_is_recorded_as_pending() -> None:
    cluster = two()
    node = cluster.where("a")[0]
    cluster.results[node, "a", "stop"] = (-1, 3000)
    cluster.ask(node, UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run(2500)
    assert under_way(cluster) == [(node, "stop")]
    cluster.settle()

    assert under_way(cluster) == []
    everything_runs_once(cluster)


def test_stop_in_a_later_term_clears_a_pending_monitor() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("a")))
    for node in cluster.names:
        cluster.results[node, "a", "monitor"] = (-1, 20_000)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run_until(lambda: any(task == "monitor" and cluster.where("a") for _, task in under_way(cluster)))
    (node,) = cluster.where("a")
    cluster.install(*cluster.names)  # whoever is DC now did not order the monitor
    cluster.ask(node, UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run_until(lambda: node not in cluster.where("a"))
    cluster.results.clear()
    cluster.settle()

    assert under_way(cluster) == []
    everything_runs_once(cluster, "a")


def test_request_unseen_by_a_stalled_member_is_not_pending_in_the_next_term() -> None:
    cluster = two()
    resource = next(name for name in "abc" if cluster.where(name) == ["n2"] and name != "b")
    cluster.stall_controller("n2")
    cluster.ask("n1", UpdateAttribute(1, "n2", "standby", "on", "forever"))
    cluster.run(22_000)
    assert under_way(cluster, resource) == [("n2", "stop")]
    cluster.ask("n1", UpdateAttribute(2, "n2", "standby", "off", "forever"))
    cluster.resume_controller("n2")
    cluster.run(100)
    cluster.settle()

    assert len(cluster.told("dc.elected")) == 2
    assert under_way(cluster, resource) == []
    everything_runs_once(cluster)
