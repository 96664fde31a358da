"""Removing blocked actions from a graph, and translating between a bundle node and its host."""

import pytest

from crmd.dc.remote import bundle_node_mapping
from crmd.dc.remote.states import ALL_RESOURCES, Block, Restriction
from crmd.dc.remote.transition_filter import without_blocked
from crmd.peer_messages import Order
from lrmd.messages import AgentName, Finished, Operation, OperationStatus, OrderStamp, ResourceState, ResourceTable
from pengine.graph import CRM_EVENT, RSC_OP, Action, Graph, ResourceRef, Synapse

AGENT = AgentName("ocf", "heartbeat", "Dummy")


def graph(*steps):
    """Each step is `TASK RESOURCE NODE [MIGRATION_SOURCE]`, and the numbers of the steps that it waits for."""
    synapses = []
    for number, (words, *inputs) in enumerate(steps):
        task, name, node, *sources = words.split()
        agent = ("pacemaker", "remote") if name in ("r1", "r2", "box-0") else ("heartbeat", "Dummy")
        kind, resource = (CRM_EVENT, None) if name == "-" else (RSC_OP, ResourceRef(name, "ocf", *agent))
        action = Action(number, kind, task, words, node, resource=resource, migration_sources=tuple(sources))
        action.attributes = {"CRM_meta_container": "box"} if name == "box-0" else {}
        synapses.append(Synapse(number, 0, (action,), tuple(inputs)))
    return Graph(1, 0, 0, "1", "1", 0, -1, None, tuple(synapses))


def left(whole, blocked, resources=ALL_RESOURCES, nodes=("r1",)):
    restrictions = dict.fromkeys(nodes, Restriction(blocked, resources))
    return [each.actions[0].task_key for each in without_blocked(whole, restrictions, 3).synapses]


ACTIONS = {
    Block.OPERATIONS: ["monitor db r1", "stop db r1"],
    Block.STARTS: ["start db n2", "promote pg n2"],
    Block.MIGRATION_CHECKS: ["stop vm n2 r1", "monitor vm n3 r1"],
    Block.FENCING: ["stonith - r1"],
    Block.CONNECTION: ["start r1 n1", "stop r1 n2"],
    Block.OWNER_SHUTDOWN: ["do_shutdown - n1"],
}
UNRELATED = ["stop db r2", "start web n2", "stop vm n2 r2", "stonith - n3", "start r2 n2", "do_shutdown - n2"]


@pytest.mark.parametrize("block", Block, ids=lambda block: block.name)
def test_each_flag_blocks_only_its_own_actions(block):
    steps = [*(step for each in ACTIONS.values() for step in each), *UNRELATED]
    remaining = left(graph(*zip(steps)), block, frozenset({"db", "pg"}))
    assert [step for step in steps if step not in remaining] == ACTIONS[block]


def test_an_unaffected_graph_is_returned_as_the_same_object():
    whole = graph(*zip(UNRELATED))
    assert without_blocked(whole, {"r1": Restriction(~Block.NOTHING)}, 3) is whole


def test_actions_that_depend_on_a_blocked_action_are_removed():
    assert left(graph(("stonith - r1",), ("start r1 n1", 0), ("stonith - n3",)), Block.FENCING) == ["stonith - n3"]


def test_a_resource_that_the_connection_needs_is_started():
    whole = graph(("start vpn n1",), ("start r1 n1", 0), ("start web n2",))
    assert left(whole, Block.STARTS) == ["start vpn n1", "start r1 n1"]


def test_a_prerequisite_waits_for_a_node_that_can_connect_without_it():
    whole = graph(("start vpn n1",), ("start r1 n1", 0), ("start r2 n2",))
    assert left(whole, Block.STARTS, nodes=("r1", "r2")) == ["start r2 n2"]


def test_a_connection_that_skips_its_prerequisite_still_waits_for_the_fencing():
    whole = graph(("stonith - n3",), ("start vpn n1", 0), ("start r1 n1", 1))
    allowed = without_blocked(whole, {"r1": Restriction(Block.STARTS, ALL_RESOURCES, frozenset({"vpn"}))}, 3)
    assert {each.id: each.inputs for each in allowed.synapses} == {0: (), 2: (0,)}


def test_a_connection_does_not_skip_an_unrunnable_action():
    not_in_graph = 9
    whole = graph(("monitor vm n2 r1",), ("stop r1 n1", 0, not_in_graph), ("start r1 n1", 1))
    assert left(whole, Block.MIGRATION_CHECKS) == []


def test_resources_that_other_connections_need_are_not_started():
    whole = graph(("start box n1",), ("start box-0 n1", 0), ("start vpn n1",), ("start r2 n1", 2), ("start r1 n2",))
    assert left(whole, Block.STARTS, nodes=("r1", "box-0")) == ["start r1 n2"]


def test_dependents_are_not_stopped_for_a_blocked_stop():
    whole = graph(("stop web n3",), ("stop vm n2 r1", 0), ("stop other n3",))
    assert left(whole, Block.MIGRATION_CHECKS) == ["stop other n3"]


def test_a_connection_does_not_wait_for_a_probe_that_waits_for_its_node():
    whole = graph(("monitor router n2 r1",), ("start r1 n1", 0), ("monitor vm n2 r1",))
    assert left(whole, Block.MIGRATION_CHECKS) == ["start r1 n1"]


@pytest.mark.parametrize("blocked", ["stop vm r1", "stop other n3 r1"])
def test_a_probe_is_withheld_if_the_connection_also_waits_for_a_blocked_action(blocked):
    whole = graph(("monitor vm n2 r1",), (blocked,), ("stop r1 n2", 0, 1), ("start r1 n2", 2))
    assert left(whole, Block.MIGRATION_CHECKS | Block.OPERATIONS) == []


def test_result_from_a_container_is_attributed_to_its_bundle_node():
    start = Operation("db", AGENT, "start", 0, 1000, {})
    inside = bundle_node_mapping.for_host(Order(OrderStamp(1, 1, "n1", 1), start), "pg-0", "pg-podman-0").operation
    assert (inside.resource, inside.container, inside.secrets_of) == ("db@pg-0", "pg-podman-0", "db")
    results = [Finished(0, 1, each, None, 0, OperationStatus.DONE, "", "", 1, 1, 0, 0) for each in (start, inside)]
    states = tuple(ResourceState(each.operation.resource, AGENT, (each,), (), (), unknown=False) for each in results)

    parts = bundle_node_mapping.by_node("n1", ResourceTable(states, (), None), results, (inside,))

    assert {node: part.container for node, part in parts.items()} == {"n1": "", "pg-0": "pg-podman-0"}
    for part in parts.values():
        assert [each.resource for each in part.states] == [each.operation.resource for each in part.results] == ["db"]
    assert [len(part.in_flight) for part in parts.values()] == [0, 1]
