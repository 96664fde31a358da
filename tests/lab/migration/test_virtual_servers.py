"""The virtual servers of an imported keepalived.conf, on machines whose kernel has IPVS."""

import pytest

from tests.lab.emulated_site import EmulatedSite, emulated

pytestmark = [pytest.mark.lab, pytest.mark.emulated, pytest.mark.timeout(5400)]
FILE = "/etc/keepalived/ipvs-web.conf"
BALANCER = """\
vrrp_instance web {
    interface eth0
    virtual_router_id 51
    @node1 priority 150
    virtual_ipaddress {
        192.0.2.10/24
    }
}
virtual_server 192.0.2.10 80 {
    delay_loop 1
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 192.0.2.9 8001 {
        TCP_CHECK {
            connect_timeout 3
        }
    }
    real_server 192.0.2.9 8002 {
        TCP_CHECK {
            connect_timeout 3
        }
    }
}
"""
ROUTING = """\
echo 1 >/proc/sys/net/ipv4/ip_forward
for each in all eth0; do echo 0 >/proc/sys/net/ipv4/conf/$each/send_redirects; done
ip route add 198.51.100.0/24 via 192.0.2.9
"""
SERVERS = """\
ip address add 198.51.100.9/32 dev lo
for each in all eth0; do echo 1 >/proc/sys/net/ipv4/conf/$each/accept_local; done
ip rule add from 192.0.2.9 to 198.51.100.9 iif lo table 7 preference 1
ip rule add table local preference 2; ip rule delete preference 0
ip route add default via 192.0.2.10 table 7
for port in 8001 8002; do
    mkdir /run/$port; echo $port >/run/$port/index.html
    /run/busybox httpd -f -p $port -h /run/$port </dev/null >/dev/null 2>&1 & echo $! >/run/$port.pid
done
"""
"""One machine is the client, at 198.51.100.9, and both real servers, whose answers go back through the balancer."""
ASK = "for n in 1 2 3 4; do curl -s --noproxy '*' -m 5 --interface 198.51.100.9 http://192.0.2.10/ || echo none; done"


def answers(site: EmulatedSite, *ports: str, by: str) -> None:
    site.says("ipvsadm -Ln", "192.0.2.10:80", on=by)
    site.wait(f"{ports} answer", lambda: set(site.ask(ASK, "client").split()) == set(ports), by)


def test_active_balancer_distributes_clients_over_healthy_real_servers() -> None:
    with emulated(2, packages=["keepalived", "ipvsadm"], client=True) as site:
        site.wait_online(on="node1")
        site.everywhere(ROUTING)
        site.do(SERVERS, "client")
        assert "WARNING" not in site.transcript("crm configure import - -y", "node1", stdin=BALANCER)
        answers(site, "8001", "8002", by="node1")
        assert "192.0.2.10" not in site.ask("ipvsadm -Ln", "node2")
        assert site.ask("pgrep --count --exact keepalived", "node1") == "2\n"  # no process for VRRP

        site.do(f"sed -i 's/lb_algo rr/lb_algo wrr/' {FILE}; crm cluster copy {FILE}", "node1")
        before = site.ask("pgrep --exact keepalived", "node1")
        site.do("crm resource param web-servers set revision 2", "node1")
        site.says("ipvsadm -Ln", "wrr", on="node1")
        assert site.ask("pgrep --exact keepalived", "node1") == before

        site.do("kill -KILL $(cat /run/resource-agents/ipvs-web-servers.pid)", "node1")
        site.says("crm_mon -1f", "has exited", on="node1")
        answers(site, "8001", "8002", by="node1")

        site.do("crm --wait resource move web node2", "node1")
        answers(site, "8001", "8002", by="node2")
        assert "192.0.2.10" not in site.ask("ipvsadm -Ln", "node1")

        site.do("kill $(cat /run/8001.pid)", "client")
        answers(site, "8002", by="node2")
        site["node2"].power_cut()
        answers(site, "8002", by="node1")
