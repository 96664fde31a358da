"""Stopping a Filesystem resource releases its device completely and affects no other mount or process."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.agent_room import IN_ITS_OWN, STAND, Room, room

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: mount namespaces"),
    pytest.mark.skipif(not Path("/dev/loop-control").exists(), reason="no loop devices on this machine"),
]


@pytest.fixture
def here(tmp_path: Path) -> Iterator[Room]:
    with room(tmp_path) as made:
        yield made


@pytest.fixture
def disk(here: Room) -> dict[str, str]:
    """A started resource: an image file with ext4."""
    parameters = {"device": here.image(), "directory": str(here.mnt), "fstype": "ext4", "options": "loop"}
    assert here.agent("start", parameters).code == 0
    return parameters


@pytest.mark.parametrize(
    "more",
    [
        "mkdir mnt/www other; mount --bind mnt/www other",
        "mkdir other; mount $(findmnt -no SOURCE mnt) other",
        "mkdir mnt/in; mount -t tmpfs in mnt/in; mkdir mnt/in/deep; mount -t tmpfs deep mnt/in/deep",
        "mkdir mnt/www other; mount --bind mnt/www other; mkdir other/in; mount -t tmpfs in other/in",
        "mount --bind mnt mnt",
    ],
    ids=["a part elsewhere", "a second mount", "mounts below", "mounts below the part", "twice on one directory"],
)
def test_all_mounts_of_the_device_are_unmounted(here: Room, disk: dict[str, str], more: str) -> None:
    here.run(f"cd {here.path}; {more}")
    assert here.agent("stop", disk) == (0, "")
    assert here.mounts() == []
    assert disk["device"] not in here.run("losetup --all")


@pytest.mark.parametrize("name", ["{path}/link", "UUID={uuid}", "-U {uuid}", "{device}"])
@pytest.mark.parametrize(("kind", "size"), [("ext4", "16M"), ("xfs", "320M"), ("btrfs", "128M")])
def test_remaining_mounts_are_found_by_any_device_name(here: Room, name: str, kind: str, size: str) -> None:
    image = here.image(kind=kind, size=size)
    device = here.run(f"losetup -f --show {image}").strip()
    uuid = here.run(f"blkid -p -o value -s UUID {device}").strip()
    here.run(f"ln -s {device} {here.path}/link; mkdir {here.path}/other")
    parameters = {
        "device": name.format(path=here.path, uuid=uuid, device=device),
        "directory": str(here.mnt),
        "fstype": kind,
    }
    assert here.agent("start", parameters).code == 0
    # somebody unmounted the directory, but not the second place
    here.run(f"mount --bind {here.mnt} {here.path}/other; umount {here.mnt}")
    assert "must be unmounted before a node mounts it" in here.agent("monitor", parameters).reason
    assert here.agent("stop", parameters) == (0, "")
    assert here.mounts() == []


def test_mount_in_another_namespace_is_removed_without_killing_its_process(here: Room, disk: dict[str, str]) -> None:
    idle = here.user(STAND, *IN_ITS_OWN)
    assert here.agent("stop", disk) == (0, "")
    assert idle.poll() is None
    assert here.run(f"grep -l {here.mnt} /proc/[0-9]*/mountinfo || true") == ""
    assert disk["device"] not in here.run("losetup --all")


SANDBOX = ("unshare", "--user", "--map-root-user", "--mount", "--propagation", "unchanged")


def test_propagated_mounts_are_removed(here: Room) -> None:
    here.run("mount --make-rshared /")
    parameters = {"device": here.image(), "directory": str(here.mnt), "fstype": "ext4", "options": "loop"}
    assert here.agent("start", parameters).code == 0
    sandbox, service = here.user(STAND, *SANDBOX), here.user(STAND, "unshare", "--mount", "--propagation", "slave")
    assert here.agent("stop", parameters) == (0, "")
    assert [each.poll() for each in (sandbox, service)] == [None, None]
    assert here.run(f"grep -l {here.mnt} /proc/[0-9]*/mountinfo || true") == ""


def test_sandbox_with_a_locked_mount_is_killed(here: Room, disk: dict[str, str]) -> None:
    sandbox = here.user(STAND, *SANDBOX)
    kept = here.agent("stop", {**disk, "force_unmount": "false"}, timeout="1500")
    assert kept.code == 1
    assert "in the mount namespace of process" in kept.reason
    assert here.agent("stop", disk) == (0, "")
    assert sandbox.wait(5) == -15


def test_process_that_uses_the_filesystem_in_another_namespace_is_killed(here: Room, disk: dict[str, str]) -> None:
    seen = here.path / "seen"
    seen.mkdir()
    worker = here.user(f"mount --move {here.mnt} {seen}; cd {seen}; {STAND}", *IN_ITS_OWN)
    assert here.agent("stop", disk) == (0, "")
    assert worker.wait(5) == -15
    assert disk["device"] not in here.run("losetup --all")


def test_container_whose_root_is_on_the_disk_is_killed(here: Room, disk: dict[str, str]) -> None:
    here.run(f"cd {here.mnt}; mkdir usr proc old; ln -s usr/bin usr/lib usr/lib64 .")
    enter = f"cd {here.mnt}; mount --bind /usr usr; mount --bind /proc proc; pivot_root . old; cd /; umount -l /old"
    inside = here.user(f"{enter}; {STAND}", *IN_ITS_OWN)
    assert here.agent("stop", disk) == (0, "")
    assert inside.wait(5) == -15
    assert disk["device"] not in here.run("losetup --all")


def test_host_processes_are_not_killed_for_a_stuck_mount(here: Room, disk: dict[str, str]) -> None:
    # the cluster has mounts of its own, and in the machine's the disk lies below something else
    cluster = here.user(STAND, *IN_ITS_OWN)
    here.run(f"mount -t tmpfs above {here.path}; mkdir {here.mnt}")
    inner = here.run("pgrep -n sleep").strip()
    result = here.agent("stop", disk, timeout="3000", within=("nsenter", "--target", inner, "--mount", "--"))
    here.run(f"umount {here.path}")
    assert result.code == 1
    assert "in the mount namespace of process 1 (sleep) could not be unmounted" in result.reason
    assert cluster.poll() is None


def test_lazily_unmounted_filesystem_is_in_use_until_its_processes_exit(here: Room, disk: dict[str, str]) -> None:
    user = here.user(f"cd {here.mnt}; {STAND}")
    here.run(f"umount -l {here.mnt}")
    kept = here.agent("stop", {**disk, "force_unmount": "false"}, timeout="1000")
    assert kept.code == 1
    assert "is still in use although it is no longer mounted" in kept.reason
    assert kept.reason.endswith("(sleep)")
    assert here.agent("stop", disk) == (0, "")
    assert user.wait(5) == -15


@pytest.mark.parametrize(
    ("more", "reason"),
    [
        ("truncate -s 1M mnt/inner; losetup -f --show mnt/inner", "in use by /dev/loop"),
        (
            "mkdir mnt/up mnt/work low over; "
            "mount -t overlay o -o lowerdir=low,upperdir=$PWD/mnt/up,workdir=$PWD/mnt/work over",
            "in use by the overlay on ",
        ),
    ],
    ids=["a loop device", "an overlay"],
)
def test_loop_devices_and_overlays_that_block_a_stop_are_reported(
    here: Room, disk: dict[str, str], more: str, reason: str
) -> None:
    said = here.run(f"cd {here.path}; {more}").strip()
    result = here.agent("stop", disk, timeout="2000")
    assert result.code == 1
    assert reason in result.reason
    here.run(f"losetup -d {said}" if said else f"umount {here.path}/over")
    assert here.agent("stop", disk) == (0, "")


def test_another_filesystem_on_the_directory_is_left_alone_with_its_users(here: Room) -> None:
    parameters = {"device": here.image(), "directory": str(here.mnt), "fstype": "ext4", "options": "loop"}
    here.run(f"mount -t tmpfs theirs {here.mnt}")
    user = here.user(f"cd {here.mnt}; {STAND}")
    assert here.agent("monitor", parameters).code == 7
    assert here.agent("start", parameters).code == 1
    assert here.agent("stop", parameters) == (0, "")
    assert here.mounts() == [str(here.mnt)]
    assert user.poll() is None


def test_stop_fails_if_another_mount_covers_the_filesystem(here: Room, disk: dict[str, str]) -> None:
    here.run(f"mount -t tmpfs theirs {here.mnt}")
    result = here.agent("stop", disk, timeout="1000")
    assert result.code == 1
    assert f"is still mounted on {here.mnt}, below theirs" in result.reason
    assert here.mounts() == [str(here.mnt)] * 2


def test_process_in_the_covered_mount_point_is_not_killed(here: Room) -> None:
    bystander = here.user(f"cd {here.mnt}; {STAND}")
    parameters = {"device": here.image(), "directory": str(here.mnt), "fstype": "ext4", "options": "loop"}
    assert here.agent("start", parameters).code == 0
    user = here.user(f"cd {here.mnt}; {STAND}")
    assert here.agent("stop", parameters) == (0, "")
    assert user.wait(5) == -15
    assert bystander.poll() is None


def test_other_btrfs_subvolume_stays_mounted(here: Room) -> None:
    image = here.image("pool.img", "btrfs", "128M")
    here.run(f"mount -o loop {image} {here.mnt}; cd {here.mnt}; btrfs subvolume create a; btrfs subvolume create b")
    device = here.run(f"findmnt -no SOURCE {here.mnt}").strip()
    here.run(f"losetup {device}; mkdir {here.path}/a {here.path}/b {here.path}/part")
    one, other = (
        {"device": device, "directory": f"{here.path}/{name}", "fstype": "btrfs", "options": f"subvol={name}"}
        for name in "ab"
    )
    assert [here.agent("start", each).code for each in (one, other)] == [0, 0]
    here.run(f"umount {here.mnt}; mkdir {here.path}/a/in; mount --bind {here.path}/a/in {here.path}/part")
    neighbour = here.user(f"cd {here.path}/b; {STAND}")
    assert here.agent("stop", one) == (0, "")
    assert here.mounts() == [f"{here.path}/b"]
    assert neighbour.poll() is None
    assert [here.agent("monitor", each).code for each in (one, other)] == [7, 0]
    assert here.agent("stop", other) == (0, "")


def test_process_gets_half_of_the_timeout_before_sigkill(here: Room, disk: dict[str, str]) -> None:
    # it needs a second and a half, with the help of a process that stands there too
    slow = here.user(f"trap 'sleep 1.5; echo saved >{here.path}/result; exit 3' TERM; cd {here.mnt}; echo ready; "
                     "while :; do sleep 0.1 || :; done")  # fmt: skip
    deaf = here.user(f"trap '' TERM; cd {here.mnt}; echo ready; while :; do sleep 0.1 || :; done")
    assert here.agent("stop", disk, timeout="10000") == (0, "")
    assert (slow.wait(5), deaf.wait(5)) == (3, -9)
    assert (here.path / "result").read_text(encoding="utf-8") == "saved\n"
