"""Test clusters on IPv6 networks."""

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.node import INTERFACE, Node
from tests.lab.conftest import KEYS
from tests.lab.installation.test_first_cluster import crm, invited, is_online

pytestmark = pytest.mark.lab

WATCHES = ("heartbeat/network/", "heartbeat/ip_addresses.py", "manage/nodes/joining/")
HA_CF = "/etc/ha.d/ha.cf"
TIMES = "keepalive 300ms\ndeadtime 3\ninitdead 30\nauto_failback on\n"


def shell(node: Node, line: str) -> str:
    """All that a line says, whatever comes of it."""
    return node.run(["sh", "-c", f"({line}) 2>&1"], check=False).stdout


def give_ipv6(lab: Lab, network: str) -> None:
    """Number the nodes in a network; a global one is in /etc/hosts, and has temporary addresses too."""
    hosts = "".join(f"{network}{number} {name}\n" for number, name in enumerate(lab.nodes, start=1))
    for number, node in enumerate(lab.nodes.values(), start=1):
        is_global = not network.startswith("fe80")
        lines = [f"ip {'-4' if is_global else ''} address flush dev {INTERFACE}"]
        lines.append(f"echo 2 >/proc/sys/net/ipv6/conf/{INTERFACE}/use_tempaddr")
        lines.append(f"ip address add {network}{number}/64 dev {INTERFACE} nodad {'mngtmpaddr' * is_global}")
        lines.append(f"ip link set {INTERFACE} gso_max_segs 1")
        if is_global:
            lines.append(f"printf '{hosts}' >/etc/hosts")
        node.run(["sh", "-ec", "\n".join(lines)])


def take(node: Node, ha_cf: str) -> None:
    node.run(["sh", "-c", f"cat >{HA_CF}"], stdin=ha_cf)


@pytest.mark.long(seconds=25, watches=WATCHES)
@pytest.mark.parametrize("network", ["fd00:20::", "fe80::"], ids=["global", "link-local"])
def test_ipv6_only_cluster_forms_and_reports_an_mtu_problem(network: str) -> None:
    with Lab.create(["node1", "node2"]) as lab:
        lab.boot()
        give_ipv6(lab, network)
        first, second = lab.nodes.values()
        line = invited(first, "cluster init -y --fast-failover")
        assert line.startswith(f"cluster join {network}1{f'%{INTERFACE}' * network.startswith('fe80')} ")
        on_another_port = invited(first, "cluster add")
        assert "]:9900" in on_another_port
        crm(second, on_another_port)
        assert is_online(first, "node1 node2")
        assert f"ucast {INTERFACE} {network}2\n" in first.file(HA_CF).read_text()
        assert f"link ucast6 {INTERFACE}: hears node1" in shell(second, "heartbeat status")
        assert all(line.startswith("OK ") for line in crm(second, "cluster check").splitlines())

        second.run(["ip", "link", "set", INTERFACE, "mtu", "1400"])
        told = (
            f"link ucast6 {INTERFACE}: MTU problem on the path to or from node2: "
            "packets of 1500 bytes are dropped, but packets of 1400 bytes arrive"
        )
        lab.wait_for("the status says it", lambda: told in shell(first, "heartbeat status"))
        crm(first, f"configure property stonith-enabled=false cluster-name={'long' * 1000}")
        assert "long" * 1000 in second.run(["cibadmin", "-Q"]).stdout
        told = f"link ucast6 {INTERFACE} drops packets of 1500 bytes between node1 and node2"
        assert told in shell(second, "crm cluster health")
        said = shell(first, "crm cluster check")
        assert told in said
        assert f"(the local MTU) do not reach node2 ({network}2)" in said

        crm(first, "cluster backup /root/saved")
        crm(second, "cluster leave -y")
        assert f"{network}2" not in first.file(HA_CF).read_text()


def test_host_names_ping_addresses_and_the_arbiter_work_over_ipv6() -> None:
    with Lab.create(["node1", "node2", "third"]) as lab:
        links = f"ucast {INTERFACE} node1\nucast {INTERFACE} node2\n"
        more = f"ping third fe80::3%{INTERFACE} fd00:20::99\narbiter third\nnode node1 node2\n"
        lab.write_cluster_files(TIMES + links + more, KEYS)
        lab.boot()
        give_ipv6(lab, "fd00:20::")
        first, second, third = lab.nodes.values()
        third.run(["ip", "address", "add", "fe80::3/64", "dev", INTERFACE, "nodad"])
        with third.spawn(["heartbeat", "arbiter"]):
            try:
                lab.start(["node1", "node2"])
                wanted = (
                    "hears node2",
                    "ping third: answers",
                    f"ping fe80::3%{INTERFACE}: answers",
                    "arbiter third: answers",
                )
                lab.wait_for("all answer", lambda: all(map(shell(first, "heartbeat status").__contains__, wanted)))
                assert "ping fd00:20::99: no answer" in shell(first, "heartbeat status")
                lab.wait_for("both are online", lambda: is_online(first, "node1 node2"))

                # A node gets another address, and /etc/hosts says so.
                second.run(["sh", "-c", f"ip address add fd00:20::7/64 dev {INTERFACE} nodad"])
                for node in (second, first):
                    node.run(["sh", "-ec", 'hosts=$(sed s/::2/::7/ /etc/hosts); echo "$hosts" >/etc/hosts'])
                    node.run(["heartbeat", "reload"])
                second.run(["ip", "address", "del", "fd00:20::2/64", "dev", INTERFACE])
                crm(first, "configure property stonith-enabled=false")
                assert "[fd00:20::7]:694" in shell(first, "ss -Htn state established")
                assert "is lost" not in first.file("/var/log/pacekeeper/ha-log").read_text()

                second.kill()
                lab.wait_for("the vote", lambda: "has given its vote to this node" in shell(first, "heartbeat status"))
            finally:
                third.kill()
