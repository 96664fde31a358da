"""Runs the watchdog fencing procedure of sbd.md on emulated machines, which their watchdogs really reset."""

import pytest

from tests.lab.debian_site import Site
from tests.lab.emulated_site import emulated
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.emulated, pytest.mark.timeout(3600)]
RUNS = "ls /run/resource-agents"


def prepare(site: Site) -> None:
    site.configure("primitive job ocf:pacekeeper:Dummy\nlocation first job 100: node1\n")
    site.everywhere(f"echo '{block('sbd.md', 'Add this line to ha.cf').text.strip()}' >>/etc/ha.d/ha.cf")


def test_isolated_node_is_reset_before_failover() -> None:
    with emulated(3, before=prepare) as site:
        site.wait_online(on="node2")
        site.do(block("sbd.md", "Then enable watchdog fencing"), "node2")
        for name in site.names:
            site.says("heartbeat status", "armed, and resets this node when the node is cut off", on=name)
        site.says(RUNS, "job", on="node1")
        site["node1"].unplug()
        site.wait("it runs elsewhere", lambda: any("job" in site.ask(RUNS, name) for name in site.names[1:]), "node2")
        assert "softdog: Initiating system reboot" in site["node1"].console()
        site["node1"].plug()
        site["node1"].wait_boot(2)
        site.wait_online(on="node2")
        assert [site[name].boots for name in site.names] == [2, 1, 1]
