"""Runs the procedures of nodes.md, and the standby and startup commands of maintenance.md."""

import pytest

from tests.lab.debian_site import Site, cluster
from tests.lab.manual_service import give_service, serves, starts, survives_a_power_cut_and_a_reboot
from tests.lab.plain_site import join_line
from tests.manual import block

WATCHED = (
    "docs/user/nodes.md",
    "docs/user/maintenance.md",
    "manage/nodes/joining/",
    "crmsh/levels/setup/",
    "manage/nodes/setup/",
)
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


def join(site: Site, member: str, new: str) -> str:
    """The two lines, the second on a terminal, where a question gets a yes; returns what that one says."""
    add, example = block("nodes.md", "## Adding a node"), block("nodes.md", "It has this form:").text
    line = join_line(site.do(add, member))
    assert line.split()[:3] == example.split()[:3]
    site.install([new])
    return site.typed(f"pacekeeper {line}", new, ["y"])  # Debian's crmsh has the name until the machine is a node


def move(site: Site, to: str) -> None:
    if serves(site) != to:
        site.do(f"crm -w resource move service {to}", "node1")


@pytest.mark.long(seconds=150, watches=WATCHED)
def test_failed_node_is_replaced_and_address_is_changed() -> None:
    with cluster() as site:
        dead = give_service(site)
        (other,) = set(site.names) - {dead}
        site.lab.fencing_refused = "the board is dead, too"
        site.replace(dead)
        site.says("crm cluster health", f"fencing of {dead} has failed", on=other)
        site.boot(dead)
        assert "permanently powered off" in join(site, other, dead)
        site.lab.fencing_refused = ""
        serves(site, on=other)
        site.do("stonith_admin --cleanup -H '*'", other)

        old, new = site["node2"].address, "172.16.20.42"
        moved = {"10.0.0.2/24": f"{old}/16", "10.0.0.12/24": f"{new}/16"}
        on_the_node = block("nodes.md", "## Changing a node's IP address").replacing(moved)
        anywhere = block("nodes.md", "update ha.cf everywhere").replacing({"10.0.0.2": old, "10.0.0.12": new})
        move(site, "node1")
        site.do(on_the_node, "node2")
        site["node2"].address = new
        site.do(anywhere, "node1")
        assert all(new in text and old not in text for text in site.everywhere("cat /etc/ha.d/ha.cf"))
        assert site.lab.fencings == []
        survives_a_power_cut_and_a_reboot(site)


@pytest.mark.long(seconds=190, watches=WATCHED)
def test_node_is_added_and_two_are_removed() -> None:
    with cluster() as site:
        give_service(site)
        third = site.add()
        join(site, "node1", third)
        site.do("crm resource param power set pcmk_host_list 'node1 node2 node3'")
        site.do(block("nodes.md", "## Checking the nodes"))
        site.do(block("maintenance.md", "## Starting and stopping a node"), third)
        move(site, third)
        site.do(block("maintenance.md", "## Standby").replacing({"n1": third}))
        assert serves(site) != third
        site.do(block("maintenance.md", "When the work is finished").replacing({"n1": third}))
        move(site, third)
        survives_a_power_cut_and_a_reboot(site)

        (leave,) = block("nodes.md", "## Removing a node").commands
        (remove,) = block("nodes.md", "remove it from another node").replacing({"n3": third}).commands
        move(site, "node2")
        site.typed(leave, "node2", ["y"])
        move(site, "node1")
        site.typed(remove, "node1", ["y"])
        before = starts(site)
        for name in ("node2", third):
            site.reboot(name)
            site.ask("systemctl is-system-running --wait", name)
            why = site.ask("systemctl status heartbeat; ls /etc/ha.d; tail /var/log/pacekeeper/*", name)
            assert site.ask("systemctl is-active heartbeat", name) == "inactive\n", f"{name}: {why}"
        site.wait_online("node1")
        assert site.do("crm_node -l").split()[1::3] == ["node1"]
        assert (serves(site), starts(site)) == ("node1", before)
