"""Resources are stopped even if the executor is killed together with its supervisor."""

import asyncio
import os
from unittest.mock import patch

import pytest

from heartbeat import systemd_unit
from heartbeat.crash_announcement_plan import CrashAnnouncementPlan
from heartbeat.daemon import crash_cleanup
from heartbeat.daemon.crash_announcer_process import CrashAnnouncerProcess
from heartbeat.daemon.crash_plan_file import SavedPlan, load_plan, save_plan
from heartbeat.daemon.log import Log
from heartbeat.daemon.orphaned_resources import OrphanedResources
from heartbeat.last_words import CrashAnnouncer
from heartbeat.lock_file import take_lock
from heartbeat.supervision.emergency_stop import REPLACEMENTS_MAX, EmergencyStop
from ipc.supervision import StopEverything
from lrmd.messages import AgentName
from remoted import crash_cleanup as remoted_after_exit
from remoted.lease import Lease, LeaseState
from remoted.lease_file import LeaseFile
from tests.unit.lrmd.process import ExecutorProcess, directories_below, ocf_agent

PLAN = CrashAnnouncementPlan("a", (), (b"emptying",), (b"empty",), (b"failed",), None)


@pytest.fixture
def orphan(tmp_path):
    """Return a function that starts `db` and ends the executor. The file `active` exists while `db` runs."""

    async def scene(stop="rm", *, leave_running=False):
        async with ExecutorProcess.running(tmp_path) as node:
            active = tmp_path / "active"
            ocf_agent(
                tmp_path / "ocf/resource.d/test/db", f"case $1 in start) >{active};; stop) {stop} {active};; esac"
            )
            await node.run(AgentName("ocf", "test", "db"), "start")
            if leave_running:
                node.tell(StopEverything("maintenance", ("db",)))
                await node.exit_code()
            else:
                node.kill()
        return node.directories, active

    with patch.dict(os.environ, OCF_ROOT=str(tmp_path / "ocf")):
        yield lambda **options: asyncio.run(scene(**options))


def save(directories):
    save_plan(directories.run, SavedPlan(PLAN, dict(os.environb), on_corosync=False))


@pytest.mark.parametrize(("stop", "last_word"), [("rm", b"empty"), ("false", b"failed")])
def test_a_killed_executor_is_replaced(orphan, stop, last_word):
    (directories, active), words = orphan(stop=stop), []
    CrashAnnouncer(PLAN, directories, words.append).announce()
    assert (words, active.exists()) == ([b"emptying", last_word], last_word == b"failed")


def test_resources_left_running_for_maintenance_are_spared(orphan):
    directories, active = orphan(leave_running=True)
    CrashAnnouncer(PLAN, directories).announce()
    assert active.exists()


def test_after_exit_stops_resources_in_the_saved_environment(orphan):
    directories, active = orphan()
    save(directories)
    del os.environ["OCF_ROOT"]
    assert (crash_cleanup.run(directories), active.exists(), load_plan(directories.run)) == (0, False, None)


def test_after_exit_stops_resources_even_if_the_plan_is_damaged(orphan):
    directories, active = orphan()
    (directories.run / "last-words.plan").write_bytes(b"\xc1")
    assert (crash_cleanup.run(directories), active.exists()) == (0, False)


def test_after_exit_does_nothing_beside_a_running_node_or_after_a_clean_stop(orphan, tmp_path):
    directories, active = orphan()
    save(directories)
    with open(take_lock(directories.run / "heartbeat.lock"), "rb"):
        assert (crash_cleanup.run(directories), active.exists()) == (0, True)

    CrashAnnouncerProcess(directories, None, Log("a", tmp_path / "ha-log", None, None, tmp_path), "").dismiss()
    assert (crash_cleanup.run(directories), active.exists()) == (0, True)


@pytest.mark.parametrize("final", [("exit-code", ""), ("signal", "stop")])
def test_a_remote_node_stops_leased_resources_if_no_restart_follows(orphan, monkeypatch, final):
    directories, active = orphan()

    def survives(state, result, job):
        LeaseFile(directories.run).save(Lease(state))
        monkeypatch.setenv("SERVICE_RESULT", result)
        monkeypatch.setattr(systemd_unit, "query_unit", lambda _unit: systemd_unit.Unit(job=job))
        assert remoted_after_exit.run(directories) == 0
        return active.exists()

    assert survives(LeaseState.NONE, *final)
    assert survives(LeaseState.SUSPENDED, *final)
    assert survives(LeaseState.HELD, "signal", "")
    assert not survives(LeaseState.HELD, *final)


def test_a_node_is_empty_only_without_an_executor_and_with_a_readable_list(tmp_path):
    directories = directories_below(tmp_path)
    resources, records = OrphanedResources(directories, lambda _: None), directories.run / "lrmd"
    with open(take_lock(directories.run / "lrmd.lock"), "rb"):
        assert resources.poll() == "emptying"
    assert resources.poll() == "empty"

    records.mkdir()
    (records / "finished").touch()
    (records / "order").write_bytes(b"\xff\xff")
    assert resources.poll() == "failed"


def test_an_executor_that_keeps_dying_is_reported_as_a_failure():
    stop, expected = EmergencyStop(), ["replace"] * REPLACEMENTS_MAX + ["failed"]
    assert [
        stop.next_step(executor_runs=False, any_active=True, self_stop_finished=False) for _ in expected
    ] == expected
