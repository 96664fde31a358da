"""The wrappers that keep package scripts from starting, stopping or enabling cluster units."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from manage.installation.system import compatibility_units, maintainer_script_guard
from manage.installation.system.file_diversions import Diversions
from tests.unit.manage.test_command_links import interruptions, state

pytestmark = pytest.mark.skipif(shutil.which("dpkg-divert") is None, reason="there is no dpkg-divert")

PLACES = {program.name: program.relative_to("/") for program in maintainer_script_guard.PROGRAMS}


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A machine whose programs say what they were given; `pacemaker` and `corosync` are ours, `heartbeat` is not."""
    (tmp_path / "var/lib/dpkg").mkdir(parents=True)
    for place in PLACES.values():
        (tmp_path / place).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / place).write_text('#!/bin/sh\nprintf "%s|" "$@"; exit 5\n')
        (tmp_path / place).chmod(0o755)
    compatibility_units.place(tmp_path)
    return tmp_path


def called(root: Path, name: str, *words: str, package: str = "pacemaker") -> tuple[str, int]:
    environment = {"PATH": os.environ["PATH"], "DPKG_MAINTSCRIPT_PACKAGE": package}
    done = subprocess.run([root / PLACES[name], *words], env=environment, capture_output=True, text=True, check=False)
    return done.stdout, done.returncode


@pytest.mark.parametrize(
    ("line", "given"),
    [
        ("invoke-rc.d --skip-systemd-native corosync restart", ""),
        ("deb-systemd-invoke stop pacemaker.service", ""),
        ("deb-systemd-helper purge pacemaker.service corosync.service", ""),
        ("deb-systemd-invoke restart corosync.service corosync-notifyd.service", "restart|corosync-notifyd.service|"),
        ("deb-systemd-invoke stop heartbeat.service", "stop|heartbeat.service|"),
        ("deb-systemd-helper --quiet was-enabled pacemaker.service", "--quiet|was-enabled|pacemaker.service|"),
        ("invoke-rc.d pacemaker status", "pacemaker|status|"),
        ("invoke-rc.d nginx restart", "nginx|restart|"),
    ],
)
def test_packages_can_control_only_non_cluster_units(root, line, given):
    maintainer_script_guard.place(root)
    assert called(root, *line.split()) == (given, 5 if given else 0)


def test_packages_cannot_restart_corosync_under_a_running_node(root):
    compatibility_units.place(root, keeps_corosync=True)
    maintainer_script_guard.place(root)
    assert called(root, "deb-systemd-invoke", "restart", "corosync.service", package="corosync") == ("", 0)


def test_interactive_commands_pass_through(root):
    maintainer_script_guard.place(root)
    assert called(root, "invoke-rc.d", "pacemaker", "stop", package="") == ("pacemaker|stop|", 5)
    assert called(root, "invoke-rc.d", "a b", "*", "") == ("a b|*||", 5)


def test_wrapped_programs_survive_a_power_cut_and_can_be_restored(root, monkeypatch):
    before = state(root)
    for _ in interruptions(monkeypatch, lambda: maintainer_script_guard.place(root)):
        assert {called(root, name, "nginx") for name in PLACES} == {("nginx|", 5)}
        maintainer_script_guard.remove(root)
        assert state(root) == before


def test_administrator_diversion_is_preserved(root):
    program = maintainer_script_guard.PROGRAMS[0]
    subprocess.run(["dpkg-divert", "--root", root, "--local", "--no-rename", program], capture_output=True, check=True)
    maintainer_script_guard.place(root)
    assert called(root, program.name, "pacemaker", "stop") == ("pacemaker|stop|", 5)
    maintainer_script_guard.remove(root)
    assert list(Diversions(root).listed()) == [program]
