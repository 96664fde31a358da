"""Runs the manual's virtual IP across subnets, with BIRD as the router and a client behind it."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from lab.namespaces.node import Node
from tests.lab.debian_site import cluster
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

VIP = "192.0.2.10"
SUBNETS = {"node1": "198.51.100", "node2": "203.0.113"}
"""The router has the address 1 in each subnet, and the node has 2. The router's link survives a node's power cut."""
ROUTER = """
ip address add 198.51.100.1/24 dev eth0; ip address add 203.0.113.1/24 dev eth0
ip netns add behind; ip link add lan up type veth peer name eth0 netns behind; ip address add 172.16.0.1/24 dev lan
ip -n behind link set eth0 up; ip -n behind address add 172.16.0.2/24 dev eth0
ip -n behind route add default via 172.16.0.1; echo 1 >/proc/sys/net/ipv4/ip_forward
cat >/run/router.conf <<'END'
protocol device {}
protocol kernel { ipv4 { export all; }; }
template bgp node { local as 65000; ipv4 { import all; export none; }; }
protocol bgp node1 from node { neighbor 198.51.100.2 as 65001; }
protocol bgp node2 from node { neighbor 203.0.113.2 as 65001; }
END
"""
SERVER = "mkdir /run/site; hostname >/run/site/name; systemd-run {} -m http.server -d /run/site 8000"


@contextmanager
def routing(router: Node) -> Iterator[None]:
    router.ensure_on()
    router.run(["sh", "-ec", ROUTER])
    with router.spawn(["/usr/sbin/bird", "-f", "-c", "/run/router.conf", "-s", "/run/router.ctl"]):
        try:
            yield
        finally:
            router.kill()


@pytest.mark.long(seconds=120, watches=("docs/user/web-server.md", "ocf/IPaddr2.py"))
def test_clients_follow_a_move_a_lost_session_and_a_power_cut() -> None:
    with cluster(2, packages=["bird2"]) as site, routing(router := site.lab.client):
        for name, subnet in SUBNETS.items():
            site.do(f"ip address add {subnet}.2/24 dev eth0; ip route add 172.16.0.0/24 via {subnet}.1", name)
            site.do(SERVER.format(sys.executable), name)
            site.do(block("web-server.md", "write BIRD's configuration").replacing({"198.51.100": subnet}), name)
        assert site.configure(block("web-server.md", "enter these resources")) == ""

        def wait_served_by(name: str) -> None:
            curl = f"ip netns exec behind curl --silent --noproxy * --max-time 1 http://{VIP}:8000/name".split()
            site.wait(f"{name} serves the client", lambda: router.run(curl, check=False).stdout == f"{name}\n")
            routes = ["birdc", "-s", "/run/router.ctl", "show", "route"]
            site.wait("the router has one route", lambda: router.run(routes).stdout.count("via") == 1)

        first = site.wait_running("vip")
        (second,) = set(SUBNETS) - {first}
        wait_served_by(first)
        site.assert_ready_to_fail_over()

        site.do(f"crm --wait resource move vip {second}; crm --wait resource clear vip")
        wait_served_by(second)

        router.run(["birdc", "-s", "/run/router.ctl", "disable", second])
        wait_served_by(first)
        router.run(["birdc", "-s", "/run/router.ctl", "enable", second])
        site.do("crm --wait resource cleanup bird")

        site.power_cut(first)
        wait_served_by(second)
