"""Tests for secret parameters, which are stored in files on the nodes instead of in the CIB."""

from __future__ import annotations

import io
import os
import sys
from functools import partial
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.shell import crm
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.resources.secrets import secrets
from manage.resources.secrets.secrets import Secret
from tests.unit.crmsh.configuration.test_secret_placeholders import on_cluster
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path / "state"))
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def test_stash_and_unstash_move_a_value_out_of_the_cib_and_back(cib: Path, tmp_path: Path) -> None:
    file = tmp_path / "state/secrets/vip/ip"
    ran = run(cib, "resource secret vip stash ip", "resource secret vip show ip")
    assert ran.out == "192.0.2.10\n"
    assert 'name="ip" value="lrm://"' in ran.cib
    assert file.read_text() == "192.0.2.10"
    assert file.stat().st_mode & 0o777 == 0o600
    assert "already stored as a secret" in run(cib, "resource secret vip stash ip").err
    back = run(cib, "resource secret vip unstash ip")
    assert 'name="ip" value="192.0.2.10"' in back.cib
    assert not file.exists()


def test_a_value_is_set_and_deleted_without_the_cib_ever_having_it(cib: Path, tmp_path: Path) -> None:
    ran = run(cib, "resource secret db set passwd geheim", "resource secret db set passwd offen")
    assert 'name="passwd" value="lrm://"' in ran.cib
    assert "run 'crm resource restart db' to apply it" in ran.err
    assert (tmp_path / "state/secrets/db/passwd").read_text() == "offen"
    assert "passwd" not in run(cib, "resource secret db delete passwd").cib
    assert not (tmp_path / "state/secrets/db/passwd").exists()
    assert "is not a primitive" in run(cib, "resource secret site set x y").err
    assert "usage: secret RSC" in run(cib, "resource secret db burn x").err


def test_a_node_without_quorum_changes_a_secret_only_with_force(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    secret, client = Secret("db", "passwd"), MagicMock()
    secret.write("current", [])
    client.__enter__().state().config_writes = False
    monkeypatch.setattr(secrets.Client, "connect", lambda: client)
    monkeypatch.setattr(secrets, "_synchronise", lambda nodes, keys: None)
    for change in (partial(secret.write, "isolated"), secret.remove):
        with pytest.raises(Failure, match="this node has no quorum"):
            change(["peer"])
    assert secret.read() == "current"
    secret.write("forced", ["peer"], force=True)
    assert secret.read() == "forced"


def test_all_nodes_get_the_value_and_are_compared(cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # In the place of ssh: each node has a directory of its own, and gamma can't be reached.
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/ssh").write_text(f"""#!{sys.executable}
import subprocess, sys
node, command = sys.argv[-2:]
if node == "gamma":
    sys.exit("no route to host")
state = "{tmp_path}/state"
sys.exit(subprocess.run(["sh", "-c", command.replace(state, "{tmp_path}/" + node)]).returncode)
""")
    (tmp_path / "bin/ssh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    secret, nodes = Secret("db", "passwd"), ["alpha", "beta", "gamma"]
    assert secret.write("it's $HOME", nodes).failures == ["gamma: no route to host"]
    assert (tmp_path / "alpha/secrets/db/passwd").read_text() == "it's $HOME"
    (tmp_path / "beta/secrets/db/passwd").write_text("other")
    assert secret.compare(nodes) == {
        "alpha": "",
        "beta": "the value differs",
        "gamma": "could not be checked: no route to host",
    }
    assert secret.remove(nodes).failures == ["gamma: no route to host"]
    assert not (tmp_path / "alpha/secrets/db/passwd").exists()


class Terminal(io.StringIO):
    """Standard input of somebody who sits at a terminal."""

    def isatty(self) -> bool:
        return True


def test_a_value_is_read_as_a_line_and_an_empty_one_is_refused(
    cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO("geheim\n"))
    run(cib, "resource secret db set passwd")
    assert (tmp_path / "state/secrets/db/passwd").read_text() == "geheim"
    assert "no value was given for 'passwd'" in run(cib, "resource secret db set passwd").err
    assert (tmp_path / "state/secrets/db/passwd").read_text() == "geheim"


def test_secret_on_an_interactive_command_line_gives_a_warning(
    cib: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("CIB_file", str(cib))
    command = ["resource", "secret", "db", "set", "passwd"]
    for stdin, warned in ((Terminal(), True), (io.StringIO(), False)):
        monkeypatch.setattr("sys.stdin", stdin)
        assert crm.main([*command, "geheim"]) == 0
        assert ("the value was visible in the process list" in capsys.readouterr().err) == warned
    assert crm.main(["help", "resource", "secret"]) == 0
    said = capsys.readouterr().out
    assert "set PARAM [VALUE]|" in said
    assert "Example: crm resource secret fence-n1 set password" in said


@pytest.mark.parametrize("command", ["stash fake", "set fake other"])
@pytest.mark.parametrize(
    "configuration",
    [
        ("rsc_template base Dummy params fake=x", "primitive app @base"),
        ("primitive base Dummy params $id=shared fake=x", "primitive app Dummy params $id-ref=shared"),
        ("primitive base Dummy params $shared:fake=x", "primitive app Dummy params @shared"),
    ],
)
def test_a_parameter_that_other_resources_inherit_cannot_become_a_secret(cib, tmp_path, configuration, command):
    before = run(cib, "configure", *configuration)
    ran = run(cib, f"resource secret base {command}")
    assert (before.failed, ran.failed, ran.cib) == (False, True, before.cib)
    assert "run 'crm resource secret RSC set fake' for each resource" in ran.err
    assert not (tmp_path / "state/secrets/base").exists()


def test_a_resource_can_override_its_template_with_a_secret(cib: Path, tmp_path: Path) -> None:
    run(cib, "configure", "rsc_template base Dummy params fake=x", "primitive app @base")
    assert not run(cib, "resource secret app set fake hush", "configure rename base model").failed
    assert (tmp_path / "state/secrets/app/fake").read_text() == "hush"


def test_secrets_follow_a_rename(cib: Path, tmp_path: Path) -> None:
    run(cib, "configure primitive app Dummy", "resource secret app set fake hush")
    ran = run(cib, "configure rename app shop")
    assert "After the commit, run 'cibsecret -C delete app fake'" in ran.err
    assert run(cib, "resource secret shop show fake").out == "hush\n"


def test_a_dry_run_of_a_rename_copies_no_secret(cib: Path, tmp_path: Path) -> None:
    before = run(cib, "configure primitive app Dummy", "resource secret app set fake hush").cib
    session = ShellSession(FileBackend(str(cib)), dry_run=True, path=[LEVEL])
    run_line(session, "configure rename app shop")
    assert (session.failed, cib.read_text()) == (False, before)
    assert not (tmp_path / "state/secrets/shop").exists()


def test_a_rename_in_the_file_of_another_cluster_only_warns(cib: Path) -> None:
    ran = run(cib, "configure primitive app Dummy params fake=lrm://", "configure rename app shop")
    assert (ran.failed, 'id="shop"' in ran.cib, "crm resource secret shop set NAME" in ran.err) == (False, True, True)


@pytest.mark.parametrize("obstacle", ["missing", "taken"])
def test_a_rename_is_refused_if_the_secrets_cannot_follow(cib: Path, tmp_path: Path, obstacle: str) -> None:
    before = run(cib, "configure primitive app Dummy", "resource secret app set fake hush").cib
    if obstacle == "missing":
        (tmp_path / "state/secrets/app/fake").unlink()
    else:
        (tmp_path / "state/secrets/shop").mkdir()
        (tmp_path / "state/secrets/shop/fake").write_text("other")
    ran = on_cluster(cib, "configure rename app shop")
    assert (ran.failed, ran.cib) == (True, before)
    assert "'app' was not renamed, because the secrets of 'app' (fake) cannot be copied" in ran.err
    forced = on_cluster(cib, "configure rename app shop", force=True)
    assert ('id="shop"' in forced.cib, "crm resource secret shop set NAME" in forced.err) == (True, True)


def test_setting_a_password_does_not_print_it(cib: Path) -> None:
    ran = run(cib, "resource param db set passwd geheim")
    assert "name=passwd value=******" in ran.out
    assert 'value="geheim"' in ran.cib


def test_saving_passwords_over_a_public_file_makes_it_private(cib: Path, tmp_path: Path) -> None:
    saved = tmp_path / "saved.crm"
    saved.touch()
    saved.chmod(0o644)
    run(cib, f"configure save vip {saved}")
    assert saved.stat().st_mode & 0o777 == 0o644
    run(cib, "resource param db set passwd geheim", f"configure save {saved}")
    assert "geheim" in saved.read_text()
    assert saved.stat().st_mode & 0o777 == 0o600
