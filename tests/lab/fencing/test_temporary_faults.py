"""Faults that end during fencing, with Debian's agents and devices that act after a delay."""

import sys
import time

import pytest

from tests.lab import power_devices
from tests.lab.fencing.ipmi_cluster import ACTIVE, PASSIVE

WATCHED = ("stonith/", "crmd/dc/fencing_", "crmd/dc/node_", "tests/drivers/testbed/bmcs.py")
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=35, watches=WATCHED)]

PDUS = {"pdu-a": "172.16.20.201", "pdu-b": "172.16.20.202"}


@pytest.mark.both_engines
@pytest.mark.parametrize("seconds_after_detection", [1, 4, 12])
def test_switch_outage_that_hides_the_bmcs_resets_no_node_of_a_pair(ipmi_cluster, seconds_after_detection):
    """The outage ends early in the active node's window, near its end, or while both nodes' agents retransmit."""
    cluster = ipmi_cluster()
    with cluster.lab.switch_outage():
        cluster.wait_until_peer_is_lost()
        time.sleep(seconds_after_detection)
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {}
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)


@pytest.mark.both_engines
def test_switch_outage_stops_and_resets_nothing_on_three_nodes(ipmi_cluster):
    cluster = ipmi_cluster(3)
    with cluster.lab.switch_outage():
        cluster.wait_until_peer_is_lost()
        time.sleep(5)
        cluster.lab["node3"].unplug()
    time.sleep(1)  # The ports of a switch do not return at the same moment.
    cluster.lab["node3"].plug()
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {}
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)


@pytest.mark.both_engines
def test_partition_that_ends_while_the_bmc_acts_leaves_no_node_off(ipmi_cluster):
    """The node shuts down cleanly before its power drops, as a cloud instance does, so no new fencing starts it."""
    cluster = ipmi_cluster()
    cluster.bmcs[PASSIVE].latency_s = 16
    with cluster.lab.switch_outage(hides_fence_devices=False):
        cluster.lab.wait_for("a BMC has received a command", cluster.power_commands)
    time.sleep(8)
    cluster.lab[PASSIVE].run(["heartbeat", "stop"], check=False)
    cluster.wait_for_outcome()
    assert cluster.bmcs[PASSIVE].has_power
    assert cluster.power_commands() == {PASSIVE: ["off", "on"]}
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)


@pytest.mark.parametrize("seconds_after_detection", [6, 12])
def test_one_node_survives_if_the_bmcs_return_before_the_cluster_link(ipmi_cluster, seconds_after_detection):
    """The active node's window has closed by then, so the next turn is its peer's."""
    cluster = ipmi_cluster()
    with cluster.lab.switch_outage():
        cluster.lab.cut(ACTIVE, PASSIVE)
        cluster.wait_until_peer_is_lost()
        time.sleep(seconds_after_detection)
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {ACTIVE: ["off", "on"]}
    assert cluster.db_nodes() == [PASSIVE]


@pytest.mark.both_engines
@pytest.mark.parametrize("parameter", ["pcmk_delay_base", "delay"])
def test_delay_on_one_device_lets_its_node_win_the_race(ipmi_cluster, parameter):
    cluster = ipmi_cluster()
    cluster.lab[ACTIVE].run(["crm", "-w", "resource", "param", f"fence-{PASSIVE}", "set", parameter, "5"])
    with cluster.lab.switch_outage(hides_fence_devices=False):
        cluster.lab.wait_for("a BMC has received a command", cluster.power_commands)
        cluster.wait_for_outcome()
    assert cluster.power_commands() == {ACTIVE: ["off", "on"]}
    assert cluster.db_nodes() == [PASSIVE]


@pytest.mark.both_engines
@pytest.mark.parametrize("count", [2, 3])
def test_node_that_resumes_while_its_bmc_acts_is_reset_once(ipmi_cluster, count):
    cluster = ipmi_cluster(count, parameters="power_timeout=5")
    cluster.bmcs[ACTIVE].latency_s = 1.5
    with cluster.lab[ACTIVE].stalled():
        cluster.lab.wait_for("a BMC has received a command", cluster.power_commands)
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {ACTIVE: ["off", "on"]}
    assert len(cluster.db_nodes()) == 1


def test_active_node_wins_the_race_while_one_power_feed_is_off(ipmi_cluster):
    cluster = ipmi_cluster()
    lab = cluster.lab
    for address in PDUS.values():
        lab.device_host.run(["ip", "address", "add", f"{address}/16", "dev", "eth0"])
    server = [sys.executable, "-IS", power_devices.__file__, "strips", *PDUS.values()]
    environment = {"POWER_SWITCH": f"{lab.directory}/power"}
    lab.device_host.run(["sh", "-c", '"$@" >/dev/null 2>&1 &', "sh", *server], env=environment)
    lab[ACTIVE].run(["fence_apc_snmp"], stdin=f"ip={PDUS['pdu-a']}\ncommunity=private\nplug=1,2\naction=off\n")
    cluster.configure(
        *(
            f'primitive {name} stonith:fence_apc_snmp ip={address} community=private pcmk_host_map="node1:1;node2:2"'
            for name, address in PDUS.items()
        ),
        "fencing_topology node1: pdu-a,pdu-b node2: pdu-a,pdu-b",
    )
    with lab.switch_outage(hides_fence_devices=False):
        lab.wait_for("a node has lost power", lambda: lab.fencings)
        cluster.wait_for_outcome()
    assert [(action, name) for _, action, name in lab.fencings] == [("off", PASSIVE), ("on", PASSIVE)]
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)
