"""The executor's records of resources that run inside containers."""

from crmd.dc.remote.bundle_node_mapping import by_node
from ipc.supervision import ViewState
from lrmd.events import ViewChanged
from lrmd.messages import Acknowledge
from tests.unit.lrmd.node import Node, operation

INSIDE = "pg@base-0"


def stopped_replica() -> Node:
    node = Node.ready()
    node.run(operation("box", "start"))
    node.run(operation(INSIDE, "start", container="box"))
    node.run(operation(INSIDE, "stop"))
    node.run(operation("box", "stop"))
    return node


def test_a_stop_that_names_no_container_does_not_run_on_the_host() -> None:
    results = stopped_replica().finished()

    assert [each.operation.container for each in results if each.operation.resource == INSIDE] == ["box", "box"]


def test_results_from_a_stopped_container_do_not_place_the_bundle_node() -> None:
    node = stopped_replica()

    assert by_node("host", node.table(), node.finished())["base-0"].container == ""


def test_the_record_does_not_outlive_its_results_in_a_new_generation() -> None:
    node = stopped_replica()

    node.give(ViewChanged(ViewState(number=2, generation=99)))
    for result in node.finished():
        node.say(Acknowledge(result.call_id))

    assert INSIDE not in [each.resource for each in node.table().resources]
