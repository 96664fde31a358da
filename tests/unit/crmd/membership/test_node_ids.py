"""Each node is assigned a numeric ID once."""

from __future__ import annotations

from cib.configuration import node_id
from cib.property_requests import add_node
from cib.requests import Request
from crmd.messages import ApplyCib, Done, UpdateAttribute
from crmd.recorded.node_ids import NodeNumbers
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.attributes_and_standby import add_node as enter_node
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, attributes_of, cib, running_cluster


def ids(cluster: Stage) -> dict[str, str]:
    document = cluster.controller(cluster.acting_dc()).document
    return {name: node_id(document, name) for name in cluster.names}


def change(cluster: Stage, *requests: Request) -> None:
    cluster.answers.clear()
    cluster.ask("n1", ApplyCib(1, requests))
    cluster.run_until(lambda: bool(cluster.answers))
    cluster.settle()


def test_ids_are_never_reused_after_configuration_changes() -> None:
    cluster = running_cluster("n1", "n2", "n3", "n4", cib=cib(*STACK))
    assert ids(cluster) == {"n1": "1", "n2": "2", "n3": "3", "n4": "4"}
    cluster.crash_and_view("n4")
    cluster.run(2000)
    cluster.settle()
    gone = Request("delete", xpath="//nvpair[@name='last-node-id']")
    removal = Request("delete", xpath="/cib/configuration/nodes/node[@id='4']")
    change(cluster, removal, Request("delete", xpath="/cib/status/node_state[@id='4']"), gone)
    copy = WorkingCopy.from_bytes(cluster.controller("n1").document.to_bytes())
    enter_node(copy, "n5")
    assert [element.get("id") for element in copy.objects() if element.tag == "node"] == ["1", "2", "3", "5"]


def test_node_keeps_its_state_when_its_id_changes() -> None:
    cluster = Stage("n1", "n2", "n3", cib=cib(*STACK, stonith=True))
    cluster.voters = ("n1", "n2")
    cluster.boot(*cluster.names)
    cluster.run(20)
    cluster.install(*cluster.names)
    cluster.settle()
    assert ids(cluster) == {"n1": "1", "n2": "2", "n3": "3"}, "a stranger has one too"
    change(cluster, add_node("n3", "n3"))
    assert ids(cluster)["n3"] == "n3"
    states = cluster.controller("n1").document.to_bytes().count(b"<node_state ")
    assert (states, cluster.fence_log, cluster.violations) == (3, [], [])


def test_new_node_uses_its_corosync_id_unless_it_is_taken() -> None:
    document = running_cluster("n1", "n2", cib=cib(*STACK)).controller("n1").document
    numbers = NodeNumbers()
    numbers.corosync_ids = {"n1": 7, "n3": 30, "n4": 2}
    numbers.assign(document, ["n1", "n3", "n4"])
    assert [numbers.id_of(document, name) for name in ("n1", "n3", "n4")] == ["1", "30", "31"]
    copy = WorkingCopy.from_bytes(document.to_bytes())
    enter_node(copy, "n3", "30")
    enter_node(copy, "n4", "2")
    assert [element.get("id") for element in copy.objects() if element.tag == "node"] == ["1", "2", "30", "31"]


def test_node_can_be_addressed_by_id() -> None:
    cluster = running_cluster("n1", "n2", cib=cib(*STACK))
    cluster.ask("n1", UpdateAttribute(1, "2", "colour", "red", "reboot"))
    cluster.run_until(lambda: bool(cluster.answers))
    ((_, _, reply),) = cluster.answers
    assert isinstance(reply, Done)
    assert attributes_of(cluster, "n2")["colour"] == "red"
