"""The advice for users who lack the privileges that a command needs."""

import errno
import io
import os
import socket

import pytest

from crmd.client import Client, ClientError
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from manage.cib_backend import LiveBackend
from manage.nodes.joining.config_file_transfer import JoinFiles


def deny(*arguments):
    raise PermissionError(errno.EACCES, "Permission denied")


def test_a_protected_socket_is_not_reported_as_a_stopped_node(monkeypatch):
    monkeypatch.setattr(socket.socket, "connect", deny)
    with pytest.raises(ClientError, match=r"Permission denied\); run the command as root or .* haclient$"):
        Client.connect()


@pytest.mark.slow
def test_init_advises_sudo(monkeypatch, tmp_path):
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(JoinFiles, "__init__", deny)
    errors = io.StringIO()
    assert not run_line(ShellSession(LiveBackend(), err_stream=errors, path=[LEVEL]), "cluster init -y")
    assert "with sudo" in errors.getvalue()


@pytest.mark.slow
def test_join_advises_sudo_before_it_logs_in(monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(os, "access", lambda *_: False)
    monkeypatch.setattr(
        "manage.nodes.remote_execution.ssh_logins.run_process", lambda *_, **__: pytest.fail("ssh was used")
    )
    errors = io.StringIO()
    assert not run_line(ShellSession(LiveBackend(), err_stream=errors, path=[LEVEL]), "cluster join -y -c n1")
    assert "with sudo" in errors.getvalue()
