"""A virtual IP leaves a node that has lost the clients' network, but not if all nodes have lost it."""

import time

import pytest

pytestmark = pytest.mark.lab

NETWORK = "ip link add lan up type veth peer name port; ip link set port up; ip address add 192.0.2.1/24 dev lan"
BRIDGE = """ip link add lan up type bridge; ip link add uplink up master lan type veth peer name port
ip link set port up; ip address add 192.0.2.1/24 dev lan"""
UNPLUG = "ip link set port down"
FAULTS = {
    "interface down": (NETWORK, "", "ip link set lan down"),
    "no carrier": (NETWORK, "", UNPLUG),
    "no carrier with nic": (NETWORK, "nic=lan", UNPLUG),
    "no carrier on a bridge": (BRIDGE, "", UNPLUG),
    "subnet gone": (NETWORK, "", "ip address flush dev lan"),
}
CONFIGURATION = """\
primitive vip ocf:pacekeeper:IPaddr2 ip=192.0.2.9 {} op monitor interval=2s
location home vip 10: node1
rsc_defaults start-retry-delay=5s
"""
WATCHES = ("ocf/IPaddr2.py", "ocf/lib/netlink.py", "ocf/lib/carriers.py")


def start_address(lab, network, parameters=""):
    for node in lab.nodes.values():
        node.run(["sh", "-ec", f"{network}; ip route replace default via {lab.client.address}"])
    lab["node1"].run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=CONFIGURATION.format(parameters))
    assert places(lab) == [("node1", "lan")]


def places(lab):
    lines = {name: node.run(["ip", "-o", "address", "show", "to", "192.0.2.9"]) for name, node in lab.nodes.items()}
    return [(name, shown.stdout.split()[1]) for name, shown in lines.items() if shown.stdout]


def assert_address_stays(lab):
    """Watch the address for longer than a monitor waits for the carrier."""
    deadline = time.monotonic() + 25
    while time.monotonic() < deadline:
        assert places(lab) == [("node1", "lan")]
        time.sleep(0.5)
    assert "fail-count-vip" not in lab["node1"].run(["cibadmin", "--query"]).stdout


@pytest.mark.long(seconds=30, watches=WATCHES)
@pytest.mark.parametrize("fault", FAULTS)
def test_address_moves_instead_of_using_the_default_route(make_cluster, fault):
    lab = make_cluster(2).lab
    network, parameters, command = FAULTS[fault]
    start_address(lab, network, parameters)
    lab["node1"].run(["sh", "-ec", command])
    lab.wait_for("the address has moved", lambda: places(lab) == [("node2", "lan")])
    assert lab.fencings == []


@pytest.mark.long(seconds=60, watches=WATCHES)
def test_address_stays_until_another_node_has_a_carrier(make_cluster):
    lab = make_cluster(2).lab
    start_address(lab, NETWORK)
    for name in ("node2", "node1"):
        lab[name].run(["sh", "-ec", UNPLUG])
    assert_address_stays(lab)
    lab["node2"].run(["ip", "link", "set", "port", "up"])
    lab.wait_for("the address has moved", lambda: places(lab) == [("node2", "lan")])


@pytest.mark.long(seconds=50, watches=WATCHES)
@pytest.mark.parametrize("count", [2, 3])
def test_address_stays_if_the_switch_also_carries_the_heartbeats(make_cluster, count):
    lab = make_cluster(count).lab
    start_address(lab, NETWORK)
    # This is the default with a real power device. The effect of the lab's agent is unknown to the cluster.
    lab["node1"].run(["crm", "-w", "configure", "property", "no-quorum-policy=freeze"])
    with lab.switch_outage():
        for node in lab.nodes.values():
            node.run(["sh", "-ec", UNPLUG])
        assert_address_stays(lab)
