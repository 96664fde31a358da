"""The executor stops resources by itself when the messaging layer dies or the node leaves."""

from ipc.supervision import ExecutorState, StopEverything
from lrmd.action_types import expected_exit
from lrmd.events import CrmdGone, EndExecutor, RebootNode, SupervisorGone
from lrmd.messages import AgentName, Refused, ResourceTable
from tests.unit.lrmd.node import Node, operation


def started(*names: str) -> Node:
    """A node on which these were started, in this order."""
    node = Node.ready()
    for name in names:
        node.run(operation(name, "start", parameters={"name": name}))
    node.begun.clear()
    return node


def exits(node: Node) -> list[EndExecutor]:
    return [effect for effect in node.effects if isinstance(effect, EndExecutor)]


def test_without_a_controller_everything_is_stopped_in_reverse_order_of_start() -> None:
    node = started("fs", "vip", "web")
    node.give(CrmdGone())
    node.give(SupervisorGone())
    for name in ("web", "vip", "fs"):
        assert node.begun[-1] == f"{name} stop"
        assert len(node.running) == 1
        assert next(iter(node.running.values())).parameters == {"name": name}
        node.end(name)
    assert node.begun == ["web stop", "vip stop", "fs stop"]
    assert exits(node) == [EndExecutor(0, "the messaging layer died")]


def test_self_stop_operations_include_the_expected_result() -> None:
    """Without that the policy engine takes the result for a failed stop."""
    node = started("vip")
    node.give(CrmdGone())
    node.give(SupervisorGone())
    (stop,) = node.running.values()
    assert expected_exit(stop.transition_key) == 0


def test_an_attached_controller_gets_the_chance_to_stop_everything_itself() -> None:
    node = started("fs", "vip")
    node.give(SupervisorGone())
    assert node.begun == []
    node.run(operation("vip", "stop"))
    node.run(operation("fs", "stop"))
    assert node.told()[-2:] == ["vip stop DONE 0", "fs stop DONE 0"]
    assert exits(node) == []
    node.give(CrmdGone())
    assert exits(node)[0].code == 0
    assert node.begun == ["vip stop", "fs stop"]


def test_only_stops_are_accepted_while_the_controller_drains() -> None:
    node = started("vip")
    node.give(SupervisorGone())
    request = node.order(operation("db", "start"))
    assert node.reports[-1] == Refused(request, "only stop requests are accepted: the messaging layer died")
    assert node.begun == []


def test_executor_takes_over_from_a_slow_controller() -> None:
    node = started("fs", "vip")
    node.give(SupervisorGone())
    node.order(operation("vip", "stop"))
    node.advance(node.now + 5_000)
    node.end("vip")
    assert node.begun == ["vip stop", "fs stop"]
    request = node.order(operation("fs", "stop"))
    assert any(isinstance(message, Refused) and message.request == request for message in node.reports)
    node.end("fs")
    assert exits(node)[0].code == 0


def test_executor_takes_over_immediately_if_the_controller_dies() -> None:
    node = started("vip")
    node.give(SupervisorGone())
    node.give(CrmdGone())
    assert node.begun == ["vip stop"]


def test_queued_operations_are_dropped_and_running_ones_are_awaited() -> None:
    node = started("fs")
    node.order(operation("db", "start"))
    node.order(operation("db", "promote"))
    node.order(operation("fs", "monitor", 10_000))
    node.give(CrmdGone())
    node.give(SupervisorGone())
    assert node.begun == ["db start", "fs monitor"]
    node.end("db")
    assert node.begun[-1] == "db stop"
    node.end("db")
    assert node.begun[-1] == "db stop"
    node.end("fs")
    assert node.begun[-1] == "fs stop"
    node.end("fs")
    assert "db promote" not in node.begun
    assert exits(node)[0].code == 0


def test_failed_stop_requests_a_reboot_and_other_stops_continue() -> None:
    node = started("fs", "vip")
    node.give(CrmdGone())
    node.give(SupervisorGone())
    node.end("vip", 1)
    reboots = [effect for effect in node.effects if isinstance(effect, RebootNode)]
    assert [effect.reason for effect in reboots] == ["vip could not be stopped: exit code 1 (the messaging layer died)"]
    assert "self-stop.failed" in node.notes()
    node.end("fs")
    assert exits(node) == [EndExecutor(1, "the messaging layer died; not stopped: vip")]
    assert node.directory.order == ("vip",)
    assert node.directory.resources["vip"].unknown


def test_a_stop_that_hangs_is_killed_and_counts_as_failed() -> None:
    node = started("vip")
    node.order(operation("vip", "monitor", 10_000))
    node.end("vip")
    node.give(CrmdGone())
    node.give(SupervisorGone())
    node.advance(node.now + 30_000)
    assert [effect.code for effect in exits(node)] == [1]


def test_self_stop_uses_the_timeout_of_the_last_requested_stop() -> None:
    node = Node.ready()
    node.run(operation("vip", "stop", timeout_ms=90_000))
    node.run(operation("vip", "start"))
    node.give(CrmdGone())
    node.give(SupervisorGone())
    stop = next(iter(node.running.values()))
    assert (stop.action, stop.timeout_ms, stop.meta["CRM_meta_timeout"]) == ("stop", 90_000, "90000")


def test_leaving_node_stops_remaining_resources_and_exits() -> None:
    node = started("fs", "vip")
    node.give(StopEverything("the node leaves"))
    node.end("vip")
    node.end("fs")
    assert node.supervisor()[-1].message == ExecutorState(empty=True, settled=False)
    assert exits(node) == [EndExecutor(0, "the node leaves")]
    order = [
        type(effect).__name__ for effect in node.effects if type(effect).__name__ in ("ToSupervisor", "EndExecutor")
    ]
    assert order[-2:] == ["ToSupervisor", "EndExecutor"]


def test_a_node_that_runs_nothing_ends_at_once() -> None:
    node = Node.ready()
    node.give(StopEverything("the node leaves"))
    assert exits(node) == [EndExecutor(0, "the node leaves")]


def test_a_regular_stop_raises_no_alarm() -> None:
    node = Node.ready()
    node.give(StopEverything("the node leaves"))
    assert "self-stop.begin" not in node.notes()


def test_requests_are_rejected_during_a_self_stop() -> None:
    node = started("vip")
    node.give(StopEverything("the node leaves"))
    request = node.order(operation("db", "start"))
    assert node.reports[-1] == Refused(request, "the executor is stopping all resources: the node leaves")


def test_restarted_executor_resumes_the_self_stop() -> None:
    old = started("fs", "vip")
    old.give(CrmdGone())
    old.give(SupervisorGone())
    new = Node(old.directory)
    new.recover()
    assert new.directory.resources["vip"].unknown
    new.give(SupervisorGone())
    assert new.begun == ["vip stop"]
    new.end("vip")
    new.end("fs")
    assert exits(new)[0].code == 0


def test_unmanaged_resources_keep_running_when_the_node_leaves() -> None:
    node = started("fs", "vip", "db")
    node.run(operation("vip", "monitor", 10_000))
    node.order(operation("vip", "monitor", 5_000))
    node.begun.clear()
    node.give(StopEverything("the node leaves", leave=("vip", "nothing-here")))
    assert node.begun == ["db stop"]
    node.end("db")
    node.end("fs")
    assert node.begun == ["db stop", "fs stop"]
    assert exits(node) == [], "the monitor in flight is waited for"
    assert not node.supervisor()[-1].message.empty
    node.end("vip")
    assert node.supervisor()[-1].message == ExecutorState(empty=True, settled=False)
    assert exits(node) == [EndExecutor(0, "the node leaves")]
    assert not [name for name in node.timers if name.startswith("recurring:")]
    assert node.directory.order == ("vip",)


def test_next_executor_tracks_resources_left_running_without_acting() -> None:
    old = started("vip")
    old.give(StopEverything("the node leaves", leave=("vip",)))
    assert exits(old) == [EndExecutor(0, "the node leaves")]
    new = Node.ready(old.directory)
    (state,) = next(message for message in new.reports if isinstance(message, ResourceTable)).resources
    assert (state.resource, state.unknown) == ("vip", True)
    assert new.begun == []
    new.run(operation("vip", "monitor"))
    assert not new.directory.resources["vip"].unknown


def test_a_messaging_layer_that_dies_while_the_node_leaves_has_everything_stopped() -> None:
    node = started("fs", "vip")
    node.give(StopEverything("the node leaves", leave=("fs",)))
    node.give(SupervisorGone())
    node.end("vip")
    assert node.begun == ["vip stop", "fs stop"]


def test_fence_device_is_never_left_running() -> None:
    node = Node.ready()
    node.run(operation("ipmi", "start", agent=AgentName("stonith", "", "fence_lab")))
    node.give(StopEverything("the node leaves", leave=("ipmi",)))
    assert node.begun == ["ipmi start", "ipmi stop"]


def test_hung_agent_of_an_unmanaged_resource_does_not_block_shutdown() -> None:
    node = started("nfs")
    node.order(operation("nfs", "monitor", timeout_ms=10_000))
    node.give(StopEverything("the node leaves", leave=("nfs",)))
    assert exits(node) == []
    node.advance(node.now + 20_000)
    assert node.supervisor()[-1].message.empty
    assert exits(node) == [EndExecutor(0, "the node leaves")]
