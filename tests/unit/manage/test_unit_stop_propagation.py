"""Stops and restarts propagate between the `pacemaker` compatibility unit and the node's unit."""

import pytest

from heartbeat.systemd_unit import Unit
from manage.installation.system.unit_stop_hooks import COROSYNC, PACEMAKER, action_for_node, unit_to_stop

ORDERED_BY = 400


@pytest.mark.parametrize(
    ("asked", "node", "order"),
    [
        ("stop", Unit("active", "running"), "stop"),
        ("restart", Unit("active", "running"), "restart"),
        ("stop", Unit("activating", "start", "start"), "stop"),
        ("stop", Unit("deactivating", "stop", "restart"), "stop"),
        # a shutdown has ordered both
        ("stop", Unit("active", "running", "stop", job_waits=True), ""),
        ("stop", Unit("deactivating", "stop", "stop"), ""),
        # it follows a node that has ended, whatever is to come there
        ("stop", Unit("deactivating", "stop-post"), ""),
        ("stop", Unit("deactivating", "stop-post", "start", job_waits=True, control_pid=ORDERED_BY), ""),
        ("stop", Unit("deactivating", "stop-post", "restart", control_pid=ORDERED_BY), ""),
        ("stop", Unit("failed", "failed"), ""),
        # somebody's, in the last moment of a restart
        ("stop", Unit("deactivating", "stop-post", "restart", control_pid=ORDERED_BY + 1), "stop"),
        ("stop", Unit("deactivating", "stop-post", "start", job_waits=True, control_pid=ORDERED_BY + 1), "stop"),
        # the next node is there, and has called the stop off
        ("start", Unit("active", "running"), ""),
        # the node's restart has reached it by way of sbd
        ("restart", Unit("deactivating", "stop", "restart"), ""),
        ("restart", Unit("active", "running", "stop", job_waits=True), ""),
    ],
)
def test_only_actions_not_already_requested_propagate_to_the_node(asked, node, order):
    assert action_for_node(asked, node, ordered_by=ORDERED_BY) == order


@pytest.mark.parametrize(
    ("job", "waits", "unit"),
    [("", False, COROSYNC), ("stop", False, COROSYNC), ("restart", False, ""), ("start", True, ""),
     ("start", False, COROSYNC)],
)  # fmt: skip
def test_compatibility_units_stop_unless_the_node_restarts(job, waits, unit):
    assert unit_to_stop(Unit("deactivating", "stop-post", job, waits), ended_well=True, sbd_runs=True) == unit


def test_sbd_keeps_running_after_a_node_crash():
    node = Unit("deactivating", "stop-post")
    assert unit_to_stop(node, ended_well=False, sbd_runs=True) == PACEMAKER
    assert unit_to_stop(node, ended_well=False, sbd_runs=False) == COROSYNC
