"""Tests for managing shadow CIBs with `crm_shadow`."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from cib.document import Document
from cib.patches.diff import compare
from cib.patches.patch import Patch
from crmsh.invocation import shadow_copies
from crmsh.invocation.shadow_copies import shadow_directory
from crmsh.tools import cibadmin, crm_shadow
from manage.configuration.versions.cib_patch_formatting import patch_lines
from tests.unit.crmsh.samples import TWO_NODES

Captured = pytest.CaptureFixture[str]


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The cluster's CIB, as a file, and a directory for copies that is not there yet."""
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path / "copies"))
    monkeypatch.delenv("CIB_shadow", raising=False)
    return path


def test_shadow_is_created_changed_compared_committed_and_deleted(
    cluster: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = cluster.read_text()
    assert crm_shadow.main(["--create", "trial", "--batch"]) == 0
    assert "export CIB_shadow=trial" in capsys.readouterr().out
    monkeypatch.setenv("CIB_shadow", "trial")
    assert crm_shadow.main(["--which"]) == 0
    assert capsys.readouterr().out == "trial\n"
    assert crm_shadow.main(["--diff"]) == 0

    # The other tools work on the copy where both are named by the environment once CIB_file is gone.
    monkeypatch.delenv("CIB_file")
    assert cibadmin.main(["-M", "-X", '<primitive id="db" description="tried"/>']) == 0
    monkeypatch.setenv("CIB_file", str(cluster))
    assert cluster.read_text() == before
    capsys.readouterr()
    assert crm_shadow.main(["--diff"]) == 1
    assert "resources/primitive[@id='db']:  @description=tried" in capsys.readouterr().out

    assert crm_shadow.main(["--commit", "trial"]) == 64
    assert cluster.read_text() == before
    assert crm_shadow.main(["--commit", "trial", "--force"]) == 0
    assert 'description="tried"' in cluster.read_text()
    assert crm_shadow.main(["--delete", "trial", "--force"]) == 0
    assert "unset CIB_shadow" in capsys.readouterr().out
    assert crm_shadow.main(["--display"]) == 105


def test_overwriting_a_shadow_requires_force(cluster: Path, capsys: Captured) -> None:
    assert crm_shadow.main(["--create-empty", "trial", "--batch", "--validate-with", "pacemaker-3.0"]) == 0
    assert "Created new pacemaker-3.0 configuration" in capsys.readouterr().out
    copy = cluster.parent / "copies" / "shadow.trial"
    empty = copy.read_text()
    assert crm_shadow.main(["--create", "trial", "--batch"]) == 73
    assert crm_shadow.main(["--reset", "trial", "--batch"]) == 64
    assert copy.read_text() == empty
    assert crm_shadow.main(["--reset", "trial", "--batch", "--force"]) == 0
    assert Document.from_bytes(copy.read_bytes()).digest() == Document.from_bytes(cluster.read_bytes()).digest()


def test_invalid_shadow_is_reported_after_editing(
    cluster: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert crm_shadow.main(["--create", "trial", "--batch"]) == 0
    monkeypatch.setenv("CIB_shadow", "trial")
    monkeypatch.setenv("EDITOR", "sed -i s/alpha/gamma/g")
    assert crm_shadow.main(["--edit"]) == 0
    assert 'uname="gamma"' in (cluster.parent / "copies" / "shadow.trial").read_text()
    monkeypatch.setenv("EDITOR", "sed -i s/.cib>//")
    assert crm_shadow.main(["--edit"]) == 78
    assert "shadow.trial:" in capsys.readouterr().err


@pytest.mark.parametrize("arguments", [[], ["--create", "../etc/x"], ["--create", ""]])
def test_a_call_without_a_command_or_with_a_path_for_a_name_is_refused(cluster: Path, arguments: list[str]) -> None:
    assert crm_shadow.main(arguments) == 64


def test_patch_is_printed_line_by_line() -> None:
    before = Document.from_bytes(b'<cib epoch="1"><a id="1" x="1" y="2"/><a id="2"/><gone id="g"/><!-- old --></cib>')
    after = Document.from_bytes(b'<cib epoch="2"><a id="2"/><a id="1" x="3"/><new id="n"><in id="i"/></new></cib>')
    patch = Patch(compare(before.root, after.root), before.version, after.version)
    assert sorted(patch_lines(patch)) == sorted([
        "Diff: --- 0.1.0 2",
        "Diff: +++ 0.2.0 (no digest)",
        "-- /cib/gone[@id='g']",
        "-- /cib/comment (2)",
        "+  /cib:  @epoch=2",
        "+~ /cib/a[@id='2'] moved to offset 0",
        "+  /cib/a[@id='1']:  @x=3",
        "-- /cib/a[@id='1']:  @y",
        '++ /cib:  <new id="n">',
        '++          <in id="i"/>',
        "++        </new>",
    ])  # fmt: skip


def test_shadows_are_stored_in_a_directory_that_the_user_can_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    state, home = tmp_path / "state", tmp_path / "home"
    home.mkdir()
    env = {"PACEKEEPER_STATE_DIR": str(state), "HOME": str(home)}
    assert shadow_directory({**env, "CIB_shadow_dir": "/somewhere"}) == Path("/somewhere")
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert shadow_directory(env) == state / "shadow"
    monkeypatch.setattr(os, "geteuid", lambda: 1001)
    assert shadow_directory(env) == state / "shadow", "he can make it"
    monkeypatch.setattr(os, "access", lambda *_: False)
    assert shadow_directory(env) == home / ".cib"


def test_root_uses_pacemakers_shadow_directory_and_keeps_older_shadows(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for variable in ("PACEKEEPER_STATE_DIR", "CIB_shadow_dir"):
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert shadow_copies.shadow_directory() == Path("/var/lib/pacemaker/cib")
    new, old = tmp_path / "new/cib", tmp_path / "old"
    old.mkdir()
    (old / "shadow.mine").touch()
    monkeypatch.setattr(shadow_copies, "PACEMAKER_SHADOW_DIRECTORY", new)
    monkeypatch.setattr(shadow_copies, "_legacy_directory", lambda: old)
    monkeypatch.setattr(shadow_copies, "shadow_directory", lambda: new)
    shadow_copies.make_shadow_directory()
    (new / "shadow.other").touch()
    assert shadow_copies.shadow_path("mine") == old / "shadow.mine"
    assert shadow_copies.shadow_path("third") == new / "shadow.third"
    assert shadow_copies.shadow_names() == ["mine", "other"]


def test_inaccessible_directory_is_reported_without_a_traceback(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "file").write_text("no directory")
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path / "file" / "copies"))
    assert crm_shadow.main(["--create-empty", "m", "--batch"]) == 73
    assert "set CIB_shadow_dir to use another directory" in capsys.readouterr().err
