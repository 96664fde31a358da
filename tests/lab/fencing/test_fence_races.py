"""One node of a pair survives a lasting partition, with the default timeouts and Debian's `fence_ipmilan`."""

import time

import pytest

from heartbeat.config.initial_timeouts import PATIENT
from tests.lab.fencing.ipmi_cluster import ACTIVE, PASSIVE

WATCHED = ("stonith/", "heartbeat/quorum/", "tests/drivers/testbed/bmcs.py")
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=55, watches=WATCHED)]

DEADTIME_S = PATIENT.deadtime_ms // 1000


def survivor(cluster):
    """Wait for the end of the race. Assert that exactly one node was reset, and return the other one."""
    cluster.lab.wait_for("a BMC has received a command", cluster.power_commands, 180)
    cluster.wait_for_outcome()
    assert len(cluster.running()) == 1, cluster.power_commands()
    (name,) = cluster.running()
    assert cluster.power_commands() == {PASSIVE if name == ACTIVE else ACTIVE: ["off", "on"]}
    assert cluster.db_nodes() == [name]
    return name


def test_one_node_survives_if_the_directions_of_the_link_fail_5_s_apart(ipmi_cluster):
    cluster = ipmi_cluster(deadtime_s=DEADTIME_S)
    cluster.lab.cut(ACTIVE, PASSIVE, both=False)
    time.sleep(5)
    cluster.lab.cut(PASSIVE, ACTIVE, both=False)
    assert survivor(cluster) in (ACTIVE, PASSIVE)


@pytest.mark.both_engines
def test_the_active_node_survives_if_the_bmcs_need_8_s(ipmi_cluster):
    cluster = ipmi_cluster(deadtime_s=DEADTIME_S)
    for bmc in cluster.bmcs.values():
        bmc.latency_s = 8
    cluster.lab.cut(ACTIVE, PASSIVE)
    assert (survivor(cluster), cluster.db_starts()) == (ACTIVE, 1)


@pytest.mark.parametrize("released", [ACTIVE, PASSIVE])
def test_the_active_node_survives_if_one_node_runs_the_previous_release(ipmi_cluster, released):
    cluster = ipmi_cluster(deadtime_s=DEADTIME_S, released=released)
    cluster.lab.cut(ACTIVE, PASSIVE)
    assert (survivor(cluster), cluster.db_starts()) == (ACTIVE, 1)
