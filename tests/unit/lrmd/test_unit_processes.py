"""Finding and ending the processes of systemd units, and recognising systemd's restarts."""

import signal
import subprocess
import time
from pathlib import Path

import pytest

from lrmd.messages import AgentName
from lrmd.systemd import cgroups
from lrmd.systemd.leftovers import Terminator, keeps_processes
from lrmd.systemd.unit_states import UnitRun, UnitState, was_restarted
from tests.unit.lrmd.node import Node, operation


@pytest.mark.parametrize("hierarchy", ["", "systemd"], ids=["v2", "v1"])
def test_processes_are_found_in_slices_and_subgroups(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, hierarchy: str
) -> None:
    monkeypatch.setattr(cgroups, "MOUNT", tmp_path)
    groups = {"system-a.slice/a@1.service": "7\n0\n", "system-a.slice/a@1.service/payload": "8\n", "_io.service": "9\n"}
    for name, pids in groups.items():
        (group := tmp_path / hierarchy / "system.slice" / name).mkdir(parents=True)
        (group / "cgroup.procs").write_text(pids)
    if not hierarchy:
        (tmp_path / "cgroup.controllers").touch()
    found = cgroups.Cgroups("")
    assert [found.processes(unit) for unit in ("a@1.service", "io.service", "b.service")] == [[7, 8], [9], []]


@pytest.mark.parametrize(
    ("unit", "setting", "keeps"),
    [
        ("ssh.service", "", True),
        ("sshd@.service", "", True),
        ("libvirtd.service", "", True),
        ("docker.service", "false", False),
        ("mariadb.service", "", False),
        ("mariadb.service", "True", True),
    ],
)
def test_only_exempt_units_keep_their_processes(unit: str, setting: str, keeps: bool) -> None:
    assert keeps_processes(unit, setting) == keeps


def test_the_restart_that_applies_an_exemption_already_keeps_the_processes() -> None:
    node, agent = Node.ready(), AgentName("systemd", "", "jobs")
    node.run(operation("jobs", "start", 0, agent=agent, parameters={}))
    node.order(operation("jobs", "stop", agent=agent, parameters={"keep_processes": "true"}))
    assert [each.parameters for each in node.running.values()] == [{"keep_processes": "true"}]


@pytest.mark.parametrize(
    ("script", "timeout_s", "idle_limit_s", "ended_by", "not_before_s"),
    [
        ("echo; exec sleep 60", 60, 60, signal.SIGTERM, 0),
        ("trap '' TERM; echo; exec sleep 60", 1.5, 60, signal.SIGKILL, 1),
        ("trap '' TERM; echo; exec sleep 60", 600, 0.3, signal.SIGKILL, 0.3),
        ("trap '' TERM; echo; exec yes >/dev/null", 3, 1, signal.SIGKILL, 2),
    ],
    ids=["obeys", "stubborn", "frozen", "still-writing"],
)
def test_a_leftover_process_gets_time_while_it_may_be_saving_data(
    script: str, timeout_s: float, idle_limit_s: float, ended_by: signal.Signals, not_before_s: float
) -> None:
    with subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            process.stdout.readline()
            begun, terminator = time.monotonic(), Terminator(timeout_s)
            while process.poll() is None and time.monotonic() < begun + 30:
                terminator.advance([process.pid], [process.pid], idle_limit_s)
                time.sleep(0.05)
            assert process.returncode == -ended_by
            assert time.monotonic() - begun >= not_before_s
        finally:
            process.kill()


@pytest.mark.parametrize(
    ("sub", "count", "earlier", "has_failed"),
    [
        ("auto-restart", 0, None, True),
        ("auto-restart-queued", 0, None, True),
        ("running", 5, None, False),
        ("running", 5, UnitRun(5), False),
        ("running", 6, UnitRun(5), True),
        ("running", 0, UnitRun(5), False),
        ("running", 1, UnitRun(5), True),
    ],
)
def test_only_systemds_own_restarts_are_failures(
    sub: str, count: int, earlier: UnitRun | None, has_failed: bool
) -> None:
    assert was_restarted(UnitState("active", sub), UnitRun(count), earlier) == has_failed
