"""While another cluster manager runs on any node, Pacekeeper only observes resources."""

from cib.property_requests import set_node_attribute, set_property
from cib.values.other_manager_attribute import ENGINE, LIFE, OTHER_MANAGER, from_text, to_text
from crmd.messages import ApplyCib
from crmd.recorded.other_cluster_manager import passive_notice, probes_only
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.membership.test_left_running import action, graph, left_in
from tests.unit.crmd.stack import attributes_of, cib, dummy, running_cluster


def test_mark_preserves_arbitrary_agent_attributes():
    noted = {"master-db": "100", "pgsql status": "a=b, c%20", "empty": ""}
    assert from_text(to_text(noted)) == noted
    assert from_text(to_text({})) == {}


def test_only_read_only_actions_and_their_successors_remain():
    whole = graph(
        (action(1, "monitor", "vip"), ()),
        (action(2, "start", "vip"), (1,)),
        (action(3, "monitor", "vip"), (2,)),
        (action(4, "stop", "web"), ()),
    )
    assert left_in(probes_only(whole)) == ["vip_monitor_0"]
    assert "node2" in passive_notice({"node2": {}})
    assert "crm cluster engine" in passive_notice({"node2": {ENGINE: "corosync"}})


def test_resources_are_untouched_until_the_last_node_is_migrated():
    """Not even the fencing of the node on which the other one runs; its promotion scores come along."""
    pair = f'<nvpair id="mark" name="{OTHER_MANAGER}" value="master-a=7"/>'
    mark = f'<instance_attributes id="m">{pair}</instance_attributes>'
    document = cib(dummy("a"), stonith=True, nodes=("n1", "n2", "n3")).replace(
        '<node id="n3" uname="n3"/>', f'<node id="n3" uname="n3">{mark}</node>'
    )
    cluster = Stage("n1", "n2", "n3", cib=document)
    cluster.boot("n1", "n2")
    cluster.run(20)
    cluster.install("n1", "n2")
    cluster.settle()
    assert cluster.where("a") == []
    assert not cluster.told("fence.asked")
    assert any("still runs on n3" in each for each in cluster.state("n1").advice)

    cluster.boot("n3")
    cluster.run(20)
    cluster.install("n1", "n2", "n3")
    cluster.settle()
    assert len(cluster.where("a")) == 1
    assert attributes_of(cluster, "n3")["master-a"] == "7"
    assert OTHER_MANAGER not in cluster.controller("n1").document.to_bytes().decode()


def test_marked_node_leaves_without_being_fenced():
    """Not even when the maintenance ends. The mark outlasts the life that wrote it, and no other."""
    document = cib(dummy("a"), stonith=True, nodes=("n1", "n2", "n3"))
    cluster = running_cluster("n1", "n2", "n3", cib=document)
    (node,) = cluster.where("a")
    others = [name for name in ("n1", "n2", "n3") if name != node]
    (life,) = (each.generation for each in cluster.messaging(node).view.members if each.name == node)
    mark = set_node_attribute(node, OTHER_MANAGER, to_text({LIFE: str(life), "master-a": "7"}))
    cluster.ask(node, ApplyCib(2, (set_property("maintenance-mode", "true"), mark)))
    cluster.run(500)
    cluster.settle()
    assert OTHER_MANAGER in cluster.controller(others[0]).document.to_bytes().decode()

    cluster.stop_node(node)
    cluster.run(5000)
    assert any(f"{node} leaves; active ['a']" in line for line in cluster.trace)
    cluster.ask(others[0], ApplyCib(3, (set_property("maintenance-mode", "false"),)))
    cluster.run(5000)
    assert not cluster.told("fence.asked")
    assert cluster.started("a") == 1

    cluster.power_cut(node)
    cluster.boot(node)
    cluster.run(20)
    cluster.install("n1", "n2", "n3")
    cluster.settle()
    assert attributes_of(cluster, node) == {"master-a": "7"}
    assert OTHER_MANAGER not in cluster.controller(node).document.to_bytes().decode()
