"""Tests for `crm cluster copy`, `crm cluster diff` and the file writer."""

from __future__ import annotations

import os
import struct
import subprocess
from pathlib import Path

import pytest

from ipc.tool_error import Failure
from manage.nodes.file_transfer.compare_on_nodes import compare_file, permissions_of
from manage.nodes.file_transfer.copy_to_nodes import BYTES_MAX, copy_path
from manage.nodes.remote_execution.run_on_nodes import put_file
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.shell import run
from tests.unit.fake_nodes import FakeNodes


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
    (tmp_path / "bin/getent").write_text('#!/bin/sh\n[ "$3" = root ]\n')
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


ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"


def acl(uid: int) -> bytes:
    """Return the kernel's form of an ACL that lets only the owner and one other user read."""
    entries = ((0x01, 6, -1), (0x02, 4, uid), (0x04, 0, -1), (0x10, 4, -1), (0x20, 0, -1))
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *each) for each in entries)


def attributes(path: Path) -> tuple[str, dict[str, bytes]]:
    return permissions_of(path), {name: os.getxattr(path, name) for name in os.listxattr(path)}


@pytest.mark.parametrize("whole_directory", [False, True])
def test_copy_keeps_acls_attributes_and_times(service_file, whole_directory):
    source, target = service_file
    for path, name in ((source, ACCESS), (source.parent, ACCESS), (source.parent, DEFAULT)):
        os.setxattr(path, name, acl(2))
    os.setxattr(source, "user.origin", b"\xff\0\n")
    os.setxattr(source, "security.capability", struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0))
    os.utime(source, ns=(0, 1_700_000_000_123_456_789))
    copied = source.parent if whole_directory else source
    assert copy_path(["beta"], copied, 60)[0].err == ""
    assert (attributes(target), attributes(target.parent)) == (attributes(source), attributes(source.parent))
    assert target.stat().st_mtime_ns == source.stat().st_mtime_ns

    # Neither the old file's ACL nor the default ACL of its directory may survive.
    for name in os.listxattr(source):
        os.removexattr(source, name)
    assert copy_path(["beta"], copied, 60)[0].err == ""
    assert attributes(target) == attributes(source)
    assert [each.name for each in target.parent.iterdir()] == [target.name]


def test_directory_loses_the_acls_that_the_source_lacks(service_file):
    source, target = service_file
    (source.parent / "new").mkdir()
    target.parent.mkdir(parents=True)
    target.parent.chmod(0o2777)
    for name in (ACCESS, DEFAULT):
        os.setxattr(target.parent, name, acl(2))
    assert copy_path(["beta"], source.parent, 60)[0].err == ""
    for name in (".", "new", source.name):
        assert attributes(target.parent / name) == attributes(source.parent / name)
        assert (target.parent / name).stat().st_mode == (source.parent / name).stat().st_mode


def test_a_missing_account_in_an_acl_does_not_give_the_group_access(service_file, tmp_path):
    source, target = service_file
    os.setxattr(source, ACCESS, acl(2))
    (tmp_path / "bin/getent").write_text('#!/bin/sh\n[ "$3" != bin ]\n')
    (tmp_path / "bin/getent").chmod(0o755)
    assert "there is no user bin," in copy_path(["beta"], source, 60)[0].err
    assert os.getxattr(target, ACCESS) == acl(2)[:12] + acl(2)[20:]


@pytest.mark.parametrize("holder", ["file", "directory"])
def test_nothing_is_replaced_on_a_filesystem_without_acls(service_file, holder):
    source, target = service_file
    target.parent.mkdir(parents=True)
    if subprocess.run(["mount", "-t", "ramfs", "none", target.parent], check=False).returncode:
        pytest.skip("needs to mount a filesystem")
    try:
        assert copy_path(["beta"], source.parent, 60)[0].err == ""
        before = attributes(target), attributes(target.parent)
        source.write_text("secret")
        os.setxattr(source if holder == "file" else source.parent, ACCESS, acl(2))
        (result,) = copy_path(["beta"], source.parent, 60)
        assert (result.code, "cannot store the files or their attributes" in result.err) == (1, True)
        assert (attributes(target), attributes(target.parent)) == before
        assert [each.read_text() for each in target.parent.iterdir()] == ["new"]
    finally:
        subprocess.run(["umount", target.parent], check=True)


def test_files_are_replaced_atomically_and_only_through_trusted_links(service_file, tmp_path):
    source, target = service_file
    odd = source.with_name(os.fsdecode(b"-a '$(b)' *\n\xff"))
    odd.write_bytes(os.urandom(5 << 20))
    target.parent.mkdir(parents=True)
    target.write_text("old")
    with target.open() as reader:
        assert copy_path(["beta"], source.parent, 60)[0].err == ""
        assert (reader.read(), target.read_text()) == ("old", "new")
    assert target.with_name(odd.name).read_bytes() == odd.read_bytes()
    target.unlink()
    (tmp_path / "of-root").write_text("kept")
    target.symlink_to(tmp_path / "of-root")
    os.lchown(target, 2, 2)
    assert "was not followed" in copy_path(["beta"], source.parent, 60)[0].err
    assert (tmp_path / "of-root").read_text() == "kept"


def test_the_data_of_a_running_service_is_not_overwritten(tmp_path, monkeypatch):
    (data := tmp_path / "srv/orders").mkdir(parents=True)
    lines = ("primitive app Dummy", f"group site app meta replicated-data={data}", "location home site 100: n2")
    nodes = FakeNodes(monkeypatch, tmp_path, *lines)
    for path in (data, data.parent):
        ran = nodes.crm(f"cluster copy {path}")
        assert (ran.failed, f"site runs on n2, and has its data in {data}" in ran.err) == (True, True)
