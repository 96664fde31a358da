"""Resources that a stopped node left running are not started on any other node."""

from cib.configuration import ConfiguredNode, nodes
from cib.requests import Request
from cib.values.attribute_names import LEFT_RUNNING
from crmd.messages import ApplyCib, UpdateAttribute
from crmd.recorded.graph_filters import without
from crmd.recorded.left_running import (
    LeftResource,
    LeftRunningMark,
    from_text,
    marks,
    to_text,
)
from pengine.graph import PSEUDO_EVENT, RSC_OP, Action, Graph, ResourceRef, Synapse
from tests.unit.crmd.stack import cib, dummy, group, option, running_cluster

UNMANAGED = (
    b'<group id="g"><primitive id="b"><meta_attributes id="b-m"><nvpair id="b-m1" name="is-managed" value="false"/>'
    b"</meta_attributes></primitive></group>"
)
LEFT = (LeftRunningMark("a", (LeftResource("vip"), LeftResource("db", promoted=True, score="100"))),)


def action(number, task, resource, node="b", kind=RSC_OP, **meta):
    attributes = {f"CRM_meta_{name}": value for name, value in meta.items()}
    ref = ResourceRef(resource, "ocf", "heartbeat", "Dummy")
    return Action(number, kind, task, f"{resource}_{task}_0", node, resource=ref, attributes=attributes)


def graph(*parts):
    synapses = tuple(Synapse(number, 0, (each,), inputs) for number, (each, inputs) in enumerate(parts))
    return Graph(1, 60_000, 60_000, "INFINITY", "INFINITY", 0, -1, None, synapses)


def left_in(lighter):
    return [each.task_key for synapse in lighter.synapses for each in synapse.actions]


def test_mark_is_human_readable_and_editable():
    assert to_text(LEFT[0].resources) == "vip,db=promoted/100"
    assert from_text("vip, db=Promoted/100 web=/5") == (*LEFT[0].resources, LeftResource("web", score="5"))
    nodes = [ConfiguredNode("1", "a", "member", {LEFT_RUNNING: "vip"}), ConfiguredNode("2", "b", "member", {})]
    assert marks(nodes) == (LeftRunningMark("a", (LeftResource("vip"),)),)


def test_an_action_is_withheld_with_its_dependents():
    whole = graph(
        (action(1, "start", "vip"), ()),
        (action(2, "monitor", "vip", interval="10000"), (1,)),
        (action(3, "start", "web"), (1,)),
        (action(4, "start", "mail"), ()),
    )
    assert left_in(without(whole, {1})) == ["mail_start_0"]
    assert len(whole.synapses) == 4


def test_graph_with_only_pseudo_actions_left_is_empty():
    whole = graph((action(1, "start", "vip"), ()), (action(2, "running", "group", kind=PSEUDO_EVENT), ()))
    assert without(whole, {1}).synapses == ()


def test_shutdown_timeout_stops_permitted_resources_and_leaves_the_rest():
    """A stop that fails blocks without fencing, and the cluster waits for it."""
    stack = group("g", dummy("a"), dummy("b"))
    cluster = running_cluster("n1", "n2", cib=cib(stack, options=option("shutdown-escalation", "5s")))
    (node,) = cluster.where("a")
    cluster.ask("n1", ApplyCib(2, (Request("modify", section="resources", xml=UNMANAGED),)))
    cluster.run(500)
    cluster.settle()
    cluster.results[node, "a", "stop"] = (1, 20)
    cluster.stop_node(node)
    cluster.run(8000)

    assert any(f"{node} leaves; active ['a', 'b']" in line for line in cluster.trace)
    assert not any("reset" in line for line in cluster.trace)
    (other,) = {"n1", "n2"} - {node}
    (mark,) = marks(nodes(cluster.controller(other).document))
    assert {left.id for left in mark.resources} == {"a", "b"}


def test_a_minority_warns_that_its_mark_is_unknown_and_the_advice_protects_the_resource():
    cluster = running_cluster("n1", "n2", "n3", cib=cib(dummy("db"), options=option("maintenance-mode", "false")))
    (node,) = cluster.where("db")
    majority = sorted(set(cluster.names) - {node})

    def set_maintenance(value):
        change = Request("modify", section="crm_config", xml=option("maintenance-mode", value).encode())
        cluster.ask(majority[0], ApplyCib(2, (change,)))
        cluster.run(3000)

    set_maintenance("true")
    cluster.install(node, lost=tuple(majority))
    cluster.install(*majority, lost=(node,))
    cluster.run(3000)
    cluster.stop_node(node)
    cluster.run(3000)
    (warning,) = cluster.told("leave.no_quorum")
    assert warning.endswith(f"crm_attribute -N {node} -n left-running -v db")

    cluster.ask(majority[0], UpdateAttribute(3, node, LEFT_RUNNING, "db", "forever"))
    set_maintenance("false")

    assert cluster.started("db") == 1
    assert f"db on {node}" in " ".join(cluster.state(majority[0]).advice)


def test_a_node_that_is_alone_does_not_wait_for_a_stop_that_failed():
    cluster = running_cluster("n1", cib=cib(dummy("a"), dummy("b"), stonith=True, nodes=("n1", "n2")))
    cluster.results["n1", "a", "stop"] = (1, 20)
    cluster.stop_node("n1")
    cluster.run_until(lambda: any("n1 leaves; active ['a']" in line for line in cluster.trace), 30_000)
    assert not any("reset" in line for line in cluster.trace)
