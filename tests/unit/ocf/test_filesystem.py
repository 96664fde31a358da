"""The Filesystem agent's parameter checks and mount table parsing, without real mounts."""

from pathlib import Path

import pytest

from ocf import Filesystem
from ocf.agent import Exit
from ocf.lib.block_devices import tag_of
from ocf.lib.mount_matching import WantedMount, is_surely_other
from ocf.lib.mount_sources import is_other_source, is_other_type
from ocf.lib.mounts import mount_of, mounted_at, mounted_below, parse_mountinfo
from tests.unit.ocf.call import call

MOUNTINFO = """\
22 1 252:0 / / rw,relatime shared:1 - ext4 /dev/vda1 rw
23 22 0:21 / /proc rw - proc proc rw
40 22 7:0 / /srv/a\\040b rw,relatime shared:5 master:2 - ext4 /dev/loop0 rw
41 40 0:50 / /srv/a\\040b/in rw - tmpfs tmpfs rw
42 22 0:51 /sub /srv/bound rw - ext4 /dev/vda1 rw
43 40 0:52 / /srv/a\\040b rw - nfs4 filer:/export/ rw
not a line of the table
"""


def test_mount_table_is_unescaped_and_the_topmost_mount_wins() -> None:
    mounts = parse_mountinfo(MOUNTINFO)
    top = mounted_at(mounts, "/srv/a b")
    assert top is not None
    assert (top.source, top.fstype) == ("filer:/export/", "nfs4")
    bound = mounted_at(mounts, "/srv/bound")
    assert bound is not None
    assert (bound.root, bound.major, bound.minor) == ("/sub", 0, 51)
    assert mounted_at(mounts, "/srv") is None
    assert [mount.passes_on for mount in mounts] == [True, False, True, False, False, False]
    assert [mount.directory for mount in mounted_below(mounts, "/srv/a b")] == ["/srv/a b/in"]


def test_moved_mount_is_topmost_regardless_of_line_order() -> None:
    lines = "50 41 0:9 / /a rw - tmpfs above rw\n41 22 0:8 / /a rw - tmpfs below rw\n"
    top = mounted_at(parse_mountinfo(lines), "/a")
    assert top is not None
    assert top.source == "above"


def test_path_resolves_to_the_innermost_mount_by_whole_components() -> None:
    mounts = parse_mountinfo(MOUNTINFO)
    found = [mount_of(mounts, path) for path in ("/srv/a b/in/x", "/srv/a b", "/srv/a b2", "/srv/bound/x")]
    assert [each.number if each else 0 for each in found] == [41, 43, 22, 42]


@pytest.mark.parametrize(
    ("fstype", "given", "same", "other"),
    [
        ("nfs", "filer:/export", ["filer:/export/", "filer.example.com:/export", "10.0.0.1:/export"],
         ["filer:/other", "backup:/export", "10.0.0.1:/other"]),
        ("nfs4", "10.0.0.1:/a", ["filer:/a"], ["10.0.0.2:/a", "[fd00::1]:/a"]),
        ("nfs", "[fd00::1]:/a", ["[fd00:0::1]:/a"], ["[fd00::2]:/a"]),
        ("ceph", "mon1,mon2:/", ["10.0.0.1:6789,10.0.0.2:6789:/", "mon2:/"], ["10.0.0.1:6789:/backup"]),
        ("ceph", "admin@b7a0.fs=/a", ["admin@b7a0.fs=/a"], ["admin@b7a0.fs=/b"]),
        ("glusterfs", "srv1:/vol", ["srv1:vol", "srv2:/vol"], ["srv1:/other"]),
        ("glusterfs", "srv1:vol", ["srv1:/vol"], ["srv1:/other"]),
        ("cifs", "//srv/data", ["//SRV/Data", "\\\\srv\\data", "//10.0.0.1/data", "//srv/data/below"],
         ["//srv/other", "//backup/data"]),
        ("cifs", "\\\\srv\\data", ["//srv/data"], ["//srv/other"]),
        ("lustre", "mgs@tcp:/home", ["10.0.0.1@tcp:/home"], ["10.0.0.1@tcp:/work"]),
        ("efs", "fs-12:/", ["127.0.0.1:/"], ["127.0.0.1:/part"]),
        ("zfs", "pool/a", ["pool/a"], ["pool/b"]),
        ("tmpfs", "tmpfs", ["none"], []),
        ("ext4", "/dev/sdb1", ["/dev/mapper/data"], []),
    ],
)  # fmt: skip
def test_network_sources_differ_only_if_comparable(fstype: str, given: str, same: list[str], other: list[str]) -> None:
    assert [shown for shown in same if is_other_source(fstype, given, shown)] == []
    assert [shown for shown in other if not is_other_source(fstype, given, shown)] == []


def test_types_differ_only_if_the_kernel_uses_the_same_type_names() -> None:
    kernel = {"ext4", "nfs", "nfs4", "tmpfs", "cifs"}
    same = [("ext4", "ext3"), ("nfs", "nfs4"), ("cifs", "smb3"), ("auto", "xfs"), ("none", "xfs"), ("", "xfs"),
            ("glusterfs", "fuse.glusterfs"), ("ntfs", "fuseblk"), ("efs", "nfs4")]  # fmt: skip
    assert [pair for pair in same if is_other_type(*pair, kernel)] == []
    other = [("ext4", "tmpfs"), ("nfs", "ext4"), ("tmpfs", "ext4"), ("cifs", "nfs")]
    assert [pair for pair in other if not is_other_type(*pair, kernel)] == []


def test_bind_mount_is_distinguished_from_a_foreign_filesystem() -> None:
    mounts = parse_mountinfo(MOUNTINFO)
    wanted = WantedMount("/sub", "none", bind=True)
    bound, alien = mounted_at(mounts, "/srv/bound"), mounted_at(mounts, "/srv/a b")
    assert bound is not None
    assert alien is not None
    # a part of a filesystem may be what was bound before its own place was unmounted
    assert not is_surely_other(bound, wanted, mounts)
    assert is_surely_other(alien, wanted, mounts)


@pytest.mark.parametrize(
    ("device", "tag"),
    [
        ("-U 12-34", ("UUID", "12-34")),
        ("-U12-34", ("UUID", "12-34")),
        ("--uuid=12-34", ("UUID", "12-34")),
        ("--label my data", ("LABEL", "my data")),
        ("-L data", ("LABEL", "data")),
        ('LABEL="data"', ("LABEL", "data")),
        ("PARTUUID=12", ("PARTUUID", "12")),
        ("/dev/disk/by-label/a=b", None),
        ("filer:/export", None),
    ],
)
def test_device_tags_are_accepted_as_in_mount(device: str, tag: tuple[str, str] | None) -> None:
    assert tag_of(device) == tag


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        ({"directory": "srv"}, "parameter directory: 'srv' is not an absolute path"),
        ({"run_fsck": "maybe"}, "parameter run_fsck: 'maybe' is not one of auto, force, no"),
        ({"force_unmount": "gently"}, "parameter force_unmount: 'gently' is not a boolean"),
        ({"fstype": ""}, "parameter fstype is required"),
    ],
)
def test_invalid_parameters_are_reported(parameters: dict[str, str], reason: str) -> None:
    usual = {"device": "/dev/sdz", "directory": "/srv", "fstype": "ext4"}
    said = call(Filesystem.AGENT, "validate-all", {**usual, **parameters})
    assert said.code == Exit.NOT_CONFIGURED
    assert reason in said.errors


def test_a_local_filesystem_must_not_be_cloned_unless_forced() -> None:
    usual = {"device": "/dev/sdz", "directory": "/srv", "fstype": "ext4"}
    clone = {"OCF_RESKEY_CRM_meta_clone_max": "2"}
    said = call(Filesystem.AGENT, "validate-all", usual, **clone)
    assert said.code == Exit.NOT_CONFIGURED
    assert "must not be mounted on several nodes at once" in said.errors
    for allowed in ({"force_clones": "yes"}, {"fstype": "nfs"}, {"options": "bind"}, {"options": "ro"}):
        assert call(Filesystem.AGENT, "validate-all", {**usual, **allowed}, **clone).code == Exit.OK


def test_a_filesystem_that_is_not_mounted_is_not_running_and_its_stop_succeeds(tmp_path: Path) -> None:
    usual = {"device": "/dev/sdz", "directory": str(tmp_path), "fstype": "ext4"}
    assert call(Filesystem.AGENT, "monitor", usual).code == Exit.NOT_RUNNING
    assert call(Filesystem.AGENT, "stop", usual).code == Exit.OK


def test_a_missing_device_sends_the_resource_to_another_node(tmp_path: Path) -> None:
    usual = {"device": str(tmp_path / "none"), "directory": str(tmp_path / "mnt"), "fstype": "ext4"}
    said = call(Filesystem.AGENT, "start", usual)
    assert said.code == Exit.NOT_INSTALLED
    assert "does not exist on this node" in said.errors
    assert not (tmp_path / "mnt").exists()
