"""Recovery from crashed or paused daemons and from lost messages."""

import pytest

from cib.property_requests import set_property
from cib.requests import Request
from crmd.controller import Controller
from crmd.events import ExecutorConnected, ExecutorGone, ToHeartbeat
from crmd.member.dc_follower import SILENCE_TIMER
from crmd.messages import ApplyCib, CibApplied, CleanupResource
from crmd.states import State
from heartbeat.messages import ClusterSettings
from ipc.time_units import Milliseconds
from ipc.timers import TimerFired
from lrmd.messages import OcfExit
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import (
    STACK,
    attributes_of,
    cib,
    dummy,
    everything_runs_once,
    option,
    running_cluster,
    three,
    two,
)


@pytest.mark.parametrize("victim", ["n1", "n2"])
def test_killing_crmd_does_not_affect_resources(victim: str) -> None:
    cluster = two(stonith=True)
    starts = {resource: cluster.started(resource) for resource in ("a", "b", "c")}
    place = {resource: cluster.where(resource) for resource in ("a", "b", "c")}
    cluster.kill_controller(victim, restart_ms=200)
    cluster.run(100)

    cluster.run(500)
    cluster.settle()

    assert {resource: cluster.where(resource) for resource in place} == place
    assert {resource: cluster.started(resource) for resource in starts} == starts
    assert cluster.fence_log == []


def test_the_only_nodes_controller_restarts_without_touching_its_resources() -> None:
    cluster = running_cluster("n1", cib=cib(*STACK))
    cluster.kill_controller("n1")
    cluster.run(300)
    cluster.settle()

    assert [cluster.started(resource) for resource in ("a", "b", "c")] == [1, 1, 1]


def test_restarted_controllers_continue_after_the_last_accepted_request() -> None:
    """The count of the rounds dies with them; an order of a round that is over would be refused for ever."""
    cluster = two()
    cluster.kill_controller("n1")  # the DC: round 2 makes n2 DC
    cluster.run(500)
    cluster.process_dies(cluster.where("a")[0], "a")
    cluster.run(11_000)
    cluster.settle()
    cluster.kill_controller("n1")
    cluster.kill_controller("n2")
    cluster.run(500)
    cluster.settle()
    place = cluster.where("a")[0]

    cluster.process_dies(place, "a")
    cluster.run(11_000)
    cluster.settle()

    assert cluster.started("a") == 3
    assert cluster.told("order.stale") == []
    everything_runs_once(cluster)


def test_a_crmd_that_does_not_come_back_gets_its_node_fenced() -> None:
    cluster = three(stonith=True)
    cluster.kill_controller("n3", restart_ms=None)
    cluster.run(4000)
    assert cluster.fence_log == []

    cluster.run(5000)
    cluster.settle()

    assert [target for _, target in cluster.fence_log] == ["n3"]
    everything_runs_once(cluster)


@pytest.mark.parametrize("victim", ["n1", "n2"])
def test_a_leaving_node_whose_crmd_is_gone_is_fenced_though_its_history_is_empty(victim: str) -> None:
    cluster = running_cluster("n1", "n2", "n3", cib=cib(dummy("a"), dummy("b"), dummy("c"), stonith=True))
    (resource,) = (each for each in "abc" if cluster.where(each) == [victim])
    cluster.results[victim, resource, "monitor"] = (-1, 15_000)
    cluster.ask("n3", CleanupResource(1, "", victim, refresh=True))
    cluster.run(100)
    cluster.stop_node(victim)
    cluster.run(100)
    cluster.kill_controller(victim, restart_ms=None)
    cluster.run(100)
    cluster.tell_peers(victim, "gone")
    cluster.run(10_000)

    assert [target for _, target in cluster.fence_log] == [victim]
    everything_runs_once(cluster)


def test_node_permitted_to_leave_is_not_fenced_if_its_crmd_exits_early() -> None:
    cluster = three(stonith=True)
    cluster.goodbye_ms = 20_000
    cluster.stop_node("n3")
    cluster.run(2_000)
    assert cluster.told("order.leave")
    cluster.kill_controller("n3", restart_ms=None)
    cluster.run(100)
    cluster.tell_peers("n3", "gone")
    cluster.run(10_000)
    cluster.kill_controller(cluster.acting_dc())
    cluster.run(20_000)

    assert cluster.fence_log == []
    everything_runs_once(cluster)


def test_operations_that_run_when_the_dc_dies_are_taken_over_and_not_repeated() -> None:
    cluster = Stage("n1", "n2", "n3", cib=cib(dummy("a"), dummy("b"), dummy("c")))
    for node in cluster.names:
        for resource in ("a", "b", "c"):
            cluster.results[node, resource, "start"] = (-1, 3000)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run(500)
    assert sum(cluster.started(resource) for resource in ("a", "b", "c")) == 3

    cluster.kill_controller("n1")
    cluster.run(1000)
    cluster.settle()

    assert [cluster.started(resource) for resource in ("a", "b", "c")] == [1, 1, 1]
    everything_runs_once(cluster)


def test_lost_stop_result_causes_a_probe_instead_of_a_failure() -> None:
    """As a failed stop it would get a node fenced whose executor died at a bad moment."""
    cluster = two(stonith=True)
    node = cluster.where("a")[0]
    cluster.results[node, "a", "stop"] = (int(OcfExit.UNKNOWN), 50)
    cluster.ask(node, ApplyCib(1, (set_property("stop-all-resources", "true"),)))
    cluster.run(60)
    del cluster.results[node, "a", "stop"]
    cluster.run(1000)
    cluster.settle()

    assert [line for line in cluster.told("order") if "a_monitor_0" in line][
        -1
    ] == f"{cluster.acting_dc()}: a_monitor_0 on {node}"
    assert cluster.where("a") == []
    assert cluster.fence_log == []
    assert attributes_of(cluster, node) == {}


def test_messaging_layer_crash_stops_all_resources_under_any_policy() -> None:
    cluster = running_cluster("n1", cib=cib(*STACK, options=option("no-quorum-policy", "ignore")))
    cluster.heartbeat_dies("n1")
    cluster.run(1000)

    assert all(cluster.where(resource) == [] for resource in ("a", "b", "c"))


def test_a_controller_whose_messaging_layer_died_leaves_as_soon_as_everything_is_stopped() -> None:
    """A new messaging layer waits for its end."""
    cluster = running_cluster("n1", cib=cib(dummy("a"), options=option("no-quorum-policy", "ignore")))
    cluster.heartbeat_dies("n1")
    cluster.run(1000)

    assert cluster.machines["n1"].controller is None
    assert cluster.where("a") == []


def test_paused_dc_is_replaced_and_its_later_requests_are_rejected() -> None:
    cluster = three(stonith=True)
    cluster.stall_controller("n1")
    cluster.run(22_000)
    assert [m.name for m in cluster.live() if m.controller and m.controller.is_dc() and not m.controller.stalled] == [
        "n2"
    ]

    cluster.resume_controller("n1")
    cluster.run(3000)
    cluster.settle(60_000)

    everything_runs_once(cluster)


def test_a_lost_result_message_is_sent_again() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("a")))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run(15)
    cluster.cut_messages = lambda sender, to: (sender, to) == ("n2", "n1")
    cluster.run(500)
    cluster.cut_messages = lambda sender, to: False
    cluster.settle()

    everything_runs_once(cluster, "a")


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_lrmd_restart_without_state_causes_probes_and_restores_monitors(node: str) -> None:
    cluster = two(stonith=True)
    starts = [cluster.started(resource) for resource in ("a", "b", "c")]
    cluster.replace_executor(node)
    cluster.run(500)
    cluster.settle()

    assert [cluster.started(resource) for resource in ("a", "b", "c")] == starts
    assert cluster.fence_log == []
    resource = next(name for name in ("a", "b", "c") if cluster.where(name) == [node])
    cluster.process_dies(node, resource)
    cluster.run(12_000)
    cluster.settle()
    everything_runs_once(cluster)


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_request_received_while_lrmd_was_down_is_not_awaited(node: str) -> None:
    cluster = two(stonith=True)
    cluster.lose_executor(node)
    cluster.ask("n1", ApplyCib(1, (set_property("stop-all-resources", "true"),)))
    cluster.run(200)
    cluster.return_executor(node)
    cluster.run(1000)

    assert [cluster.where(resource) for resource in ("a", "b", "c")] == [[], [], []]
    assert cluster.state("n1").idle
    assert cluster.fence_log == []


def test_scheduler_run_is_retried_after_a_crash() -> None:
    cluster = Stage("n1", cib=cib(*STACK))
    cluster.machines["n1"].worker_deaths = 2
    cluster.boot("n1")
    cluster.install("n1")
    cluster.settle()

    everything_runs_once(cluster)
    assert cluster.told("schedule.failed") == [
        "n1: the scheduler failed, so no resources can be started, stopped or recovered: the worker died"
    ]  # once, though it was twice
    assert not [text for text in cluster.state("n1").advice if "scheduler failed" in text]


def test_lost_request_times_out_and_the_resource_is_recovered() -> None:
    cluster = Stage("n1", "n2", cib=cib(dummy("a")))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run(7)
    cluster.cut_messages = lambda sender, to: (sender, to) == ("n1", "n2")
    cluster.run(30)
    cluster.cut_messages = lambda sender, to: False
    cluster.settle(200_000)

    assert cluster.told("action.lost")
    everything_runs_once(cluster, "a")


def test_scheduler_result_from_an_earlier_term_is_ignored() -> None:
    """The questions of all terms are told apart: the late answer is about a document of the past."""
    cluster = running_cluster("n1", cib=cib(*STACK))
    cluster.tempo.schedule = (40, 40)

    def new_term() -> None:
        cluster.lose_view("n1")
        cluster.install("n1")
        cluster.run(10)

    cluster.ask("n1", ApplyCib(1, (Request("create", section="resources", xml=dummy("late").encode()),)))
    cluster.run_until(
        lambda: any("late_monitor_0" in line for line in cluster.trace if " schedule " in line)
    )  # it is asked for
    new_term()
    cluster.ask("n1", ApplyCib(2, (Request("delete", section="resources", xml=b'<primitive id="late"/>'),)))
    cluster.run(5)
    new_term()
    cluster.run(200)
    cluster.settle()

    assert [line for line in cluster.trace if " agent " in line and " late " in line] == []
    everything_runs_once(cluster)


@pytest.mark.parametrize("earlier_ms", range(4))
def test_dc_persists_acknowledged_writes_while_its_executor_restarts(earlier_ms: int) -> None:
    """Where two_node gives the quorum, every member of the view must have it: a view of none has nothing on disk."""
    cluster = two()
    cluster.crash_and_view("n2")
    cluster.run(2000)
    cluster.settle()
    cluster.lose_executor("n1")
    cluster.run(5)
    cluster.ask("n1", ApplyCib(1, (set_property("stop-all-resources", "false"),)))
    cluster.run(earlier_ms)
    cluster.return_executor("n1")
    cluster.run(1000)
    cluster.settle()

    applied = [reply for _, _, reply in cluster.answers if isinstance(reply, CibApplied)]
    assert [reply.kept_on for reply in applied] == [1]


def one_that_has_left(cluster: Stage) -> Controller:
    """The controller of a node, not the DC, that has said that it is ready to leave; its daemons have not ended."""
    leaver = next(name for name in cluster.names if name != cluster.acting_dc())
    controller = cluster.controller(leaver)
    cluster.stop_node(leaver)
    cluster.run_until(lambda: controller.state is State.STOPPING)
    return controller


def test_a_timer_that_was_set_before_a_node_left_begins_no_election() -> None:
    cluster = two()
    controller = one_that_has_left(cluster)

    assert controller.handle(TimerFired(SILENCE_TIMER.name), Milliseconds(cluster.now)) == []


def test_departed_node_does_not_rejoin_when_its_executor_restarts() -> None:
    """Its executor died between the last stop and the end of the messaging layer, and came back."""
    cluster = two()
    controller = one_that_has_left(cluster)

    effects = controller.handle(ExecutorGone(), Milliseconds(cluster.now))
    effects += controller.handle(ExecutorConnected(), Milliseconds(cluster.now))

    assert [effect for effect in effects if isinstance(effect, ToHeartbeat)] == []
    assert controller.state is State.STOPPING


def patient_three():
    cluster = Stage("n1", "n2", "n3", cib=cib(*STACK, stonith=True), settings=ClusterSettings(deadtime_ms=30_000))
    cluster.boot(*cluster.names)
    cluster.run(20)
    cluster.install(*cluster.names)
    cluster.settle()
    return cluster


@pytest.mark.parametrize("pause_ms", [12_000, 28_000])
def test_dc_paused_for_less_than_deadtime_is_not_fenced(pause_ms):
    cluster = patient_three()
    dc = cluster.machines[cluster.acting_dc()]
    starts = [cluster.started(resource) for resource in "abc"]
    dc.pause()
    cluster.run(pause_ms)
    dc.resume()
    cluster.run(10_000)
    cluster.settle()
    assert cluster.fence_log == []
    assert [cluster.started(resource) for resource in "abc"] == starts


def test_controller_unresponsive_beyond_deadtime_is_fenced():
    cluster = patient_three()
    dc = cluster.acting_dc()
    cluster.stall_controller(dc)
    cluster.run(105_000)
    assert [name for _, name in cluster.fence_log] == [dc]
