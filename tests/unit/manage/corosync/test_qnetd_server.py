"""Reserving a cluster name on a qnetd server, whose scripts run locally in a temporary directory."""

import os
from types import SimpleNamespace

import pytest

from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import run_process
from manage.nodes.remote_execution.ssh_logins import Login
from manage.stack.corosync import qnetd_server


@pytest.fixture
def server(tmp_path, monkeypatch):
    def run(login, script, *arguments):
        return run_process(login.host, ["sh", "-c", script, "sh", *arguments], 60, b"", is_ssh=False)

    tool = tmp_path / "corosync-qnetd-tool"
    tool.write_text('#!/bin/sh\n[ "$3" != connected ] || echo "Cluster $3"\n')
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.setattr(qnetd_server, "RESERVATIONS", str(tmp_path / "run"))
    return qnetd_server.QnetdServer(SimpleNamespace(run=run), Login("qnetd1"))


def test_concurrent_setups_need_different_names(server, tmp_path):
    with server.reserving("shop"), server.reserving("../mail"):
        with pytest.raises(Failure, match="already adding a cluster named 'shop'"), server.reserving("shop"):
            pass
        assert len(os.listdir(tmp_path / "run")) == 2
    assert not os.listdir(tmp_path / "run")


def test_the_name_of_a_connected_cluster_cannot_be_reserved(server, tmp_path):
    with pytest.raises(Failure, match="already serves"), server.reserving("connected"):
        pass
    assert not os.listdir(tmp_path / "run")


def test_the_reservation_of_a_killed_command_expires(server, tmp_path):
    reservation = tmp_path / "run/cluster-shop"
    reservation.mkdir(parents=True)
    os.utime(reservation, (0, 0))
    with server.reserving("shop"):
        assert reservation.stat().st_mtime > 0
