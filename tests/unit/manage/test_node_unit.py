"""Installation of Pacekeeper's systemd unit alongside Heartbeat's."""

import os
import subprocess
from pathlib import Path

import pytest

from lrmd.agent_path import provide_commands
from manage.installation.system import heartbeat_unit, system_files


@pytest.fixture
def places(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[Path, Path, Path]:
    """Of our unit, of the classic one, which is there, and of the link that enables either."""
    ours, theirs, link = (tmp_path / name / "heartbeat.service" for name in ("etc", "lib", "etc/default.target.wants"))
    link.parent.mkdir(parents=True)
    theirs.parent.mkdir()
    theirs.write_text("[Unit]\nDescription=Heartbeat\n")
    monkeypatch.setattr(heartbeat_unit, "_PLACE", ours)
    monkeypatch.setattr(heartbeat_unit, "_OTHERS", (theirs,))
    return ours, theirs, link


def test_update_rewrites_the_unit_only_where_it_is_in_use(places):
    ours, _, _ = places
    heartbeat_unit.install_if_free()
    assert not ours.exists()
    ours.write_text("[Unit]\nDescription=Pacekeeper cluster node\n")
    heartbeat_unit.install_if_free()
    assert "StateDirectoryMode=0750" in ours.read_text()


def test_update_keeps_the_unit_masked(places):
    ours, theirs, _ = places
    theirs.unlink()
    ours.symlink_to(os.devnull)
    heartbeat_unit.install_if_free()
    assert ours.is_symlink()


def test_enabling_one_unit_never_starts_the_other(places):
    ours, theirs, link = places
    heartbeat_unit.place()
    link.symlink_to(ours)
    heartbeat_unit.restore_classic()
    assert not link.is_symlink()

    link.symlink_to(theirs)
    heartbeat_unit.withdraw()
    assert link.is_symlink()
    theirs.unlink()
    heartbeat_unit.install_if_free()
    assert (ours.exists(), link.is_symlink()) == (True, False)


def test_resource_agents_deps_target_is_generated_at_lowest_priority(tmp_path):
    for path, text in system_files.units(tmp_path / "system", Path("/usr/sbin")).items():
        system_files.write(path, text)
    subprocess.run([tmp_path / "system-generators/pacekeeper", "normal", "early", tmp_path], check=True)
    assert (tmp_path / "resource-agents-deps.target").read_text().splitlines()[0] == "[Unit]"


def test_alert_agents_can_access_the_command_directory(tmp_path):
    (tmp_path / "commands").mkdir(mode=0o750)
    assert provide_commands(tmp_path / "commands", []).stat().st_mode & 0o777 == 0o755
