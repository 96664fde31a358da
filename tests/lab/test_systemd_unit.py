"""heartbeat.service under a real systemd, as process 1 of namespaces of its own."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.machine import Machine, wait_for
from lab.namespaces.systemd_node import unavailable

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


def test_at_a_shutdown_services_stop_before_what_their_agents_need(machine: Machine) -> None:
    machine.power_off()
    assert machine.journal() == [
        "needed start", "one start-begin", "one start-end", "one stop-begin", "one stop-end", "needed stop",
    ]  # fmt: skip


def test_what_a_service_does_to_the_machine_is_no_reason_to_end_the_node(machine: Machine) -> None:
    asked = machine.run("systemctl", "show", "heartbeat", "-p", "OOMPolicy", "-p", "TasksMax", "-p", "KillMode").stdout
    assert sorted(asked.split()) == ["KillMode=process", "OOMPolicy=continue", "TasksMax=infinity"]


def test_a_heartbeat_that_died_is_started_again_by_hand_when_everything_was_stopped(machine: Machine) -> None:
    main = machine.run("systemctl", "show", "heartbeat", "-p", "MainPID", "--value").stdout.strip()
    machine.run("kill", "-9", main)
    wait_for("the resource is stopped", lambda: "one stop-end" in machine.journal())
    wait_for("the unit has failed", lambda: machine.run("systemctl", "is-active", "heartbeat").stdout == "failed\n")
    assert machine.run("systemctl", "start", "heartbeat").returncode == 0
    wait_for("the resource runs again", lambda: machine.journal().count("one start-end") == 2)


def test_after_a_reload_the_log_is_a_new_file(machine: Machine) -> None:
    log = machine.directory / "ha-log"
    log.rename(machine.directory / "ha-log.1")
    assert machine.run("systemctl", "reload", "heartbeat").returncode == 0
    wait_for("the log is there again", log.exists)
    assert machine.run("systemctl", "is-active", "heartbeat").stdout == "active\n"
