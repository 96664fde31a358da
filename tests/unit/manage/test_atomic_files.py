"""Files are written atomically."""

from __future__ import annotations

import fcntl
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from ipc.files import atomic_write
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.common.atomic_files import rewrite, write_atomically


def test_new_file_gets_the_given_mode_and_existing_file_keeps_its_mode(tmp_path: Path) -> None:
    path = tmp_path / "a"
    write_atomically(path, b"1", 0o600)
    assert path.stat().st_mode & 0o777 == 0o600
    path.chmod(0o640)
    write_atomically(path, b"2", 0o600)
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (b"2", 0o640)


def test_symlinks_and_devices_are_written_through(tmp_path: Path) -> None:
    (tmp_path / "target").write_bytes(b"old")
    link = tmp_path / "link"
    link.symlink_to("target")
    write_atomically(link, b"new")
    assert link.is_symlink()
    assert (tmp_path / "target").read_bytes() == b"new"
    write_atomically("/dev/null", b"nothing")


def test_failed_write_keeps_the_old_file_and_leaves_no_temporary_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "a"
    path.write_bytes(b"old")

    def full(descriptor: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(Failure, match=r"cannot write .*/a: No space left on device"):
        write_atomically(path, b"new")
    assert [each.name for each in tmp_path.iterdir()] == ["a"]
    assert path.read_bytes() == b"old"


def test_temporary_file_of_an_interrupted_write_with_the_same_pid_blocks_nothing(tmp_path, monkeypatch):
    path = tmp_path / "a"
    with monkeypatch.context() as crash:
        crash.setattr(os, "replace", lambda *_: None)
        atomic_write.replace_file(path, b"interrupted")
    atomic_write.replace_file(path, b"new")
    assert path.read_bytes() == b"new"


def test_file_held_open_keeps_its_inode(tmp_path: Path) -> None:
    path = tmp_path / "a"
    path.write_bytes(b"a long old content")
    path.chmod(0o640)
    with path.open("rb") as held:
        for content in (b"new", b"one that is longer than what was there"):
            rewrite(path, content)
            held.seek(0)
            assert held.read() == content
    assert path.stat().st_mode & 0o777 == 0o640
    assert [each.name for each in tmp_path.iterdir()] == ["a"]


def test_full_disk_leaves_the_file_unchanged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "a"
    path.write_bytes(b"old")

    def full(descriptor: int, offset: int, length: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "posix_fallocate", full)
    with pytest.raises(Failure, match="No space left on device"):
        rewrite(path, b"something new")
    assert [each.name for each in tmp_path.iterdir()] == ["a"]
    assert path.read_bytes() == b"old"


def test_concurrent_reader_gets_the_complete_new_contents(tmp_path, monkeypatch):
    path = tmp_path / "a"
    path.write_bytes(b"old")
    allocate, reads = os.posix_fallocate, []
    with ThreadPoolExecutor(1) as other:

        def half_done(descriptor, offset, length):
            allocate(descriptor, offset, length)
            reads.append(other.submit(FileBackend(str(path)).content))
            with pytest.raises(TimeoutError):
                reads[0].result(0.1)

        monkeypatch.setattr(os, "posix_fallocate", half_done)
        rewrite(path, b"new and longer")
        assert reads[0].result() == b"new and longer"


@pytest.mark.parametrize(("lock", "wait_s"), [(fcntl.flock, 3600), (fcntl.lockf, 0.01)])
def test_wait_for_a_foreign_lock_is_bounded(tmp_path, monkeypatch, lock, wait_s):
    monkeypatch.setattr(atomic_write, "LOCK_WAIT_S", wait_s)
    path = tmp_path / "a"
    path.write_bytes(b"old")
    with path.open("r+b") as held:
        lock(held, fcntl.LOCK_EX)
        rewrite(path, b"new")
        assert FileBackend(str(path)).content() == b"new"
