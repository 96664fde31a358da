"""Queries to the CIB replica of a specific node."""

import pytest

from cib.requests import Request
from crmd.events import ClientAsked, ToClient
from crmd.messages import CibContent, Failed, QueryNode
from crmd.outbox import SendToMembers, take
from heartbeat.messages import Member, View
from ipc.time_units import Milliseconds
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.clients.test_acls_in_cluster import answer, cluster
from tests.unit.crmd.clients.test_clients import Tools
from tests.unit.crmd.stack import two

__all__ = ["cluster"]
VERSION = Request("query", xpath="/cib", no_children=True)


@pytest.mark.parametrize("at", ["n1", "n2"])
@pytest.mark.parametrize("node", ["n1", "n2"])
def test_each_node_answers_from_its_own_replica(at: str, node: str) -> None:
    it = two()
    controller = it.controller(node)
    controller.document.root.set("who", node)
    reply = answer(it, at, "", QueryNode(2, node, VERSION))
    assert isinstance(reply, CibContent)
    assert f'who="{node}"'.encode() in reply.xml


def test_acls_apply_on_the_queried_node(cluster: Stage) -> None:
    refused = answer(cluster, "n1", "nobody", QueryNode(2, "n2", VERSION))
    assert isinstance(refused, Failed)
    assert refused.rc == 4


def test_invalid_query_and_offline_node_are_reported(cluster: Stage) -> None:
    nothing = answer(cluster, "n1", "", QueryNode(2, "n2", Request("query", xpath="//nothing")))
    assert isinstance(nothing, Failed)
    assert nothing.rc == 105
    away = answer(cluster, "n1", "", QueryNode(3, "n9", VERSION))
    assert away == Failed(3, 68, "n9 is not currently a cluster member")


def test_query_does_not_hang_after_a_membership_change() -> None:
    tools = Tools(incarnation=1000)
    tools.membership.view = View(1, "n1", (Member("n1", 1), Member("n2", 1)))
    tools.clients.submit(ClientAsked(7, QueryNode(2, "n2", VERSION)), Milliseconds(0))
    (asked,) = take(tools.outbox)
    assert isinstance(asked, SendToMembers)
    assert asked.to == ("n2",)
    tools.clients.new_dc("n2")
    (reply,) = take(tools.outbox)
    assert isinstance(reply, ToClient)
    assert reply.client == 7
    assert isinstance(reply.reply, Failed)
    assert reply.reply.rc == 75


def test_operations_other_than_query_cannot_write() -> None:
    it = two()
    it.give("n1", ClientAsked(1, QueryNode(2, "n2", Request("erase"))))
    it.run(200)
    controller = it.controller("n2")
    assert controller.document.root.find("configuration/resources/*") is not None
