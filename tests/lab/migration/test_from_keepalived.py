"""Runs from-keepalived.md on three typical configurations, and tests failover afterwards."""

from collections.abc import Iterator

import pytest

from tests.lab.debian_site import Site, cluster
from tests.lab.operation.test_backup import back_up, fresh
from tests.manual import block

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(seconds=120, watches=("manage/importers/", "ocf/track.py", "ocf/vmac.py", "ocf/routing.py")),
]
ADDRESS, MAC = "172.16.20.100", "00:00:5e:00:01:33"
TELL = '#!/bin/sh\necho "$(id -un) $*" >>/var/log/told\n'
BALANCER = """\
vrrp_script alive {{
    script "pidof haproxy"
    interval 1
    weight 2
}}
vrrp_instance web {{
    state {state}
    interface eth0
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        172.16.20.100/24
    }}
    track_script {{
        alive
    }}
    notify "/usr/local/bin/tell 'two words'"
}}
"""
DATABASE = """\
vrrp_track_process server {
    process haproxy
}
vrrp_instance db {
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id 52
    @node1 priority 150
    @node2 priority 100
    virtual_ipaddress {
        172.16.20.100/24 label eth0:db
    }
    track_process {
        server
    }
    notify_fault "/usr/local/bin/tell fault"
    notify_stop "/usr/local/bin/tell stop"
}
"""
ROUTER = """\
vrrp_sync_group gateway {
    group {
        outer
        inner
    }
}
vrrp_instance outer {
    interface eth0
    virtual_router_id 51
    use_vmac
    preempt_delay 3
    @node1 priority 150
    virtual_ipaddress {
        172.16.20.100/24
    }
}
vrrp_instance inner {
    interface lan
    virtual_router_id 52
    @node1 priority 150
    virtual_ipaddress {
        10.9.0.1/24
    }
    virtual_routes {
        src 10.9.0.1 to 10.10.0.0/16 gw 10.9.0.2 dev lan table 7
    }
    virtual_rules {
        from 10.9.0.1 table 7
    }
}
"""
LAN = (
    "ip link add name lan type veth peer name cable; ip link set dev lan up; ip link set dev cable up; "
    "ip address add 10.9.0.1$(hostname | tr -d a-z)/24 dev lan"
)


@pytest.fixture
def site() -> Iterator[Site]:
    """Two nodes without fencing whose HAProxy answers with their names, and a client."""
    with cluster(2, packages=["keepalived", "haproxy", "sudo"], fencing=False) as made:
        for name in made.names:
            frontend = f"frontend f\n bind :80\n http-request return content-type text/plain string {name}\n"
            made.do("cat >>/etc/haproxy/haproxy.cfg; systemctl restart haproxy", name, stdin=frontend)
            made.do("cat >/usr/local/bin/tell; chmod +x /usr/local/bin/tell", name, stdin=TELL)
        made.lab.client.boot()
        yield made


def served_by(site: Site, name: str) -> None:
    curl = ["curl", "--silent", "--noproxy", "*", "--max-time", "2", f"http://{ADDRESS}"]
    site.wait(f"{name} serves", lambda: site.lab.client.run(curl, check=False).stdout == name)
    others = [other for other in site.names if other != name and site[other].is_on]
    site.wait("nobody else has the address", lambda: not any(ADDRESS in site.ask("ip address", on) for on in others))


def change_over(site: Site, first: str, second: str) -> None:
    """From a keepalived that serves."""
    site.do("mkdir node2; cat >node2/keepalived.conf", "node1", stdin=second)
    for name, text in (("node1", first), ("node2", second)):
        site.do("cat >/etc/keepalived/keepalived.conf; systemctl restart keepalived", name, stdin=text)
    if "track_process" not in first:  # whose events the kernel tells no namespace
        served_by(site, "node1")
    names = {"n1": "node1", "n2": "node2"}
    preview = block("from-keepalived.md", "## Migration procedure").replacing(names)
    assert "on node1, node2: keepalived is still running" in site.ask(f"cd /root; {preview.commands[0]}", "node1")
    importing = block("from-keepalived.md", "Run the import on n1").replacing(names)
    assert "nothing was imported: the nodes are not ready" in site.ask(f"cd /root; {importing.commands[0]}", "node1")
    for name in ("node2", "node1"):
        site.do(block("from-keepalived.md", "the MASTER last"), name)
        site.do("sleep 1; : >/var/log/told", name)
    option = "--start-on node1" * ("track_process" in first)  # In the lab, keepalived never became MASTER.
    output = site.do(importing.commands[0].replace(" import ", f" import {option} ") + " 2>&1", "node1")
    assert "WARNING" not in output
    assert "starts on node1" in output
    served_by(site, "node1")


def told(site: Site, name: str, last: str) -> None:
    site.wait(f"{name} is told {last}", lambda: site.ask("tail -n 1 /var/log/told", name).startswith(last))


def comes_back(site: Site, name: str) -> None:
    site.boot(name)
    site.wait_online()


def test_load_balancer_fails_over_on_weighted_check_and_power_loss(site: Site) -> None:
    change_over(site, BALANCER.format(state="MASTER", priority=101), BALANCER.format(state="BACKUP", priority=100))
    told(site, "node1", "root two words INSTANCE web MASTER 103")
    told(site, "node2", "root two words INSTANCE web BACKUP")
    site.do("systemctl stop haproxy", "node1")
    served_by(site, "node2")
    told(site, "node1", "root two words INSTANCE web BACKUP 101")
    told(site, "node2", "root two words INSTANCE web MASTER 102")
    site.do("systemctl start haproxy", "node1")
    served_by(site, "node1")
    site.power_cut("node1")
    served_by(site, "node2")
    comes_back(site, "node1")
    served_by(site, "node1")
    told(site, "node2", "root two words INSTANCE web BACKUP")
    assert "Failed" not in site.ask("crm_mon -1rf")
    site.do("crm --wait resource stop web", "node1")
    site.wait("the address is gone", lambda: ADDRESS not in site.ask("ip address", "node1"))


def test_database_fails_over_when_process_dies_and_does_not_fail_back(site: Site) -> None:
    change_over(site, DATABASE, DATABASE)
    assert "eth0:db" in site.ask("ip address", "node1")
    site.do("systemctl stop haproxy", "node1")
    served_by(site, "node2")
    told(site, "node1", "root fault")
    site.do("systemctl start haproxy", "node1")
    site.says("attrd_updater -Q -n server -N node1", 'value="1"')
    site.settle()
    assert site.where("db") == ["node2"]
    site.do("systemctl stop heartbeat", "node2")
    served_by(site, "node1")
    told(site, "node2", "root stop")
    site.do("systemctl start heartbeat", "node2")
    for check in ("server", "link-eth0"):
        site.says(f"attrd_updater -Q -n {check} -N node2", 'value="1"')
    site.do("crm resource move db node2")
    served_by(site, "node2")


def test_router_fails_over_with_virtual_mac_and_reports_dropped_frames(site: Site) -> None:
    def routing(name: str) -> list[str]:
        return site.ask("ip rule show table 7; ip route show table 7 2>/dev/null", name).split()

    def is_at_the_router() -> bool:
        return MAC in site.lab.client.run(["ip", "neighbour", "show", ADDRESS]).stdout

    site.everywhere(LAN)
    change_over(site, ROUTER, ROUTER)
    site.wait("routes are there", lambda: {"16384:", "10.10.0.0/16"} <= set(routing("node1")))
    assert is_at_the_router()
    site.do("ip route flush table 7", "node1")
    site.wait("the route is put back", lambda: "10.10.0.0/16" in routing("node1"))
    site.do("ip link set dev cable down", "node1")
    served_by(site, "node2")
    site.wait("routes have moved", lambda: "10.10.0.0/16" in routing("node2"))
    assert (routing("node1"), is_at_the_router()) == ([], True)
    site.wait("the hardware address is gone there", lambda: MAC not in site.ask("ip link", "node1"))
    site.do("ip link set dev cable up", "node1")
    served_by(site, "node1")
    site.power_cut("node1")
    served_by(site, "node2")
    site.boot("node1")
    site.do(
        "nft 'add table netdev port; add chain netdev port in { type filter hook ingress device eth0 priority 0; };"
        f"add rule netdev port in ether daddr {MAC} drop'; {LAN}",
        "node1",
    )
    site.says("crm_mon -1rf", f"a switch drops frames from {MAC}", on="node2")
    served_by(site, "node2")
    assert is_at_the_router()


def test_backup_restores_notify_scripts_on_both_nodes(site: Site) -> None:
    for name, priority in (("node1", 101), ("node2", 100)):
        site.do(f"cat >/root/{name}", "node1", stdin=BALANCER.format(state="BACKUP", priority=priority))
    site.everywhere("systemctl disable --now keepalived")
    site.do("cd /root; crm configure import node1 node2 -y", "node1")
    back_up(site)
    fresh(site, "node1", "node2")
    for name in site.names:
        site.do("pacekeeper crm cluster restore -y /root/cluster.tar.gz", name)
    site.wait_online()
    site.do("crm maintenance off")
    told(site, "node1", "root two words INSTANCE web MASTER 103")
    told(site, "node2", "root two words INSTANCE web BACKUP")
