"""`crm cluster init gfs2` formats only a blank, unused disk, and only with consent."""

import pytest

from manage.stack.corosync import node_list
from tests.unit.manage.procedures.fake_sbd import FENCING, FakeSbd

CREATE = "cluster init gfs2 -g /dev/two"


@pytest.fixture
def nodes(make_nodes, tmp_path):
    made = FakeSbd(make_nodes(*FENCING, engine="corosync")).nodes
    (tmp_path / "corosync.conf").write_text(node_list.new_conf("shop", "n1", ["10.0.0.1"]))
    made.on("mountpoint|command -v|^modprobe|is-active|^mkfs|^blkid|^mkdir")
    return made


def test_filesystem_is_created_once_and_mounted_everywhere(nodes, monkeypatch):
    # The simulator would take the instances of an unknown clone for a double start.
    monkeypatch.setattr(nodes.cluster.invariants.resources, "activated", lambda *_: None)
    assert "was not formatted" in nodes.crm(CREATE).err
    ran = nodes.crm(f"{CREATE} -y")
    assert not ran.failed, ran.err
    assert (nodes.ran("^mkfs"), nodes.cluster.where("gfs2-clusterfs")) == (["n1"], ["n1", "n2"])
    assert sorted(nodes.ran("systemctl stop.*dlm.service")) == ["n1", "n2"]


@pytest.mark.parametrize(
    ("command", "output", "reason"),
    [("^wipefs --no-act", "xfs", "not empty (xfs)"), ("^od", "1f", "not empty"), ("MOUNTPOINT", "disk b /a", "at /a")],
)
def test_disk_with_data_is_never_formatted(nodes, command, output, reason):
    nodes.on(command, output, node="n2")
    assert reason in nodes.crm(f"{CREATE} -F").err
    assert not nodes.ran("^mkfs|^wipefs --all")
