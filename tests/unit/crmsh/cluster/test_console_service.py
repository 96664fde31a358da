"""Tests for `crm console enable` and `certificate`: input validation and setup of other nodes."""

from __future__ import annotations

import io
from pathlib import Path

import pytest

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.setup.console_service import enable_others
from manage.access.certificates import issue_for_browsers, make_ca
from manage.cib_backend import FileBackend
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    files = tmp_path / "ha.d"
    files.mkdir()
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(files))
    monkeypatch.chdir(tmp_path)
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


@pytest.mark.parametrize(
    ("words", "says"),
    [
        ("0", "invalid port '0'"),
        ("7630 7631", "unexpected argument '7631'"),
        ("--al", "Unknown option --al"),
        ("--at /ha", "--at requires --behind"),
        ("--behind proxy.example", "expected the proxy's IP address, found 'proxy.example'"),
        ("--behind 10.0.0.1 --at ha", "expected a path like /ha, found 'ha'"),
        ("--behind 10.0.0.1 --at /ha/..", "expected a path like /ha"),
        ("--behind", "Missing argument for --behind"),
    ],
)
def test_invalid_options_are_rejected_before_any_change(cib: Path, words: str, says: str) -> None:
    assert says in run(cib, f"console enable {words}").err


def test_other_nodes_receive_users_and_then_the_same_console_settings(
    cib: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run(cib, "cluster remote enable")
    cib.write_text(TWO_NODES.replace("</nodes>", '<node id="9" uname="gamma"/></nodes>'))
    root, files = cib.parent, cib.parent / "ha.d"
    crm = f'#!/bin/sh\ntest -e {root}/$NODE/ha.d/remote/ca.key && echo "https://$NODE:7631 by: crm $*"\n'
    other_machines(root, files, monkeypatch, refusing="beta", programs={"crm": crm})
    out, err = io.StringIO(), io.StringIO()
    session = ShellSession(FileBackend(str(cib)), out_stream=out, err_stream=err)
    with pytest.raises(CommandError, match="the console was not started on beta; run 'crm console enable' there"):
        enable_others(session, ["7631", "--behind", "10.0.0.1"])
    assert "https://gamma:7631 by: crm console enable 7631 --behind 10.0.0.1" in out.getvalue()


def test_custom_certificate_is_validated_before_use(cib: Path) -> None:
    ca, key = make_ca("company")
    place = cib.parent / "ha.d" / "console.pem"
    good, other = (issue_for_browsers(ca, key, ["shop.example"]) for _ in range(2))
    begin = other.index(b"-----BEGIN CERT")
    for content, says in (
        (b"nonsense", "cannot read a private key and a certificate"),
        (good[: good.index(b"-----BEGIN CERT")], "no PEM certificate"),
        (good[: good.index(b"-----BEGIN CERT")] + other[begin:], "key does not match the first certificate"),
    ):
        (cib.parent / "own.pem").write_bytes(content)
        assert says in run(cib, "console certificate own.pem").err
        assert not place.exists()
    (cib.parent / "own.pem").write_bytes(good)
    assert "(subject alternative names: shop.example)" in run(cib, "console certificate own.pem").err
    assert (place.read_bytes(), place.stat().st_mode & 0o777) == (good, 0o600)
    assert "reverted to the generated certificate" in run(cib, "console certificate --remove").err
    assert not place.exists()
    assert "no custom certificate is installed" in run(cib, "console certificate --remove").err
