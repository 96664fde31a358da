"""Tests for the permissions of the shell's files under umask 000, and for world-writable settings files."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest

from crmsh.shell import crm
from crmsh.tools import cibadmin, crm_simulate, crm_verify
from tests.unit.crmsh.samples import TWO_NODES


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A home directory, a CIB, and the umask that forbids nothing."""
    for name, value in (
        ("HOME", tmp_path), ("CIB_file", tmp_path / "cib.xml"), ("XDG_CONFIG_HOME", tmp_path / "config"),
        ("XDG_CACHE_HOME", tmp_path / "cache"), ("PACEKEEPER_CONFIG_DIR", tmp_path / "ha.d"),
        ("PACEKEEPER_STATE_DIR", tmp_path / "state"), ("CIB_shadow_dir", tmp_path / "state/shadow"),
    ):  # fmt: skip
        monkeypatch.setenv(name, str(value))
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    (tmp_path / "cib.xml").chmod(0o600)
    before = os.umask(0)
    yield tmp_path
    os.umask(before)


def open_places(top: Path) -> list[str]:
    """All below `top` that others can change."""
    too_much = stat.S_IWGRP | stat.S_IWOTH
    return [str(path.relative_to(top)) for path in top.rglob("*") if path.lstat().st_mode & too_much]


def test_created_files_are_not_writable_by_other_users(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", open(os.devnull))  # noqa: SIM115 - as long as the test
    for line in (
        "cluster remote enable",
        "options editor nano",
        "template new shop apache",
        "cib new trial",
        "resource secret db set passwd geheim",
        "configure save whole.crm",
    ):
        monkeypatch.chdir(home)
        assert crm.main(line.split()) == 0, line
    assert (home / "ha.d/remote/users").exists()
    assert (home / "config/crm/templates/shop").exists()
    assert (home / "state/secrets/db/passwd").exists()
    assert open_places(home) == []
    assert (home / "state/secrets").stat().st_mode & 0o777 == 0o700


def test_permissive_directory_modes_are_restricted(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for place in ("ha.d/remote", "state/secrets/db"):
        (home / place).mkdir(parents=True)
    (home / "ha.d").chmod(0o755)
    (home / "state").chmod(0o755)
    assert crm.main(["cluster", "remote", "enable"]) == 0
    assert crm.main(["resource", "secret", "db", "set", "passwd", "geheim"]) == 0
    assert open_places(home) == []


def test_tools_write_cib_files_with_owner_only_access(home: Path) -> None:
    cib = str(home / "cib.xml")
    written = ["-I", str(home / "in"), "-O", str(home / "out"), "-G", str(home / "g")]
    assert crm_simulate.main(["-S", "-x", cib, *written]) == 0
    assert cibadmin.main(["-Q", "--output-to", str(home / "query")]) == 0
    crm_verify.main(["-x", cib, "-S", str(home / "verified")])
    names = ("in", "out", "g", "query", "verified")
    assert [(home / name).stat().st_mode & 0o777 for name in names] == [0o600] * 5


def test_world_writable_files_that_name_programs_are_ignored(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    place = home / "config/crm"
    place.mkdir(parents=True, mode=0o755)
    (place / "rc").write_text("resource stop db\n")
    (place / "crm.conf").write_text("[core]\neditor = touch\n")
    (place / "crm.conf").chmod(0o644)
    assert crm.main(["options", "show", "editor"]) == 0
    said = capsys.readouterr()
    assert f"{place}/rc is ignored because {place}/rc is world-writable" in said.err
    assert "check its contents, then run: chmod go-w" in said.err
    assert "core.editor = touch" in said.out
    assert "target-role" not in (home / "cib.xml").read_text()
    (place / "crm.conf").chmod(0o666)
    assert crm.main(["options", "pager", "more"]) == 1
    assert f"{place}/crm.conf is ignored" in capsys.readouterr().err
