"""Tests for `crm cluster copy`, `crm cluster diff` and the file writer."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ipc.tool_error import Failure
from manage.actions.compare_on_nodes import compare_file, permissions_of
from manage.actions.copy_to_nodes import BYTES_MAX, copy_path
from manage.actions.run_on_nodes import put_file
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


@pytest.fixture
def service_file(tmp_path, monkeypatch):
    """A service's file in a directory that the node beta lacks, and its path on beta."""
    if os.geteuid():
        pytest.skip("needs root")
    source = tmp_path / "site/main/hba.conf"
    source.parent.mkdir(parents=True)
    source.write_text("new")
    for path, mode in ((source.parent, 0o750), (source, 0o640)):
        os.chown(path, 1, 54321)
        path.chmod(mode)
    (tmp_path / "beta").mkdir()
    other_machines(tmp_path, tmp_path / "site", monkeypatch)
    return source, tmp_path / "beta/site/main/hba.conf"


@pytest.mark.parametrize("whole_directory", [False, True])
def test_copy_sets_owners_and_follows_links(service_file, tmp_path, whole_directory):
    source, target = service_file
    copied = source.parent if whole_directory else source
    assert not copy_path(["beta"], copied, 60)[0].code
    assert (permissions_of(target), permissions_of(target.parent)) == (
        permissions_of(source),
        permissions_of(source.parent),
    )
    target.rename(tmp_path / "real")
    target.symlink_to(tmp_path / "real")
    os.chown(target, 0, 0)
    (result,) = compare_file(["beta"], source, with_diff=True)
    assert (result.state, result.permissions, result.diff) == ("differs", "root:root 0640", "")
    source.write_text("newer")
    assert not copy_path(["beta"], copied, 60)[0].code
    assert (tmp_path / "real").read_text() == "newer"
    assert compare_file(["beta"], source, with_diff=True)[0].state == "identical"


@pytest.mark.parametrize("whole_directory", [False, True])
def test_a_node_without_the_owner_gets_the_copy_and_a_warning(service_file, tmp_path, whole_directory):
    source, target = service_file
    source.chmod(0o4750)
    (tmp_path / "bin/getent").write_text('#!/bin/sh\n[ "$2" = root ]\n')
    (tmp_path / "bin/getent").chmod(0o755)
    (result,) = copy_path(["beta"], source.parent if whole_directory else source, 60)
    assert (result.code, target.read_text(), target.stat().st_mode & 0o7777) == (0, "new", 0o750)
    assert f"there is no user {source.owner()}," in result.err
    assert {permissions_of(target), permissions_of(target.parent)} == {"root:54321 0750"}


def test_writer_keeps_permissions_and_rejects_unsuitable_targets(service_file):
    file, link = service_file[0], service_file[0].with_name("link")
    before = permissions_of(file)
    link.symlink_to(file.name)
    assert not put_file(["localhost"], str(link), b"\xff\r\n")[0].code
    os.lchown(link, 2, 2)
    assert "was not followed" in put_file(["localhost"], str(link), b"")[0].err
    assert "not a regular file" in put_file(["localhost"], str(file.parent), b"")[0].err
    assert (file.read_bytes(), permissions_of(file), set(file.parent.iterdir())) == (b"\xff\r\n", before, {file, link})
