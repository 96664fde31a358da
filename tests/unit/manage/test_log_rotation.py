"""Log rotation reopens the log files and does nothing else."""

from pathlib import Path

from ipc.system.linux_distribution import DEBIAN, SUSE
from lab.namespaces.waiting import wait_for
from manage.installation import log_rotation
from manage.installation.system.system_files import REOPEN_LOGS, settings, units
from tests.unit.heartbeat.test_daemon import nodes  # noqa: F401

PROGRAMS = Path("/opt/bin")


def test_logrotate_never_runs_a_reload() -> None:
    debian, other = (settings(PROGRAMS, family)[Path("/etc/logrotate.d/ha-pacekeeper")] for family in (DEBIAN, SUSE))
    assert "reload" not in debian + other
    assert "/opt/bin/pacekeeper reopen-logs" in debian
    assert f"systemctl start {REOPEN_LOGS}" in other
    assert "ExecStart=/opt/bin/pacekeeper reopen-logs\n" in units(Path("/units"), PROGRAMS)[Path("/units", REOPEN_LOGS)]


def test_rotation_reopens_the_log_and_leaves_edits_pending(nodes) -> None:  # noqa: F811
    node = nodes[0]
    node.start()
    wait_for("both children", lambda: node.child("crmd") and node.child("lrmd"))
    (node.directories.config / "authkeys").write_text("auth 1\n1 aes256-gcm another-secret-for-tests\n")
    log = node.directories.log / "ha-log"
    log.rename(f"{log}.1")
    log_rotation.reopen_logs(node.directories)
    wait_for("the writer thread reopens the log", log.exists)
    assert node.reload().changes == ("key 1: changed",)
