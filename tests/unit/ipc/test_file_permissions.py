"""Files and directories get the requested mode, regardless of the umask."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipc.files.permissions import confine, make_directory, open_to_others, private


@pytest.fixture(params=[0o000, 0o022, 0o077])
def _umask(request: pytest.FixtureRequest) -> Iterator[None]:
    before = os.umask(request.param)
    yield
    os.umask(before)


def mode(path: Path) -> int:
    return path.stat().st_mode & 0o777


@pytest.mark.usefixtures("_umask")
def test_directory_and_parents_get_the_requested_mode(tmp_path: Path) -> None:
    make_directory(tmp_path / "a/b/c", 0o755)
    assert [mode(tmp_path / each) for each in ("a", "a/b", "a/b/c")] == [0o755] * 3
    make_directory(tmp_path / "a/b", 0o700)
    assert mode(tmp_path / "a/b") == 0o755
    with open(tmp_path / "file", "w", opener=private):
        assert mode(tmp_path / "file") == 0o600


def test_path_that_is_not_a_directory_is_reported(tmp_path: Path) -> None:
    (tmp_path / "a").touch()
    with pytest.raises(FileExistsError):
        make_directory(tmp_path / "a", 0o700)
    with pytest.raises(FileExistsError):
        make_directory(tmp_path / "a/b", 0o700)
    with pytest.raises(FileNotFoundError):
        make_directory("/proc/nowhere/a", 0o700)


def test_only_excess_permissions_are_removed_and_symlinks_are_skipped(tmp_path: Path) -> None:
    path, link = tmp_path / "a", tmp_path / "link"
    path.touch()
    link.symlink_to(path)
    path.chmod(0o644)
    assert not confine(link, 0o600)
    assert confine(path, 0o600)
    assert mode(path) == 0o600
    path.chmod(0o400)
    assert not confine(path, 0o600)
    assert mode(path) == 0o400


def test_a_file_that_others_can_change_or_replace_is_found(tmp_path: Path) -> None:
    place = tmp_path / "crm"
    place.mkdir(mode=0o755)
    (place / "rc").touch(mode=0o644)
    assert open_to_others(place / "rc") == ""
    place.chmod(0o777)
    assert open_to_others(place / "rc") == str(place)
    place.chmod(0o1777)
    assert open_to_others(place / "rc") == ""
    (place / "rc").chmod(0o666)
    assert open_to_others(place / "rc") == str(place / "rc")
