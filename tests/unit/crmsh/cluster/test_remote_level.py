"""Tests for managing certificates, users and the port with `crm cluster remote`."""

from __future__ import annotations

import io
import ssl
import stat
import sys
from pathlib import Path

import pytest

from crmd.remote_access.credential_files import CA, SERVER, USERS, client_context, server_context, users_of
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.setup.remote_administration import password
from manage.access.certificates import fingerprint, issue_internal_certificate, make_ca
from manage.cib_backend import FileBackend
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def test_one_command_creates_server_and_client_credentials_and_opens_the_port(cib: Path) -> None:
    ran = run(cib, "cluster remote enable")
    assert 'remote-tls-port="9898"' in ran.cib
    assert 'epoch="6"' in ran.cib, "only a new epoch is kept on disk"
    directory = cib.parent / "remote"
    assert str(directory / CA) in ran.err
    assert {path.name: stat.S_IMODE(path.stat().st_mode) for path in directory.iterdir()} == {
        "ca.pem": 0o644, "ca.key": 0o600, "server.pem": 0o600, "users": 0o600,
    }  # fmt: skip
    assert server_context(directory).verify_mode is ssl.CERT_OPTIONAL
    assert not client_context(directory / CA).check_hostname
    before = (directory / SERVER).read_bytes()
    ran = run(cib, "cluster remote enable 4711", "cluster remote show", "cluster remote disable", "cluster remote show")
    assert (directory / SERVER).read_bytes() == before, "clients have the CA's certificate already"
    assert ran.out == "port: 4711\nport: closed\n"


def test_invalid_port_is_rejected(cib: Path) -> None:
    assert "expected 1 to 65535" in run(cib, "cluster remote enable 65536").err
    assert not (cib.parent / "remote").exists()


def test_certificate_grants_access_until_the_user_is_deleted(cib: Path) -> None:
    ran = run(cib, "cluster remote enable", "cluster remote certificate bob", "cluster remote show")
    assert ran.out.endswith("bob: 1 certificate\n")
    assert "bob has read-only access" in ran.err
    own = cib.parent / "bob.pem"
    assert stat.S_IMODE(own.stat().st_mode) == 0o600
    assert users_of(cib.parent / "remote").certificates == {fingerprint(own.read_bytes()): "bob"}
    assert "bob.pem exists" in run(cib, "cluster remote certificate bob").err
    assert "did you mean 'bob'" in run(cib, "cluster remote delete bop").err
    run(cib, "cluster remote delete bob")
    assert users_of(cib.parent / "remote").names() == []


def test_certificate_leaves_the_mode_of_its_directory_unchanged(cib: Path) -> None:
    cib.parent.chmod(0o1777)
    run(cib, "cluster remote enable", "cluster remote certificate bob")
    assert (cib.parent / "bob.pem").exists()
    assert stat.S_IMODE(cib.parent.stat().st_mode) == 0o1777


def test_user_name_may_exceed_the_length_of_a_common_name(cib: Path) -> None:
    run(cib, "cluster remote enable", f"cluster remote certificate {'ж' * 40}")
    assert users_of(cib.parent / "remote").names() == ["ж" * 40]


def test_a_certificate_of_another_ca_can_be_trusted(cib: Path) -> None:
    company = make_ca("Some company")
    (cib.parent / "carol.pem").write_bytes(issue_internal_certificate(*company, "carol", server=False))
    ran = run(cib, "cluster remote trust carol carol.pem", "cluster remote trust carol cib.xml", "cluster remote show")
    assert "cib.xml is not a certificate" in ran.err
    assert "carol: 1 certificate" in ran.out
    assert "cannot sign" in run(cib, "cluster remote certificate dave").err


def test_password_is_read_from_standard_input_but_not_from_a_script(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", io.StringIO("secret\n\n"))
    session = ShellSession(FileBackend(str(cib)), display="plain", err_stream=io.StringIO())
    password(session, ["alice"])
    users = users_of(cib.parent / "remote")
    assert users.passwords["alice"].matches("secret")
    assert "secret" not in (cib.parent / "remote" / USERS).read_text()
    with pytest.raises(CommandError, match="password must not be empty"):
        password(session, ["alice"])
    assert "cannot be set from a crm script" in run(cib, "cluster remote password alice").err


def test_the_other_nodes_get_the_same_files_over_ssh(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    other_machines(cib.parent, cib.parent / "remote", monkeypatch, refusing="beta")
    assert "there is nothing to copy" in run(cib, "cluster remote copy").err
    ran = run(cib, "cluster remote enable", "cluster remote copy")
    assert ran.out == "alpha: has the same certificates and users as this node\n"
    command = f"scp -rp {cib.parent}/remote root@beta:{cib.parent}/"
    assert f"beta: Permission denied; to copy the files manually, run: {command}" in ran.err
    here, there = cib.parent / "remote", cib.parent / "alpha" / "remote"
    for name in ("ca.key", "ca.pem", "server.pem", "users"):
        assert (there / name).read_bytes() == (here / name).read_bytes()
        assert (there / name).stat().st_mode == (here / name).stat().st_mode


def test_predefined_role_sets_a_users_permissions(cib: Path) -> None:
    ran = run(cib, "cluster remote role alice look", "cluster remote role alice operate")
    assert "alice has read-only access" in ran.err
    assert '<role id="console-operate"/>' in ran.cib
    assert '<role id="console-look"/>' not in ran.cib
    assert "did you mean 'operate'?\nexpected one of look" in run(cib, "cluster remote role alice operat").err
    assert "alice has no access" in run(cib, "cluster remote role alice none").err
    run(cib, "configure property enable-acl=true")
    assert "<acl_target" not in run(cib, "cluster remote role alice none").cib
    assert "user 'alice' has no ACL entry" in run(cib, "cluster remote role alice none").err
