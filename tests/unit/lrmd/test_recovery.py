"""Recovery of state and running operations after an executor crash."""

from ipc.log.record import Note
from ipc.supervision import ViewState
from lrmd.events import CrmdConnected, LeftoverGone, SavedResource, SupervisorConnected, ViewChanged
from lrmd.executor import ExecutorSettings
from lrmd.messages import Acknowledge, AgentName, Finished, Hello, OcfExit, OperationStatus, ResourceTable, RunOnce
from tests.unit.lrmd.node import DUMMY, WALL, Node, RunDirectory, operation

SIGTERM, SIGKILL = 15, 9


def successor(old: Node, alive: tuple[int, ...] = (), generation: int = 7) -> Node:
    """Another executor on the same run directory, attached and in the same view."""
    node = Node(old.directory)
    node.now = old.now
    node.recover(alive)
    node.give(SupervisorConnected())
    node.give(ViewChanged(ViewState(number=1, generation=generation)))
    node.give(CrmdConnected())
    node.say(Hello("crmd"))
    return node


def table(node: Node) -> ResourceTable:
    return next(message for message in node.reports if isinstance(message, ResourceTable))


def test_healthy_resources_are_untouched_and_keep_their_monitor_schedule() -> None:
    old = Node.ready()
    old.run(operation("vip", "start"))
    old.order(operation("vip", "monitor", 10_000))
    old.end("vip")
    old.advance(5_000)
    new = successor(old)
    assert new.begun == []
    assert new.executor.active_order == ("vip",)
    assert not table(new).resources[0].unknown
    new.advance(10_999)
    assert new.begun == []
    new.advance(11_000)
    assert new.begun == ["vip monitor"]
    new.end("vip", 7)
    assert new.told()[-1] == "vip monitor DONE 7"
    assert new.finished()[-1].call_id == 2


def test_an_operation_that_is_still_running_is_waited_for_and_reported_as_unknown() -> None:
    old = Node.ready()
    old.order(operation("db", "start"))
    new = successor(old, alive=(1,))
    state = table(new).resources[0]
    assert [each.action for each in state.in_flight] == ["start"]
    assert new.told() == []
    new.order(operation("db", "monitor"))
    assert new.begun == []
    new.give(LeftoverGone(1, WALL))
    assert new.told() == ["db start ERROR 193"]
    assert new.begun == ["db monitor"]
    assert new.directory.resources["db"].unknown
    new.end("db", 0)
    assert not new.directory.resources["db"].unknown
    assert new.executor.active_order == ("db",)


def test_a_fence_device_whose_stop_was_lost_counts_as_not_started() -> None:
    """There is no process that could tell what became of it."""
    device = AgentName("stonith", "", "fence_lab")
    old = Node.ready()
    old.run(operation("ipmi", "start", agent=device))
    old.order(operation("ipmi", "stop", agent=device))
    new = successor(old)
    new.run(operation("ipmi", "monitor", agent=device), 0)
    assert new.told() == ["ipmi start DONE 0", "ipmi stop ERROR 193", "ipmi monitor DONE 7"]
    assert new.executor.active_order == ()


def test_inherited_agent_is_killed_after_its_remaining_timeout() -> None:
    old = Node.ready()
    old.order(operation("db", "stop", timeout_ms=10_000))
    old.advance(8_000)
    new = successor(old, alive=(1,))
    new.advance(10_999)
    assert new.signals == []
    new.advance(11_000)
    assert new.signals == [(1, SIGTERM)]
    new.advance(13_000)
    assert new.signals == [(1, SIGTERM), (1, SIGKILL)]
    new.give(LeftoverGone(1, WALL))
    assert new.told() == ["db stop ERROR 193"]


def test_result_of_an_agent_that_exited_unobserved_is_unknown_immediately() -> None:
    old = Node.ready()
    old.order(operation("db", "start"))
    new = successor(old)
    assert new.told() == ["db start ERROR 193"]
    assert table(new).resources[0].unknown
    assert new.executor.active_order == ("db",)
    assert new.directory.notes == {}


def test_a_self_probe_that_finds_nothing_replaces_the_history() -> None:
    """A start on record would be told to a later controller, which has dropped that history."""
    old = Node.ready()
    old.run(operation("db", "start"))
    old.order(operation("db", "stop"))
    new = successor(old)
    for result in new.finished():
        new.say(Acknowledge(result.call_id))
    new.advance(new.now + ExecutorSettings().doubt_ms)
    assert new.begun == ["db monitor"]
    new.end("db", 7)
    assert [each.operation.action for each in new.directory.resources["db"].history] == ["monitor"]
    assert new.told() == ["db start DONE 0", "db stop ERROR 193", "db monitor DONE 7"]


def test_an_unknown_result_is_repeated_until_it_is_acknowledged() -> None:
    old = Node.ready()
    old.order(operation("db", "start"))
    middle = successor(old)
    new = successor(middle)
    assert new.told() == ["db start ERROR 193"]


def test_queued_operations_are_also_reported_as_lost() -> None:
    old = Node.ready()
    old.order(operation("db", "start"))
    old.order(operation("db", "promote"))
    new = successor(old)
    assert sorted(new.told()) == ["db promote ERROR 193", "db start ERROR 193"]
    assert new.begun == []


def test_a_monitor_that_was_in_flight_is_run_again_and_nothing_is_reported_as_unknown() -> None:
    old = Node.ready()
    old.run(operation("vip", "start"))
    old.order(operation("vip", "monitor", 10_000))
    old.end("vip")
    old.advance(11_000)
    new = successor(old, alive=(3,))
    assert new.begun == []
    new.give(LeftoverGone(3, WALL))
    assert new.begun == ["vip monitor"]
    new.end("vip")
    assert "ERROR" not in " ".join(new.told())


def test_outstanding_first_monitor_result_is_still_reported() -> None:
    old = Node.ready()
    old.order(operation("vip", "monitor", 10_000))
    new = successor(old)
    new.end("vip")
    assert new.told() == ["vip monitor DONE 0"]


def test_saved_result_is_trusted_despite_a_remaining_run_record() -> None:
    old = Node.ready()
    old.order(operation("vip", "start"))
    note = old.directory.notes[1]
    old.end("vip")
    old.directory.notes[1] = note
    new = successor(old)
    assert new.told() == ["vip start DONE 0"]
    assert not table(new).resources[0].unknown
    assert new.directory.notes == {}


def test_orphaned_fence_agent_is_killed_immediately() -> None:
    old = Node.ready()
    old.say(RunOnce(1, AgentName("stonith", "", "fence_lab"), "off", 60_000))
    new = successor(old, alive=(1,))
    assert new.signals == [(1, SIGKILL)]
    new.give(LeftoverGone(1, WALL))
    assert new.directory.notes == {}
    assert new.told() == []


def test_call_ids_and_run_ids_are_never_reused() -> None:
    old = Node.ready()
    old.run(operation("vip", "start"))
    old.order(operation("db", "start"))
    new = successor(old, alive=(2,))
    new.order(operation("vip", "monitor"))
    assert max(new.directory.notes) == 3
    assert new.directory.notes[3].call_id == 3


def test_readiness_is_reported_only_after_inherited_operations_end() -> None:
    old = Node.ready()
    old.order(operation("db", "start"))
    new = successor(old, alive=(1,))
    assert [(each.message.empty, each.message.settled) for each in new.supervisor()] == [(False, False)]
    new.give(LeftoverGone(1, WALL))
    assert [(each.message.empty, each.message.settled) for each in new.supervisor()][-1] == (False, True)


def test_new_generation_makes_resource_states_unknown_until_probed() -> None:
    old = Node.ready()
    old.run(operation("vip", "start"))
    new = successor(old, generation=8)
    assert table(new).resources[0].unknown


def test_controller_with_a_newer_generation_gets_no_old_history() -> None:
    node = Node.ready()
    node.run(operation("vip", "start"))
    node.run(operation("vip", "stop"))
    node.say(Hello("crmd", generation=7))
    node.say(Hello("crmd", generation=8))
    *_, same, new = (message for message in node.reports if isinstance(message, ResourceTable))
    assert [bool(each.history) for each in (*same.resources, *new.resources)] == [True, False]


def test_report_from_an_earlier_incarnation_is_marked_outdated() -> None:
    node = Node.ready()
    node.run(operation("vip", "stop"))
    node.say(Hello("crmd", generation=7))
    node.say(Hello("crmd", generation=8))
    assert [each.outdated for each in node.reports if isinstance(each, Finished)] == [False, False, True]


def test_missing_record_of_a_started_resource_is_logged() -> None:
    node = Node(RunDirectory(order=("ghost",)))
    node.recover()
    notes = [effect for effect in node.effects if isinstance(effect, Note)]
    assert [(note.level, note.event) for note in notes] == [("critical", "registry.lost")]


def test_record_round_trips_through_the_run_directory() -> None:
    old = Node.ready()
    old.run(operation("vip", "start", parameters={"ip": "10.0.0.1"}, meta={"CRM_meta_timeout": "20000"}))
    old.run(operation("vip", "monitor", 10_000))
    record: SavedResource = old.directory.resources["vip"]
    new = successor(old)
    new.run(operation("vip", "monitor", 5_000))
    after = new.directory.resources["vip"]
    assert after.parameters == {}
    assert after.agent == record.agent == DUMMY
    assert [each.call_id for each in after.recurring] == [2, 3]
    assert [(each.call_id, each.exit_code, each.status) for each in after.history] == [
        (1, OcfExit.OK, OperationStatus.DONE),
        (2, OcfExit.OK, OperationStatus.DONE),
        (3, OcfExit.OK, OperationStatus.DONE),
    ]
