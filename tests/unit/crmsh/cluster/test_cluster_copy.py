"""Tests for `crm cluster copy` with directories and unsuitable files."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from manage.actions.copy_to_nodes import BYTES_MAX, copy_path
from manage.common.tool_error import Failure
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.shell import run


def test_empty_path_does_not_copy_the_current_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "cib.xml").touch()
    assert "the path is empty" in run(tmp_path / "cib.xml", "cluster copy '' localhost").err


def test_directory_is_merged_into_the_target(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    source, target = tmp_path / "site", tmp_path / "beta/site"
    (source / "empty").mkdir(parents=True)
    (source / "a key").write_bytes(b"\xff\r\n")
    (source / "a key").chmod(0o640)
    (source / "link").symlink_to("a key")
    target.mkdir(parents=True)
    (target / "own").touch()
    other_machines(tmp_path, source, monkeypatch, refusing="gamma")
    assert [ran.code for ran in copy_path(["beta", "gamma"], source, 60)] == [0, 255]
    assert sorted(path.name for path in target.iterdir()) == ["a key", "empty", "link", "own"]
    assert (target / "link").is_symlink()
    assert ((target / "link").read_bytes(), (target / "link").stat().st_mode & 0o777) == (b"\xff\r\n", 0o640)


@pytest.mark.parametrize(("name", "why"), [("big", "larger than"), (".", "larger than"), ("pipe", "a regular file")])
def test_unsuitable_source_is_rejected(tmp_path: Path, name: str, why: str) -> None:
    os.mkfifo(tmp_path / "pipe")
    with (tmp_path / "big").open("wb") as file:
        file.truncate(BYTES_MAX + 1)
    with pytest.raises(Failure, match=why):
        copy_path([], tmp_path / name, 60)
