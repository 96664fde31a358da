"""The executor's handling of resources inside bundle containers."""

from ipc.supervision import StopEverything
from lrmd.events import EndExecutor, RebootNode, TargetLost
from tests.unit.lrmd.node import Node, operation

BOX, INNER = "b-podman-0", "db@b-0"


def running() -> Node:
    node = Node.ready()
    for name, container, interval_ms in ((BOX, "", 60_000), (INNER, BOX, 5_000)):
        node.run(operation(name, "start", container=container))
        node.run(operation(name, "monitor", interval_ms, container=container))
    node.begun.clear()
    return node


def test_inner_resources_are_cleared_when_the_container_stops() -> None:
    for action, exit_code in (("stop", 0), ("monitor", 7)):
        node = running()
        node.run(operation(BOX, action), exit_code)
        node.advance(200_000)
        assert node.begun == [f"{BOX} {action}"]
        assert node.executor.active_order == ()
        (inner,) = (each for each in node.table().resources if each.resource == INNER)
        assert (inner.history, inner.recurring, inner.unknown) == ((), (), False)


def test_inner_resources_are_kept_if_the_container_fails_to_stop() -> None:
    node = running()
    node.run(operation(BOX, "stop"), 1)
    assert node.executor.active_order == (BOX, INNER)


def test_an_operation_that_outlasts_its_container_leaves_nothing_active() -> None:
    node = running()
    node.order(operation(INNER, "promote", container=BOX))
    node.run(operation(BOX, "stop"))
    node.end(INNER, 1)
    assert node.told()[-1] == f"{INNER} promote DONE 1"
    assert node.executor.active_order == ()


def test_a_container_that_died_is_monitored_at_once() -> None:
    node = running()
    node.give(TargetLost(BOX, "exited"))
    node.give(TargetLost("unknown", "exited"))
    node.end(BOX, 7)
    assert node.begun == [f"{BOX} monitor"]
    assert node.told()[-1] == f"{BOX} monitor DONE 7"


def test_restarted_executor_stops_inner_resources_first_and_falls_back_to_the_container() -> None:
    node = Node.ready(running().directory)
    node.give(StopEverything("the node leaves"))
    assert [(each.resource, each.action, each.container) for each in node.running.values()] == [(INNER, "stop", BOX)]
    node.end(INNER, 1)
    node.end(BOX)
    assert not [each for each in node.effects if isinstance(each, RebootNode)]
    assert [each.code for each in node.effects if isinstance(each, EndExecutor)] == [0]


def test_inner_resources_are_left_running_with_their_container() -> None:
    node = running()
    node.give(StopEverything("the node leaves", leave=(BOX,)))
    assert node.begun == []
    assert node.directory.order == (BOX, INNER)
