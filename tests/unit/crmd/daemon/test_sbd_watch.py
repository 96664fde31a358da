"""The controller finds out whether the local sbd would read a fence device's message."""

import pytest

from crmd.daemon.sbd_watch import SbdWatch, watched_disks
from stonith.device import Device


def is_watched(watch, disks, watched, now_s=0):
    (result,) = watch.evaluate([Device("sbd", "fence_sbd", {"devices": disks})], watched, 60_000, now_s)
    return result.is_watched


@pytest.fixture
def watch():
    return SbdWatch(None, None)


@pytest.mark.parametrize(
    ("disks", "watched", "expected"),
    [
        ("/dev/a", ["/dev/a"], True),
        ("/dev/a", ["/dev/b"], False),
        ("/dev/a", [], False),
        ("/dev/a,/dev/b", ["/dev/b"], True),
        ("/dev/a,/dev/b,/dev/c", ["/dev/b"], False),
        ("/dev/a,/dev/b,/dev/c", ["/dev/b", "/dev/c"], True),
        ("", ["/dev/a"], True),
        ("", [], False),
    ],
)
def test_every_majority_of_the_disks_must_include_a_watched_one(watch, disks, watched, expected):
    assert is_watched(watch, disks, watched) is expected


def test_a_node_that_its_watchdog_is_about_to_reset_keeps_its_device(watch):
    assert is_watched(watch, "/dev/a", ["/dev/a"])
    assert is_watched(watch, "/dev/a", [], 60)
    assert not is_watched(watch, "/dev/a", [], 61)


def test_disks_are_read_from_the_process_titles(tmp_path, watch):
    assert watched_disks(tmp_path) is None
    (tmp_path / "link").symlink_to("/dev/a")
    titles = {1: ("init", "init"), 2: ("sbd", f"sbd: watcher: {tmp_path}/link - slot: 0 - uuid: 1\0\0")}
    titles |= {3: ("sbd", "sbd: inquisitor"), 4: ("grep", "sbd: watcher: /dev/b - slot: 1")}
    for pid, (name, title) in titles.items():
        (tmp_path / str(pid)).mkdir()
        (tmp_path / f"{pid}/comm").write_text(f"{name}\n")
        (tmp_path / f"{pid}/cmdline").write_text(title)
    assert watched_disks(tmp_path) == {"/dev/a"}
    assert is_watched(watch, f"{tmp_path}/link", {"/dev/a"})
