"""The checks of the disks below services and of the ports of remote nodes."""

import errno
import os
import socket
from unittest.mock import Mock

import pytest

from cib.configuration import MachineAddress
from lrmd.messages import AgentName, Operation
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import WRONG, Finding
from manage.health.node_checks import filesystem_checks, remote_node_port_check
from manage.health.node_checks.node_inspection import from_machine
from ocf.lib.mounts import parse_mountinfo


@pytest.mark.parametrize(
    ("agent", "parameter", "configured", "mounted", "code"),
    [
        ("Filesystem", "directory", "", "ext4 /dev/b rw", None),
        ("Filesystem", "directory", "", "ext4 /dev/b rw,emergency_ro", "disk-read-only"),
        ("Filesystem", "directory", "errors=remount-ro", "ext4 /dev/b ro", "disk-read-only"),
        ("Filesystem", "directory", "noatime,ro", "ext4 /dev/b ro", None),
        ("Filesystem", "directory", "", "iso9660 /dev/b ro", None),
        ("Filesystem", "directory", "", "xfs /dev/broken rw", "disk-failed"),
        ("exportfs", "directory", "", "ext4 /dev/b ro", None),
        ("pgsql", "pgdata", "", "ext4 /dev/b ro", "disk-read-only"),
        ("podman", "mount_points", "", "ext4 /dev/b rw,emergency_ro", "disk-read-only"),
    ],
)
def test_disk_below_a_service(agent, parameter, configured, mounted, code, tmp_path, monkeypatch):
    disk = os.statvfs_result((4096, 4096, 9000, 5000, 5000, 10, 5, 5, os.ST_RDONLY * mounted.endswith(" ro"), 255))
    error = OSError(errno.EIO, "") if "broken" in mounted else None
    monkeypatch.setattr(
        filesystem_checks, "read_mounts", lambda: parse_mountinfo(f"2 1 8:1 / {tmp_path} rw - {mounted}")
    )
    monkeypatch.setattr(os, "statvfs", Mock(return_value=disk, side_effect=error))
    parameters = {parameter: str(tmp_path), "options": configured}
    probe = Operation("db", AgentName("ocf", "heartbeat", agent), "monitor", 0, 1000, parameters)

    found = [each.code for each in filesystem_checks.about_disks([probe, probe])]

    assert found == ([f"surroundings.{code}"] if code else [])


def test_closed_port_of_a_remote_node():
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        address = MachineAddress(*port.getsockname())
        assert remote_node_port_check.about_port("r1", address).code == "surroundings.remote-port-closed"
        port.listen()
        assert remote_node_port_check.about_port("r1", address) is None


@pytest.mark.parametrize("answers", [True, False])
def test_firewall_is_suspected_only_if_the_node_answers_ping(answers, monkeypatch):
    monkeypatch.setattr(socket, "create_connection", Mock(side_effect=TimeoutError))
    monkeypatch.setattr("ocf.lib.icmp.ping_targets", Mock(return_value={0} if answers else set()))
    assert (remote_node_port_check.about_port("r1", MachineAddress("127.0.0.1", 3121)) is not None) is answers


def test_remote_node_cannot_suggest_a_command_for_a_member():
    sent = Finding.of(WRONG, "nodes.lost", "n2 is\x1boff", remedy=advise("Confirm it", "crm node clearstate", "n2"))
    found = from_machine(sent, "r1")
    assert (found.check, found.text, found.remedy.command) == ("surroundings", "on {}: n2 is off", "")
