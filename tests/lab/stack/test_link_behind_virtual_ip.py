"""A broadcast link keeps the node's address although a virtual IP has become the interface's first address."""

import pytest

from tests.drivers.testbed.link_faults import address_on_master
from tests.drivers.testbed.recovery_checks import LOG

pytestmark = pytest.mark.lab


def test_link_returns_from_a_bridge_to_an_interface_with_a_virtual_ip(make_cluster):
    lab = make_cluster(2, fencing=False, start=False, engine="heartbeat").lab
    node = lab["node1"]
    node.start()

    def wait_for_link(device):
        text = f"now uses the address {node.address} on {device}"
        lab.wait_for(text, lambda: text in node.file(LOG).read_text())

    with address_on_master(node):
        wait_for_link("meth0")
        # The distribution's IPaddr2 sets no broadcast address on an interface without other addresses.
        node.run(["ip", "address", "add", "172.16.20.100/16", "dev", "eth0"])
    wait_for_link("eth0")
