"""Follow the bundle wizard's instructions, and check that the container fails over with its address."""

import pytest

from tests.lab import containers
from tests.lab.conftest import ClusterMaker, TestCluster
from tests.lab.failover_readiness import assert_ready_to_fail_over
from tests.lab.wizard_pages import Page, page

pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=30, watches=("manage/wizards/data/bundle.toml",))]
ADDRESS = "192.0.2.10"


def follow(site: TestCluster, told: Page) -> None:
    for node in site.lab.nodes.values():
        for _, commands in told.steps:
            node.run(["sh", "-ec", commands])
    said = site.lab["node1"].run(["sh", "-c", f"{told.command} 2>&1"]).stdout
    assert "WARNING" not in said, said


def test_wizard_creates_a_bundle_that_fails_over(make_cluster: ClusterMaker) -> None:
    containers.require_podman()
    site = make_cluster(2)
    for node in site.lab.nodes.values():
        containers.set_up(node)
        containers.add_image(node, containers.IMAGE, containers.busybox(scripts={}))
        node.run(["sh", "-ec", f"mkdir -p /run/shop; echo {node.name} >/run/shop/index.html"])
    ours = {"registry.example.com/shop:1": containers.IMAGE, "/srv/shop": "/run/shop"}
    follow(site, page("bundle", "command", "network", "ip", "nic", "directory", instead=ours))

    def serving() -> list[str]:
        ask = f"ip address | grep -qw {ADDRESS} && busybox wget -q -Y off -O - http://{ADDRESS}/"
        answers = (node.run(["timeout", "5", "sh", "-c", ask], check=False) for node in site.lab.nodes.values())
        return [name for answer in answers for name in answer.stdout.split()]

    site.lab.wait_for("a node serves", serving, 90)
    (first,) = serving()
    assert [each["active"] for each in assert_ready_to_fail_over(site.lab[first])["failover"]].count([first])
    site.lab[first].run(["crm", "node", "standby", first])
    site.lab.wait_for("the other node serves", lambda: serving() not in ([], [first]), 90)
