"""Tests for the effect of `crm cluster remove` on the removed node and on the remaining nodes."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import Mock

import pytest

from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.nodes.joining import node_removal as local_removal
from manage.nodes.setup import removal
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

HA_CF = "node alpha beta gamma\nbcast eth0\n"
CREDENTIALS = ("authkeys", "machines/ca.key", "remote/ca.key", "state/secrets/power/password")
HEARTBEAT = '#!/bin/sh\n[ "$NODE" != gamma ] || { echo "vip did not stop" >&2; exit 1; }\necho "$NODE: $1" >>"$LOG"\n'


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Alpha runs resources, beta and gamma are down."""
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(tmp_path / "ha.d"))
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path / "ha.d/state"))
    monkeypatch.setenv("LOG", str(tmp_path / "log"))
    for name in ("alpha", "beta", "gamma"):
        (tmp_path / name / "ha.d").mkdir(parents=True)
        (tmp_path / name / "ha.d/ha.cf").write_text(HA_CF)
        (tmp_path / name / "ha.d/ha.cf").chmod(0o640)
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES.replace("</nodes>", '<node id="gamma" uname="gamma"/></nodes>'))
    return path


def test_removed_node_is_stopped_and_deleted_on_all_nodes(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    root = cib.parent
    other_machines(root, root / "ha.d", monkeypatch, programs={"heartbeat": HEARTBEAT})
    ran = run(cib, "cluster remove beta -y")
    assert ran.err == "INFO: beta is stopped and no longer has a vote\n"
    assert (root / "log").read_text() == "beta: stop\n"
    assert 'uname="beta"' not in ran.cib
    assert [path.name for path in (root / "beta/ha.d").iterdir()] == ["ha.cf.removed"]
    for name in ("alpha", "gamma"):
        file = root / name / "ha.d/ha.cf"
        assert file.read_text() == "node alpha gamma\nbcast eth0\n"
        assert file.stat().st_mode & 0o777 == 0o640


def test_a_node_that_does_not_stop_is_not_removed(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    other_machines(cib.parent, cib.parent / "ha.d", monkeypatch, programs={"heartbeat": HEARTBEAT})
    ran = run(cib, "cluster remove -y gamma")
    assert "gamma did not stop (vip did not stop); it was not removed" in ran.err
    assert 'uname="gamma"' in ran.cib


def test_forced_removal_of_an_unreachable_node_prints_instructions(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    root = cib.parent
    other_machines(root, root / "ha.d", monkeypatch, refusing="beta", programs={"heartbeat": HEARTBEAT})
    ran = run(cib, "cluster remove -y beta")
    assert "beta is unreachable over ssh (Permission denied); it was not removed" in ran.err
    assert 'uname="beta"' in ran.cib
    ran = run(cib, "cluster remove --force beta")
    assert "Make sure that it is powered off" in ran.err
    assert 'uname="beta"' not in ran.cib
    assert (root / "alpha/ha.d/ha.cf").read_text() == "node alpha gamma\nbcast eth0\n"


def test_powered_off_removes_an_unreachable_node_but_no_member(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    other_machines(cib.parent, cib.parent / "ha.d", monkeypatch, refusing="beta", programs={"heartbeat": HEARTBEAT})
    ran = run(cib, "cluster remove -y --powered-off beta alpha")
    assert "alpha is declared powered off, but it is a member" in ran.err
    assert 'uname="beta"' in ran.cib
    assert 'uname="beta"' not in run(cib, "cluster remove -y --powered-off beta").cib


def test_member_that_cannot_be_stopped_is_not_removed_even_with_force(
    cib: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It would go on running what the others start."""
    other_machines(cib.parent, cib.parent / "ha.d", monkeypatch, refusing="alpha")
    ran = run(cib, "cluster remove --force alpha")
    assert "is still a member: run 'heartbeat stop' on it, then remove it" in ran.err
    assert 'uname="alpha"' in ran.cib


def test_nodes_that_could_not_be_updated_are_reported(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    root = cib.parent
    other_machines(root, root / "ha.d", monkeypatch, refusing="gamma", programs={"heartbeat": HEARTBEAT})
    ran = run(cib, "cluster remove -y beta")
    assert f"still listed in {root}/ha.d/ha.cf on gamma: remove it from the 'node' and 'ucast' lines there" in ran.err
    assert 'uname="beta"' not in ran.cib


def test_removed_node_keeps_its_cib_but_no_credentials(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    files = cib.parent / "beta/ha.d"
    for name in (*CREDENTIALS, "state/cib/cib.xml", "state/cib.removed/older"):
        (files / name).parent.mkdir(parents=True, exist_ok=True)
        (files / name).touch()
    other_machines(cib.parent, cib.parent / "ha.d", monkeypatch, programs={"heartbeat": HEARTBEAT})
    assert run(cib, "cluster remove -q -y -c BETA").err == ""
    left = sorted(str(path.relative_to(files)) for path in files.rglob("*") if path.is_file())
    assert left == ["ha.cf.removed", "state/cib.removed/cib.xml"]


@pytest.mark.parametrize("is_last", [False, True])
def test_only_the_last_node_keeps_credentials(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_last: bool) -> None:
    for name in CREDENTIALS:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.setattr(local_removal, "local_corosync", Mock(is_engine=lambda: False))
    for name in ("node_service_control", "release_commands_and_units"):
        monkeypatch.setattr(local_removal, name, Mock())
    directories = NodeDirectories(tmp_path, tmp_path / "state", tmp_path / "run", tmp_path / "log")
    local_removal.leave_cluster(directories, is_last=is_last)
    assert not any((tmp_path / name).exists() for name in CREDENTIALS)
    assert sum(path.is_file() for path in tmp_path.rglob("*")) == (len(CREDENTIALS) if is_last else 0)


@pytest.mark.parametrize("code", [exit_codes.TRY_AGAIN, exit_codes.UNAVAILABLE])
def test_node_list_change_is_retried_after_a_membership_change(code: int, monkeypatch: pytest.MonkeyPatch) -> None:
    rollout = Mock(off=[], with_different_conf=[])
    monkeypatch.setattr(removal, "Rollout", Mock(side_effect=[Failure(code, "new DC"), rollout]))
    removal._remove_from_corosync_conf(Mock(), "beta")  # noqa: SLF001
    rollout.remove.assert_called_once_with("beta")


def test_files_are_renamed_before_corosync_stops(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "ha.cf").touch()
    at_stop = []
    for name in ("local_corosync", "node_service_control", "release_commands_and_units"):
        monkeypatch.setattr(local_removal, name, Mock())
    monkeypatch.setattr(local_removal, "service_control", Mock(stop=lambda: at_stop.extend(tmp_path.iterdir())))
    for name in ("retired_paths", "credential_paths"):
        monkeypatch.setattr(local_removal, name, Mock(return_value=[]))
    monkeypatch.setattr(local_removal, "RING_STATE", tmp_path)
    monkeypatch.setattr(local_removal, "_close_ports", lambda _, script="all": at_stop.append(script))
    local_removal.leave_cluster(Mock(config=tmp_path, state=tmp_path, run=tmp_path))
    assert at_stop == [local_removal.firewalld.CLOSE_PERMANENT, tmp_path / "ha.cf.removed", "all"]
