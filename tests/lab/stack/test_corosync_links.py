"""Changes Corosync's links in a running cluster, and then renames a node."""

import pytest

from tests.lab.debian_site import machines
from tests.lab.stack.test_corosync_commands import (
    FIREWALL,
    NO_FIREWALL,
    WITH_SSH,
    begin,
    is_well,
    refused,
    ring,
    second_network,
)
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

LINK = "crm corosync link"


@pytest.mark.long(seconds=150, watches=("manage/stack/corosync/", "manage/stack/procedures/links.py"))
def test_links_change_without_a_new_membership_and_a_renamed_node_rejoins() -> None:
    with machines(2, packages=WITH_SSH) as site:
        site.install()
        site.allow_ssh()
        begin(site, "node2")
        second = second_network(site)
        names = {"n1": "node1", "n2": "node2", "10.0.1.1": second["node1"], "10.0.1.2": second["node2"]}
        membership, links = ring(site), site.do(f"{LINK} show")

        assert "only link" in refused(site, f"{LINK} remove 0")
        assert "mcastport: 5500" in site.do("crm --dry-run corosync link update 0 options mcastport=5500")
        site.do(FIREWALL.format("udp dport 5500 drop"), "node2")
        assert "rolled back" in refused(site, f"{LINK} update 0 options mcastport=5500")
        assert site.everywhere(f"{LINK} show") == [links, links]
        site.do(NO_FIREWALL, "node2")

        site.do(block("corosync.md", "## Adding, changing and removing links").replacing(names))
        for node in site.names:
            assert f"addr\t= {second[node]}" in site.do("corosync-cfgtool -s", node)
            site.everywhere(f"sed 's/{site[node].address}/{second[node]}/' /etc/hosts >hosts; cat hosts >/etc/hosts")
        is_well(site)
        assert ring(site) == membership

        site.do(block("nodes.md", "## Renaming a node").replacing({"n1": "node1"}), "node2")
        site.says("crm_mon -1", "db2: standby")
        site.do("crm resource param power delete pcmk_host_list")
        site.do("crm -w resource param power set pcmk_host_map 'node1:node1;db2:node2'")
        site.do(block("nodes.md", "Then check fencing"))
        site.wait_online("node1", "db2")
