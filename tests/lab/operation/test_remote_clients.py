"""Test remote administration from a machine outside the cluster."""

from functools import partial

import pytest

from lab.namespaces.node import Node
from tests.lab.conftest import ClusterMaker

pytestmark = pytest.mark.lab

LISTS = (
    '<acls><acl_role id="operator"><acl_permission id="see" kind="read" xpath="/cib"/>'
    '<acl_permission id="switch" kind="write" xpath="//nodes"/></acl_role>'
    '<acl_target id="alice"><role id="operator"/></acl_target></acls>'
)


def said(node: Node, line: str, fails: int = 0) -> str:
    """What a line of the shell says on a machine, and ends with this exit code."""
    done = node.run(["sh", "-c", line], check=False)
    assert done.returncode == fails, done.stdout + done.stderr
    return done.stdout + done.stderr


def is_open(node: Node) -> bool:
    return "listening for remote clients on port 9898" in said(node, "cat /var/log/ha-log")


def test_remote_client_works_within_its_users_acls(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(2).lab
    first, second, client = lab["node1"], lab["node2"], lab.client
    client.boot()
    said(first, "crm cluster remote enable && echo secret | crm cluster remote password alice")
    said(first, f"cibadmin -M -c -o acls -X '{LISTS}' && crm configure property enable-acl=true")
    client.run(["sh", "-c", "cat >/root/ca.pem"], stdin=said(first, "cat /etc/ha.d/remote/ca.pem"))
    remote = "export CIB_user=alice CIB_passwd=secret CIB_ca_file=/root/ca.pem CIB_server="
    for node in (first, second):
        lab.wait_for("the port is open", partial(is_open, node))
        assert "Online: [ node1 node2 ]" in said(client, f"{remote}{node.address}; crm_mon -1")
    there = f"{remote}{second.address}"
    said(client, f"{there}; crm node standby node1")
    assert 'name="standby" value="on"' in said(first, "cibadmin -Q -o nodes")
    assert "Permission denied" in said(client, f"{there}; cibadmin -D -X '<primitive id=\"four\"/>'", fails=4)
    for name in lab.nodes:
        assert 'update-user="alice"' in said(client, f"{there}; cibadmin -Q -n -A /cib --node {name}")
    said(first, "crm cluster remote disable")
    lab.wait_for("the port is closed", lambda: "refused" in said(client, f"{there}; cibadmin -Q; true"))


def test_accounts_reach_all_nodes_and_restrict_their_users(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    lab, first, second = cluster.lab, cluster.lab["node1"], cluster.lab["node2"]
    said(first, "crm cluster remote enable && echo secret | crm cluster remote password alice")
    said(first, "crm -w configure primitive db ocf:pacemaker:Dummy params passwd=hush-1")
    lab.wait_for("the port is open", partial(is_open, second))
    alice = f"CIB_user=alice CIB_passwd=secret CIB_ca_file=/etc/ha.d/remote/ca.pem CIB_server={second.address}"
    assert said(first, f"{alice} crm resource param db show passwd") == "******\n"
    assert "hush-1" not in said(first, f"{alice} cibadmin -Q")
    assert "do not allow" in said(first, f"{alice} crm resource stop db", fails=1)
    said(second, "crm cluster remote role alice operate")
    said(first, f"{alice} crm -w resource stop db")
    assert "do not allow" in said(first, f"{alice} crm configure property stonith-enabled=false", fails=1)
    assert said(first, "crm resource param db show passwd") == "hush-1\n"

    said(second, "crm console token alice")
    token = said(first, "crm console token").split()[0]
    second.stop()
    assert "when they join the cluster: node2" in said(first, f"crm console token --revoke {token}")
    assert token in said(second, "crm console token")
    lab.start(["node2"])
    lab.wait_for("the token is revoked", lambda: token not in said(second, "crm console token"))
