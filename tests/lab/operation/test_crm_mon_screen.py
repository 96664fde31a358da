"""The full-screen crm_mon on a pseudo-terminal, against a running cluster."""

import re

import pytest

from tests.lab.operation.test_remote_clients import is_open, said
from tests.lab.people import GROUP, add_people
from tests.lab.remote_nodes.test_remote_nodes import make_site  # noqa: F401
from tests.lab.three_tier_site import GROUPS, SINGLES, stopped_site
from tests.terminal import CTRL_C, DOWN, END, ENTER, ESCAPE, Terminal

pytestmark = pytest.mark.lab
WATCHES = ("crmsh/full_screen/", "manage/frontend/cluster_subscription.py", "crmsh/tools/crm_mon.py")
ACLS = """role reading read xpath:/cib
role switching read xpath:/cib write xpath://nodes
role part read ref:three read xpath://nodes read xpath://status
acl_target reader reading
acl_target switcher switching
acl_target tenant part
property enable-acl=true
"""


def matching(pattern):
    return re.compile(pattern).search


def all_running(text):
    return all(re.search(rf" {name} +running", text) for name in (*GROUPS, *SINGLES, "database", "uplink"))


def as_user(node, user):
    return Terminal.on_node(node, ["setpriv", f"--reuid={user}", f"--regid={GROUP}", "--clear-groups", "crm_mon"])


@pytest.mark.long(seconds=50, watches=WATCHES)
def test_start_resize_failure_cleanup_and_failover(make_cluster):
    lab = stopped_site(make_cluster)
    with Terminal.on_node(lab["node1"], ["crm_mon"]) as screen:
        screen.wait("Waiting for the cluster")
        lab.start()
        assert "Quorum: yes (3 of 3 nodes)" in screen.wait(all_running)
        screen.resize(160, 50)
        screen.wait(lambda text: len(text.splitlines()) == 50 and "DETAILS" in text)
        screen.resize(80, 24)
        screen.wait(lambda text: text.startswith("Quorum") and "? Help" in text and all_running(text))

        home = screen.wait(matching(r"website +running +node\d +(ready|not checked)"))
        said(lab[re.search(r"website +running +(\S+)", home)[1]], "rm /run/Logged-nginx")
        screen.wait(matching("website +degraded"))
        screen.type(f"/website{ENTER}{ENTER}", matching(r"Failures\n.*monitor of nginx on node\d: [nN]ot running"))
        screen.type("a", matching("> +Clean up website"))
        screen.type(ENTER, "Type yes")
        screen.type(f"yes{ENTER}", "Done: Clean up website")
        screen.type(f"q1{ESCAPE}", all_running)

        said(lab["node1"], "crm resource locate website | grep node3 || crm -w resource move website node3")
        (hold := lab.directory / "hold-starts").touch()
        lab.power_cut("node3")
        screen.wait(matching(r"Failover in progress for \d.*\nStep: node\d: starting"))
        first = screen.wait(matching(r"website +(down +-> |starting +|partial \S+ +)node[12]")).splitlines()[1]
        screen.wait(lambda text: "Failover in progress" in text and first not in text)
        hold.unlink()
        screen.wait(lambda text: "in progress" not in text and re.search("website +running +node[12]", text))
        screen.type("4", matching("node3.* fenced"))
        screen.child.send("q")
        assert screen.exit_code() == 0
        assert "Traceback" not in screen.output


@pytest.mark.both_engines
@pytest.mark.long(seconds=50, watches=(*WATCHES, "crmsh/tools/crm_mon_stream.py"))
def test_outdated_data_is_marked_until_the_controller_returns(make_cluster):
    node = make_cluster(1, fencing=False).lab["node1"]

    def is_current(text):
        return "OUTDATED" not in text and "Quorum: yes" in text and re.search("three +running", text)

    with Terminal.on_node(node, ["crm_mon"], NO_COLOR="1", LC_ALL="C") as screen:
        screen.wait(is_current)
        node.kill_daemon("crmd")
        screen.wait(lambda _: "OUTDATED" in screen.output)
        screen.wait(is_current)
        with Terminal.on_node(node, ["bash", "-o", "pipefail", "-c", "crm_mon | cat"]) as piped:
            piped.wait("Online: [ node1 ]")
            node.stop()
            assert piped.exit_code() == 102
            assert not re.search("\x1b|Traceback", piped.output)
        assert "Quorum: unknown" in screen.wait("OUTDATED: no contact")
        screen.type("a", "is not responding")
        node.start()
        screen.type(ESCAPE, is_current)
        screen.child.send(CTRL_C)
        assert screen.exit_code() == 0
        assert screen.output.isascii()
        assert not re.search(r"\x1b\[(\d+;)*[349]\d[;\d]*m", screen.output)
    with Terminal.on_node(node, ["sh", "-c", "exec crm_mon -n --resource three </dev/null"]) as screen:
        assert "four" not in screen.wait(matching(r"(?s)Node node1: online.*\* three.*\? Help"))


@pytest.mark.long(seconds=40, watches=(*WATCHES, "manage/frontend/actions/"))
def test_actions_need_a_current_confirmation_and_respect_acls(make_cluster):
    lab = make_cluster(2).lab
    node = lab["node1"]
    if node.directories().crmd_socket.stat().st_gid == 0:
        pytest.skip("this machine has no group haclient")
    add_people(node, ["reader", "switcher", "tenant", "unlisted"], [])
    node.run(["crm", "configure", "load", "update", "-"], stdin=ACLS)
    before = said(node, "cibadmin -Q -o configuration")
    with as_user(node, "unlisted") as screen:
        assert screen.exit_code() == 4
        assert "Traceback" not in screen.output
    with as_user(node, "reader") as screen:
        screen.wait("service")
        screen.type("a", "read-only access")
    with Terminal.on_node(node, ["crm_mon"], CIB_user="tenant") as screen:
        assert not re.search(" service +running", screen.wait(matching(r"(?s)three +running.*\? Help")))
        screen.type(f"/three{ENTER}{ENTER}", "your ACL hides")
    with as_user(node, "switcher") as screen:
        screen.wait(matching("> ?. service +running"))
        screen.type("a", "Move service to node2")
        screen.type(ENTER, matching("Nothing was changed\nthe ACLs do not allow user switcher"))
        screen.type(f"q2{END}a", "Put node2 in standby")
        screen.type(ENTER, "Type yes")
        screen.type("y", ": y_")
        screen.type(ENTER, "cancel: _")
        assert said(node, "cibadmin -Q -o configuration") == before

        with Terminal.on_node(node, ["crm_mon"]) as other:
            other.wait(matching("> ?. service +running"))
            other.type("a", "Move service to node2")
            other.type(DOWN + ENTER, matching("(?s)one is down while it moves from node1 to node2.*Type yes"))
            (hold := lab.directory / "faults/one.stop").write_text("held\n")
            other.type(f"yes{ENTER}", "Running: Move")
            other.type("qq", "Waiting for 'Move service to node2'")
            hold.unlink()
            assert other.exit_code() == 0
            assert "Done: Move service to node2" in other.output
        screen.type(f"yes{ENTER}", "Nothing was done")
        assert "standby" not in said(node, "cibadmin -Q -o nodes")
        screen.type(f"yes{ENTER}", "Done: Put node2 in standby")
        screen.type(ESCAPE, matching("node2 +standby"))
    assert 'update-user="switcher"' in said(node, "cibadmin -Q -n -A /cib")


@pytest.mark.long(seconds=20, watches=("crmsh/full_screen/connection.py",))
def test_remote_administration_prompts_for_the_password_once(make_cluster):
    lab = make_cluster(1, fencing=False).lab
    node, client = lab["node1"], lab.client
    client.boot()
    said(node, "crm cluster remote enable && echo secret | crm cluster remote password admin")
    said(node, "crm cluster remote role admin all")
    client.run(["sh", "-c", "cat >/root/ca.pem"], stdin=said(node, "cat /etc/ha.d/remote/ca.pem"))
    lab.wait_for("the port is open", lambda: is_open(node))
    login = {"CIB_server": node.address, "CIB_user": "admin", "CIB_ca_file": "/root/ca.pem"}
    with Terminal.on_node(client, ["crm_mon"], **login) as screen:
        screen.wait("Password of admin")
        screen.type(f"secret{ENTER}", matching("three +running"))
        screen.type("2a", "Put node1 in standby")
        screen.type(ENTER, "Type yes")
        screen.type(f"yes{ENTER}", matching("(Done|Failed): Put node1"))
        screen.type(ESCAPE, matching("node1 +standby"))


@pytest.mark.long(seconds=20, watches=("manage/frontend/cluster_subscription.py",))
def test_a_remote_node_shows_the_cluster_but_cannot_move_a_service(make_site):  # noqa: F811
    with Terminal.on_node(make_site(1, fencing=False).machine.node, ["crm_mon"]) as screen:
        screen.wait(matching(r"(?s)Quorum: yes.*db7 online.*web +running +db7"))
        screen.type(f"/web{ENTER}a", "Move web")
        screen.type(ENTER, "Nothing was changed")
