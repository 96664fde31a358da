"""A cluster works although ARP flux or a route directs its packets to another interface."""

import pytest

from lab.namespaces.network import hardware_address
from tests.lab.plain_site import join_line, plain_machines

pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=25, watches=("heartbeat/network/", "manage/nodes/joining/"))]


def test_nodes_join_although_arp_resolves_to_their_second_interfaces():
    with plain_machines(2) as site:
        for name, peer, second in (("n1", "n2", "10.9.0.1"), ("n2", "n1", "10.9.0.2")):
            node = site.lab[name]
            site.lab._switch.connect(f"{name}-eth1", node.pid, "eth1", second, 24)  # noqa: SLF001
            site.do("sysctl net.ipv4.conf.all.rp_filter=2", name)
            site.do(f"ip neighbour replace {node.address} lladdr {hardware_address(second)} dev eth0", peer)
        site.do(f"{join_line(site.do('crm cluster init -y --fast-failover -i eth0'))} -y", "n2")
        site.wait_online()
        site.do("crm configure property batch-limit=17", "n2")
        assert "batch-limit=17" in site.transcript("crm configure show", "n1")


def test_a_stream_stays_on_its_interface_after_a_route_diverts_the_peer():
    with plain_machines(2) as site:
        site.do(f"{join_line(site.do('crm cluster init -y --fast-failover -i eth0'))} -y", "n2")
        site.wait_online()
        peer = site.lab["n2"].address
        streams = f"ss -Htn state established dst {peer}:694 | awk '{{print $3}}'"
        before = site.do(streams)
        site.do("ip link add other0 up type bridge; ip address add 10.9.0.1/24 dev other0")
        site.do(f"ip route add {peer}/32 dev other0")
        site.do("crm configure property batch-limit=17", "n2")
        site.says("crm configure show", "batch-limit=17", on="n1")
        assert before
        assert site.do(streams) == before.replace(":", "%eth0:")
