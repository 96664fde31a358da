"""The DC enforces ACLs on writes, whichever node receives the request."""

import pytest

from cib.property_requests import set_property
from cib.requests import Request
from crmd.events import ClientAsked
from crmd.messages import ApplyCib, CibApplied, CleanupResource, ClientReply, ClientRequest, Failed, Fence
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import two

LISTS = b"""<acls>
  <acl_target id="operator"><role id="switches"/></acl_target>
  <acl_group id="staff"><role id="switches"/></acl_group>
  <acl_role id="switches">
    <acl_permission id="may-read" kind="read" xpath="/cib"/>
    <acl_permission id="may-stop" kind="write" xpath="//nvpair[@name='stop-all-resources']"/>
  </acl_role>
</acls>"""
STOP = set_property("stop-all-resources", "true")
OTHER = set_property("cluster-recheck-interval", "7min")


@pytest.fixture
def cluster() -> Stage:
    """Two nodes, n1 is DC; access lists are enabled."""
    it = two()
    lists = Request("modify", "acls", xml=LISTS, allow_create=True)
    it.ask("n1", ApplyCib(1, (lists, set_property("enable-acl", "true"))))
    it.settle()
    assert it.acting_dc() == "n1"
    return it


def answer(cluster: Stage, node: str, user: str, request: ClientRequest) -> ClientReply:
    cluster.answers.clear()
    cluster.give(node, ClientAsked(1, request, user))
    cluster.run(200)
    (reply,) = [reply for _, _, reply in cluster.answers if reply.id == request.id]
    return reply


@pytest.mark.parametrize("node", ["n1", "n2"])
@pytest.mark.parametrize("user", ["operator", "anna:users,staff"])
def test_user_can_change_only_what_acls_allow(cluster: Stage, node: str, user: str) -> None:
    refused = answer(cluster, node, user, ApplyCib(2, (OTHER,), force=True))
    assert isinstance(refused, Failed)
    assert refused.rc == 4
    assert "user " + user.partition(":")[0] in refused.text
    assert isinstance(answer(cluster, node, user, ApplyCib(3, (STOP,))), CibApplied)
    cluster.settle()
    assert cluster.where("a") == []


def test_the_record_of_the_last_change_names_the_user_without_groups(cluster: Stage) -> None:
    answer(cluster, "n2", "anna:users,staff", ApplyCib(2, (STOP,)))
    controller = cluster.controller("n1")
    assert controller.document.root.get("update-user") == "anna"


@pytest.mark.parametrize("request_", [Fence(2, "n2", "off"), CleanupResource(2, "a")])
def test_fencing_and_cleanup_require_write_access_to_status(cluster: Stage, request_: ClientRequest) -> None:
    refused = answer(cluster, "n1", "operator", request_)
    assert isinstance(refused, Failed)
    assert refused.rc == 4
