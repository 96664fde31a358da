"""Test heartbeat.service under a real systemd that runs as PID 1 in private namespaces."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")]

UNITS = {
    "needed.service": """\
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'echo needed start >>/lab/journal'
ExecStop=/bin/sh -c 'echo needed stop >>/lab/journal'
""",
    "resource-agents-deps.target": "[Unit]\nRequires=needed.service\nAfter=needed.service\n",
}
CONFIGURATION = (
    "property stonith-enabled=false\nprimitive one ocf:lab:Logged params lab=/lab op monitor interval=1s timeout=5s\n"
)


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    machine = Machine(tmp_path, UNITS)
    try:
        machine.boot()
        machine.configure(CONFIGURATION)
        wait_for("the resource runs", lambda: "one start-end" in machine.journal())
        yield machine
    finally:
        machine.close()


def test_shutdown_stops_resources_before_their_agents_dependencies(machine: Machine) -> None:
    machine.power_off()
    assert machine.journal() == [
        "needed start", "one start-begin", "one start-end", "one stop-begin", "one stop-end", "needed stop",
    ]  # fmt: skip


def test_unit_is_not_stopped_by_oom_kills_or_task_limits(machine: Machine) -> None:
    asked = machine.run("systemctl", "show", "heartbeat", "-p", "OOMPolicy", "-p", "TasksMax", "-p", "KillMode").stdout
    assert sorted(asked.split()) == ["KillMode=process", "OOMPolicy=continue", "TasksMax=infinity"]


def test_killed_heartbeat_stops_its_resources_and_can_be_started_manually(machine: Machine) -> None:
    main = machine.run("systemctl", "show", "heartbeat", "-p", "MainPID", "--value").stdout.strip()
    machine.run("kill", "-9", main)
    wait_for("the resource is stopped", lambda: "one stop-end" in machine.journal())
    wait_for("the unit has failed", lambda: machine.run("systemctl", "is-active", "heartbeat").stdout == "failed\n")
    assert machine.run("systemctl", "start", "heartbeat").returncode == 0
    wait_for("the resource runs again", lambda: machine.journal().count("one start-end") == 2)


def test_reload_reopens_the_log(machine: Machine) -> None:
    log = machine.directory / "ha-log"
    log.rename(machine.directory / "ha-log.1")
    assert machine.run("systemctl", "reload", "heartbeat").returncode == 0
    wait_for("the log is there again", log.exists)
    assert machine.run("systemctl", "is-active", "heartbeat").stdout == "active\n"
