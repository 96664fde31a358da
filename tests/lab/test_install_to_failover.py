"""The path of every new user, with default settings: install the package, init, join, lose a node. Always runs."""

import pytest

from lab.namespaces.journal import read, starts
from tests.lab.debian_site import join_line, machines

pytestmark = pytest.mark.lab


def test_a_freshly_installed_cluster_fences_a_lost_node_and_fails_over():
    with machines(2) as site:
        site.install()
        invitation = join_line(site.do("pacekeeper crm cluster init -y", "node1"))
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
