"""A failover prefers a ready node, although no client or alert uses the health check."""

import pytest

from tests.lab.debian_site import cluster

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.long(
        seconds=150,
        watches=(
            "manage/health/failover_readiness/not_ready_attribute.py",
            "pengine/placement/readiness.py",
            "crmd/daemon/health_monitor.py",
        ),
    ),
]

SHOP = r"""
mkdir /etc/shop; echo PORT=1 >/etc/shop/env
printf '[Service]\nEnvironmentFile=/etc/shop/env\nExecStart=/bin/sleep 9999\n' >/etc/systemd/system/shop.service
systemctl daemon-reload
"""
AS_THE_WIZARD_WRITES = """
primitive shop systemd:shop meta resource-stickiness=1 op monitor interval=15s
group g-shop shop
location shop-first-node g-shop 1: node1
"""


def test_a_failover_avoids_the_first_node_if_that_is_not_ready():
    with cluster(3) as site:

        def is_listed(node):
            return "g-shop" in site.ask(f"attrd_updater -Q -n not-ready -N {node}")

        def set_standby(value):
            """Unlike `crm node standby`, this never asks for the health report."""
            site.do(f"for node in node1 node3; do crm_attribute -N $node -n standby -v {value}; done")
            site.settle()

        site.everywhere(SHOP)
        site.do("echo PORT=2 >/etc/shop/env")
        set_standby("on")
        site.configure(AS_THE_WIZARD_WRITES)
        site.wait_running_on("shop", "node2")
        site.wait("node1 is listed", lambda: is_listed("node1"))
        set_standby("off")
        assert (site.where("shop"), is_listed("node2"), is_listed("node3")) == (["node2"], False, False)
        assert "g-shop to node3" in site.ask("crm cluster drill node2")

        site.power_cut("node2")
        assert site.wait_running("shop", but_on="node2") == "node3"
        site.wait_online("node1", "node2", "node3")
        site.settle()
        assert "not-ready" not in site.do("crm history incidents")

        site.do("crm resource copy-files g-shop")
        site.wait("node1 is no longer listed", lambda: not is_listed("node1"))
        site.settle()
        assert site.where("shop") == ["node3"]

        site.do("echo PORT=3 >/etc/shop/env", "node2")
        site.reboot("node2")
        site.wait("node2 is listed after its join", lambda: is_listed("node2"))
