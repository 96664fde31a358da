"""The Filesystem agent detects a failed disk, and a failed disk or file server does not block a stop."""

import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.agent_room import Room, room

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: mount namespaces"),
]
needs_loops = pytest.mark.skipif(not Path("/dev/loop-control").exists(), reason="no loop devices on this machine")
needs_fuse = pytest.mark.skipif(not Path("/dev/fuse").exists(), reason="no FUSE on this machine")
SERVER = Path(__file__).parent.with_name("fuse_server.py")


@pytest.fixture
def here(tmp_path: Path) -> Iterator[Room]:
    with room(tmp_path) as made:
        yield made


@needs_loops
def test_unreadable_disk_fails_the_read_monitor(here: Room) -> None:
    image = here.image()
    device = here.run(f"losetup --direct-io=on -f --show {image}").strip()
    parameters = {"device": device, "directory": str(here.mnt), "fstype": "ext4"}
    assert here.agent("start", parameters).code == 0
    assert here.agent("monitor", parameters, OCF_CHECK_LEVEL="10").code == 0
    # what the page cache holds is still there
    here.run(f"truncate -s 0 {image}")
    assert here.agent("monitor", parameters).code == 0
    result = here.agent("monitor", parameters, OCF_CHECK_LEVEL="10")
    assert result == (1, f"cannot read {device}: Input/output error")
    assert here.agent("stop", parameters).code == 0


@needs_loops
def test_unwritable_disk_fails_the_write_monitor(here: Room) -> None:
    # the image promises more than its own disk holds
    (here.path / "small").mkdir()
    here.run(f"mount -t tmpfs -o size=8m small {here.path}/small")
    image = here.image("small/disk.img", size="64M")
    parameters = {"device": image, "directory": str(here.mnt), "fstype": "ext4", "options": "loop"}
    assert here.agent("start", parameters).code == 0
    here.run(f"cat /dev/zero >{here.path}/small/rest || true")
    result = here.agent("monitor", parameters, OCF_CHECK_LEVEL="20")
    assert result.code == 1
    assert f"{here.mnt}/.Filesystem_status/fs_" in result.reason
    assert here.agent("stop", parameters).code == 0


@needs_fuse
@pytest.mark.parametrize("state", ["alive", "dead"])
def test_unmount_is_forced_only_if_the_server_is_dead(here: Room, state: str) -> None:
    here.user(f"exec {sys.executable} {SERVER} {here.mnt} {state}")
    (here.path / "bin").mkdir()
    umount = here.path / "bin" / "umount"
    umount.write_text(f'#!/bin/sh\necho "$@" >>{here.path}/calls\nexec /bin/umount "$@"\n', encoding="utf-8")
    umount.chmod(0o755)
    parameters = {"device": "server:/export", "directory": str(here.mnt), "fstype": "fuse.lab"}
    assert here.agent("monitor", parameters).code == 0
    path = f"{here.path}/bin:{os.environ['PATH']}"
    assert here.agent("stop", parameters, PATH=path) == (0, "")
    assert here.mounts() == []
    force = "" if state == "alive" else "-f "
    assert set((here.path / "calls").read_text(encoding="utf-8").splitlines()) == {f"-c {force}{here.mnt}"}


@needs_fuse
def test_stop_kills_a_process_that_hangs_on_a_dead_server(here: Room) -> None:
    here.user(f"exec {sys.executable} {SERVER} {here.mnt} dead")
    hanging = here.user(f"echo ready; exec ls {here.mnt}/x")
    parameters = {"device": "server:/export", "directory": str(here.mnt), "fstype": "fuse.lab"}
    assert here.agent("stop", parameters) == (0, "")
    assert hanging.wait(5) != 0


@needs_fuse
def test_unrelated_dead_mount_does_not_block_a_stop(here: Room) -> None:
    (here.path / "theirs").mkdir()
    here.user(f"exec {sys.executable} {SERVER} {here.path}/theirs dead")
    parameters = {"device": "t", "directory": str(here.mnt), "fstype": "tmpfs"}
    assert here.agent("start", parameters).code == 0
    user = here.user(f"cd {here.mnt}; echo ready; exec sleep 1000")
    assert here.agent("stop", parameters) == (0, "")
    assert user.wait(5) == -15
    assert here.mounts() == [f"{here.path}/theirs"]
    here.run(f"umount -f {here.path}/theirs")
