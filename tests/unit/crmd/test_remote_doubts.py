"""What waits for a remote machine that has not joined, and how a bundle's node is told from its host."""

from crmd.dc import containers
from crmd.dc.remote_doubts import Doubt, without_doubts
from crmd.peer_messages import Order
from lrmd.messages import AgentName, Finished, Operation, OperationStatus, OrderStamp, ResourceState, ResourceTable
from pengine.graph import CRM_EVENT, RSC_OP, Action, Graph, ResourceRef, Synapse

AGENT = AgentName("ocf", "heartbeat", "Dummy")


def graph(*steps):
    """Each step is `TASK RESOURCE NODE`, and the numbers of the steps that it waits for."""
    synapses = []
    for number, (words, *inputs) in enumerate(steps):
        task, name, node = words.split()
        agent = ("pacemaker", "remote") if name in ("r1", "r2", "box-0") else ("heartbeat", "Dummy")
        kind, resource = (CRM_EVENT, None) if task == "stonith" else (RSC_OP, ResourceRef(name, "ocf", *agent))
        action = Action(number, kind, task, words, node, resource=resource)
        action.attributes = {"CRM_meta_container": "box"} if name == "box-0" else {}
        synapses.append(Synapse(number, 0, (action,), tuple(inputs)))
    return Graph(1, 0, 0, "1", "1", 0, -1, None, tuple(synapses))


def left(whole, doubt):
    return [each.actions[0].task_key for each in without_doubts(whole, {"r1": doubt}, 3).synapses]


def test_only_what_the_connection_needs_is_started_while_anything_may_run_there():
    whole = graph(("start vpn n1",), ("start r1 n1", 0), ("monitor db r1", 1), ("start web n2",), ("stop old n2",))
    assert left(whole, Doubt(None)) == ["start vpn n1", "start r1 n1", "stop old n2"]


def test_what_other_connections_need_waits_like_all_else():
    whole = graph(("start box n1",), ("start box-0 n1", 0), ("start vpn n1",), ("start r2 n1", 2), ("start r1 n2",))
    lighter = without_doubts(whole, {"r1": Doubt({"box", "vpn"}), "box-0": Doubt(())}, 3)
    assert [each.actions[0].task_key for each in lighter.synapses] == ["start r1 n2"]


def test_what_is_known_not_to_run_there_is_recovered():
    whole = graph(("start db n1",), ("monitor db n1", 0), ("promote pg n2",), ("start web n2",))
    assert left(whole, Doubt({"db", "pg"})) == ["start web n2"]


def test_a_machine_that_is_sought_is_not_fenced():
    whole = graph(("stonith - r1",), ("start r1 n1", 0), ("stonith - n3",))
    assert left(whole, Doubt((), fencing=True)) == ["stonith - n3"]
    assert left(whole, Doubt((), connection=True)) == ["stonith - r1", "stonith - n3"]


def test_what_is_ordered_in_a_container_comes_back_as_that_of_its_node():
    start = Operation("db", AGENT, "start", 0, 1000, {})
    inside = containers.for_host(Order(OrderStamp(1, 1, "n1", 1), start), "pg-0", "pg-podman-0").operation
    assert (inside.resource, inside.container, inside.secrets_of) == ("db@pg-0", "pg-podman-0", "db")
    results = [Finished(0, 1, each, None, 0, OperationStatus.DONE, "", "", 1, 1, 0, 0) for each in (start, inside)]
    states = tuple(ResourceState(each.operation.resource, AGENT, (each,), (), (), unknown=False) for each in results)

    parts = containers.by_node("n1", ResourceTable(states, (), None), results, (inside,))

    assert {node: part.container for node, part in parts.items()} == {"n1": "", "pg-0": "pg-podman-0"}
    for part in parts.values():
        assert [each.resource for each in part.states] == [each.operation.resource for each in part.results] == ["db"]
    assert [len(part.in_flight) for part in parts.values()] == [0, 1]
