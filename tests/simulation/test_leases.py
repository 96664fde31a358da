"""Without fencing, an isolated remote node stops its resources in time even if its own processes fail."""

import pytest

from tests.simulation.test_remote_nodes import running

pytestmark = pytest.mark.simulation


def kill_both(machine):
    machine.daemon.die("SIGKILL")
    machine.executor.die("SIGKILL")


def isolated():
    stage = running(fencing=False)
    stage.cut_links("r1")
    return stage, stage.remotes["r1"]


def assert_clean_failover(stage):
    stage.run_until(lambda: "r2" in stage.where("db"), 120_000)
    assert (stage.where("db"), stage.violations) == (["r2"], [])


def test_the_lease_survives_a_restart():
    stage, machine = isolated()
    kill_both(machine)
    assert_clean_failover(stage)


def test_an_interrupted_self_stop_is_resumed():
    stage, machine = isolated()
    stage.run_until(lambda: stage.told("machine.empties"))
    kill_both(machine)
    assert_clean_failover(stage)


def test_the_executor_enforces_the_lease_of_a_hung_daemon():
    stage, machine = isolated()
    machine.has_systemd = False
    machine.daemon.stall()
    assert_clean_failover(stage)


def test_systemd_enforces_the_lease_when_both_processes_hang():
    stage, machine = isolated()
    machine.daemon.stall()
    machine.executor.stall()
    assert_clean_failover(stage)


def test_a_restart_of_a_reachable_node_interrupts_nothing():
    stage = running(fencing=False)
    machine = stage.remotes["r1"]
    kill_both(machine)
    machine.start_messaging()

    stage.run(60_000)

    assert (stage.where("db"), stage.started("db")) == (["r1"], 1)


def test_resources_are_stopped_when_both_processes_are_killed_during_a_shutdown():
    stage, machine = isolated()
    machine.stop_messaging()
    kill_both(machine)
    assert_clean_failover(stage)
