"""Commands that need ssh where it is unavailable, or forbidden by the option core.no_ssh."""

import subprocess
from unittest.mock import Mock

import pytest

from manage.cib_backend import FileBackend
from manage.common.ssh_policy import ssh_policy, ssh_refusal
from manage.nodes.remote_execution.run_on_nodes import run_on
from manage.nodes.remote_execution.ssh_logins import Login, ssh_logins
from manage.nodes.restarting import preflight
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture(autouse=True)
def no_programs(monkeypatch, tmp_path):
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(subprocess, "run", lambda command, **_: pytest.fail(f"{command} was run"))


@pytest.mark.parametrize("line", ["cluster run true n2", "cluster stop n2", "report -n n2"])
def test_commands_name_the_option_instead_of_starting_ssh(tmp_path, line):
    (cib := tmp_path / "cib.xml").write_text(TWO_NODES)
    ran = run(cib, "options no-ssh yes", line)
    assert ran.failed
    assert "core.no_ssh" in ran.err
    assert "init ssh" not in ran.err
    assert not ssh_refusal()


def test_failed_login_suggests_installing_keys(tmp_path, monkeypatch):
    (cib := tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setattr(subprocess, "run", lambda command, **_: subprocess.CompletedProcess(command, 255, b"", b""))
    assert "crm cluster init ssh" in run(cib, "cluster stop n2").err


def test_command_that_needs_ssh_for_one_node_runs_on_none():
    with ssh_policy(forbidden=True):
        assert all(ran.code for ran in run_on(["localhost", "n2"], ["true"], 1, by_ssh=True))


def test_setup_does_not_log_in():
    with ssh_policy(forbidden=True), ssh_logins(can_prompt=False) as logins:
        assert "core.no_ssh" in logins.run(Login("n2"), "true").err


@pytest.mark.parametrize("action", ["stop", "restart"])
@pytest.mark.parametrize(
    ("members", "force", "expected"),
    [(("n1", "n2"), False, []), (("n1",), False, ["n1"]), (("n1", "n2"), True, ["n1"])],
)
def test_member_without_ssh_prevents_a_partial_shutdown(tmp_path, monkeypatch, action, members, force, expected):
    stopped = []

    def ssh(command, **_):
        *_options, node, line = command
        if node == "n1" and line.removesuffix(" --force").endswith(action):
            stopped.append(node)
        return subprocess.CompletedProcess(command, 0 if node == "n1" else 255, b"", b"")

    (cib := tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setattr(subprocess, "run", ssh)
    monkeypatch.setattr(preflight, "check", lambda *_: True)
    monkeypatch.setattr(FileBackend, "client", lambda _: Mock(state=lambda: Mock(members=members)))
    ran = run(cib, f"cluster {action} n1 n2", force=force)
    assert ran.failed
    assert "crm cluster init ssh" in ran.err
    assert stopped == expected
