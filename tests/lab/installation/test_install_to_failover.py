"""The path of every new user, with default settings: install the package, init, join, lose a node."""

import pytest

from tests.drivers.testbed.journal import read, starts
from tests.drivers.testbed.systemd_node import SystemdNode
from tests.lab.debian_13 import Debian13Node
from tests.lab.debian_site import machines
from tests.lab.plain_site import join_line

pytestmark = pytest.mark.lab

LONG = pytest.mark.long(seconds=200, watches=("packages/", "manage/installation/system/", "tests/lab/debian_13.py"))


@pytest.mark.parametrize("kind", [SystemdNode, pytest.param(Debian13Node, marks=LONG)], ids=["host", "debian-13"])
def test_a_freshly_installed_cluster_fences_a_lost_node_and_fails_over(kind):
    with machines(2, kind=kind) as site:
        site.install(shared=False)
        links = "-i eth0 -i eth1" if kind is Debian13Node else ""
        invitation = join_line(site.do(f"pacekeeper crm cluster init -y {links}", "node1"))
        site.do(f"pacekeeper {invitation} -y", "node2")
        site.wait_online()
        site.configure(
            "primitive power stonith:fence_lab socket=/lab/power pcmk_host_list='node1 node2'\n"
            "primitive service ocf:lab:Logged lab=/lab op monitor interval=10s meta resource-stickiness=100\n"
        )
        lost = site.wait_running("service")
        (survivor,) = set(site.names) - {lost}
        site.settle()

        site.power_cut(lost)
        assert site.wait_running("service", but_on=lost, on=survivor) == survivor
        assert [target for _, _, target in site.lab.fencings] == [lost]

        site.wait_online(on=survivor)
        site.settle(survivor)
        assert starts(read(site.lab.journal), "service") == [lost, survivor]
