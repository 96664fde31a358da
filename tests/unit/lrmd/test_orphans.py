"""Orphans that no controller probes: resources that were deleted and cleaned up, or left running at shutdown."""

from ipc.supervision import StopEverything
from lrmd.events import CrmdGone, EndExecutor
from lrmd.messages import Forget
from tests.unit.lrmd.node import STAMP, Node, operation

VALUES = {"ip": "10.0.0.1"}


def orphan() -> Node:
    """A resource that was deleted, could not be stopped, and was cleaned up."""
    node = Node.ready()
    node.run(operation("old", "start", parameters=VALUES))
    node.run(operation("old", "stop"), 1)
    node.say(Forget(99, STAMP, "old"))
    node.begun.clear()
    return node


def test_unprobed_orphan_is_probed_and_reported_if_running() -> None:
    node = orphan()
    node.advance(node.now + 19_000)
    assert node.begun == []
    node.advance(node.now + 1_000)
    assert node.begun == ["old monitor"]
    assert next(iter(node.running.values())).parameters == VALUES
    node.end("old", 0)
    result = node.finished()[-1]
    assert (result.operation.action, result.exit_code, result.request) == ("monitor", 0, 0)
    assert result.operation.parameters == VALUES
    node.advance(node.now + 60_000)
    assert node.begun == ["old monitor"]


def test_an_orphan_that_has_ended_is_reported_and_needs_no_stop() -> None:
    node = orphan()
    told = len(node.finished())
    node.advance(node.now + 20_000)
    node.end("old", 7)
    assert [each.exit_code for each in node.finished()[told:]] == [7]
    assert node.executor.active_order == ()
    node.give(StopEverything("the node leaves"))
    assert [effect.code for effect in node.effects if isinstance(effect, EndExecutor)] == [0]


def test_inconclusive_probe_is_not_repeated() -> None:
    node = orphan()
    node.advance(node.now + 20_000)
    node.end("old", 1)
    node.advance(node.now + 60_000)
    assert node.begun == ["old monitor"]
    assert node.told()[-1] == "old monitor DONE 1"


def test_resource_probed_meanwhile_is_skipped() -> None:
    node = orphan()
    node.run(operation("old", "monitor", parameters=VALUES), 0)
    node.advance(node.now + 60_000)
    assert node.begun == ["old monitor"]


def test_orphan_probe_waits_for_a_controller() -> None:
    node = orphan()
    node.give(CrmdGone())
    node.advance(node.now + 60_000)
    assert node.begun == []


def test_a_resource_that_was_left_running_and_is_not_configured_any_more_is_found_by_the_next_executor() -> None:
    old = Node.ready()
    old.run(operation("vip", "start", parameters=VALUES))
    old.give(StopEverything("the node leaves", leave=("vip",)))
    new = Node.ready(old.directory)
    new.advance(new.now + 20_000)
    assert new.begun == ["vip monitor"]


def test_permanently_cleared_orphan_is_not_stopped_and_is_logged() -> None:
    node = orphan()
    node.say(Forget(100, STAMP, "old", for_good=True))
    assert "registry.abandoned" in node.notes()
    assert node.directory.resources == {}
    assert node.directory.order == ()
    node.give(StopEverything("the node leaves"))
    assert node.begun == []
    assert [effect.code for effect in node.effects if isinstance(effect, EndExecutor)] == [0]
