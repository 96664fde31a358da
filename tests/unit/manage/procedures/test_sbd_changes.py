"""An SBD fence device is enabled only while every node watches its disks."""

import pytest

from tests.unit.fake_nodes import Killed
from tests.unit.manage.procedures.fake_sbd import FENCING, FakeSbd

ADD = "sbd device add /dev/two -y"
BOTH = ("/dev/one", "/dev/two")


@pytest.fixture
def sbd(make_nodes):
    return FakeSbd(make_nodes(*FENCING))


def test_added_disk_is_watched_and_used_for_fencing(sbd):
    ran = sbd.nodes.crm(ADD)
    assert not ran.failed, ran.err
    assert (sbd.watched, sbd.fencing_disks) == ({"n1": BOTH, "n2": BOTH}, [",".join(BOTH)])


def test_sbd_keeps_running_if_a_node_leaves_after_the_checks(sbd):
    sbd.nodes.on("^lsblk", lambda _: sbd.nodes.stop("n2"), once=True)
    assert "sbd was not stopped, because not all nodes are online" in sbd.nodes.crm(ADD).err
    assert all(sbd.watched.values())


def test_fence_device_stays_disabled_if_sbd_does_not_start(sbd):
    sbd.nodes.on("^systemd-run", (1, "failed"), node="n2")
    assert "SBD fencing is disabled" in sbd.nodes.crm(ADD).err
    assert not sbd.fencing_disks


@pytest.mark.parametrize(
    ("step", "line", "disks"),
    [
        ("^write-file", ADD, BOTH),
        ("systemctl kill", "cluster health sbd --fix", BOTH[:1]),
        ("^systemd-run", "cluster health sbd --fix", BOTH),
    ],
)
def test_killed_change_is_finished_or_undone(sbd, step, line, disks):
    sbd.nodes.kill_at(step)
    with pytest.raises(Killed):
        sbd.nodes.crm(ADD)
    assert "an SBD change has not finished" in sbd.nodes.crm("cluster health sbd").err
    ran = sbd.nodes.crm(line)
    assert not ran.failed, ran.err
    assert (sbd.watched, sbd.fencing_disks) == ({"n1": disks, "n2": disks}, [",".join(disks)])


def test_device_that_the_administrator_stopped_stays_stopped(sbd):
    for node in sbd.nodes.names:
        sbd.nodes.on("systemctl kill", (1, "failed"), node=node, once=True)
    assert sbd.nodes.crm(ADD).failed
    assert not sbd.nodes.crm("resource stop kill", ADD, force=True).failed
    assert (sbd.watched["n2"], sbd.fencing_disks) == (BOTH, [])


def test_other_commands_do_not_enable_a_paused_device(sbd, tmp_path):
    (file := tmp_path / "cluster.crm").write_text(sbd.nodes.crm("configure show").out + "property batch-limit=5\n")
    sbd.nodes.on("^systemd-run", (1, "failed"))
    assert sbd.nodes.crm(ADD).failed
    sbd.nodes.crm("resource clear kill", "resource restart kill", f"configure apply {file}", force=True)
    assert "batch-limit" in sbd.nodes.crm("configure show").out
    assert not sbd.fencing_disks


@pytest.mark.parametrize("parent", ["group fencing kill", "clone fencing kill meta target-role=Started"])
def test_device_in_a_container_is_paused_and_resumed(make_nodes, parent):
    sbd = FakeSbd(make_nodes(*FENCING, parent))
    ran = sbd.nodes.crm(ADD)
    assert sbd.fencing_disks == [",".join(BOTH)], ran.err


def test_purge_deletes_the_device_before_sbd_stops(sbd):
    assert not sbd.nodes.crm("sbd purge -y").failed
    assert not any(sbd.watched.values())


def test_setup_replaces_sbd_only_when_forced(sbd):
    assert "already set up" in sbd.nodes.crm("cluster init sbd -y -s /dev/two").err
    ran = sbd.nodes.crm("cluster init sbd -F -s /dev/two")
    assert not ran.failed, ran.err
    assert sbd.fencing_disks == ["/dev/two"]
