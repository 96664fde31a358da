"""ACL enforcement for the command-line tools on a real node."""

import pytest

from cib.property_requests import set_property
from cib.requests import Request
from crmd.client import Client, ClientError
from crmd.messages import CibContent
from tests.unit.crmd.clients.test_acls_in_cluster import LISTS, OTHER, STOP
from tests.unit.crmd.daemon.test_node_on_loopback import Node, node

__all__ = ["node"]
pytestmark = pytest.mark.slow


def test_acls_limit_reads_and_writes_on_a_real_node(node: Node) -> None:
    with Client.connect(node.directories) as administrator:
        lists = Request("modify", "acls", xml=LISTS.replace(b'"/cib"', b'"//resources"'))
        administrator.apply((lists, set_property("enable-acl", "true")))
    with Client.connect(node.directories, user="operator") as operator:
        seen = operator.query()
        assert b'<group id="group_n1"' in seen
        assert b"acl_role" not in seen
        operator.apply((STOP,))
        with pytest.raises(ClientError) as caught:
            operator.apply((OTHER,))
        assert caught.value.rc == 4
        watched = operator.watch()
        events = [next(watched), next(watched)]
        assert [event.xml for event in events if isinstance(event, CibContent)] == [operator.query()]
