"""A one-node cluster restarts to add a quorum device, while its resources stay in maintenance mode."""

import pytest

from cib.configuration import cluster_options
from heartbeat.config.corosync_conf import config_digest
from heartbeat.file_changes import CorosyncSnapshot, NodeSnapshot, ReloadResult
from manage.stack.corosync import local_corosync, node_list, quorum_device, service_control
from manage.stack.corosync.qnetd_server import QnetdServer
from tests.unit.fake_nodes import Killed

ADD = "cluster init qdevice --qnetd-hostname 192.0.2.9 --qdevice-tls off"


@pytest.fixture
def nodes(make_nodes, monkeypatch, tmp_path):
    def snapshot(_node, request):
        digest = config_digest(local_corosync.read_root())
        ring = CorosyncSnapshot(conf=digest, ring=("n1",), votes=2, needed=1, device="votes")
        return ReloadResult(request.number, ok=True, now=NodeSnapshot("1", 0, (), (), ring=ring))

    def stop(_call):
        assert is_in_maintenance(made)
        if made.status():
            made.stop("n1")

    made = make_nodes("primitive job ocf:pacekeeper:Dummy", engine="corosync", names=("n1",))
    (tmp_path / "corosync.conf").write_text(node_list.new_conf("shop", "n1", ["10.0.0.1"]))
    made.cluster.take_files = snapshot
    made.on("command -v| check$|^crm cluster start")
    made.on("^systemctl stop", stop)
    made.on("^systemctl start", lambda _: made.start("n1"))
    monkeypatch.setattr(quorum_device, "why_unreachable", lambda _: "")
    monkeypatch.setattr(QnetdServer, "why_no_login", lambda *_, **__: "no ssh")
    for name in ("stop", "sync_qdevice"):
        monkeypatch.setattr(service_control, name, lambda: None)
    return made


def is_in_maintenance(nodes):
    return not nodes.status() or cluster_options(nodes.cluster.controller("n1").document).maintenance_mode


def has_device():
    return bool(local_corosync.read_root().below("quorum.device"))


@pytest.mark.parametrize("maintenance", [False, True])
def test_maintenance_mode_is_as_before(nodes, maintenance):
    assert "resources are running" in nodes.crm(ADD).err
    ran = nodes.crm(f"configure property maintenance-mode={maintenance}", f"{ADD} -F")
    assert not ran.failed, ran.err
    assert (has_device(), is_in_maintenance(nodes)) == (True, maintenance)


def test_failed_start_restores_the_file_and_ends_maintenance(nodes):
    nodes.on("^systemctl start", (1, "failed"), once=True)
    assert nodes.crm(f"{ADD} -F").failed
    assert (has_device(), is_in_maintenance(nodes)) == (False, False)


@pytest.mark.parametrize("step", ["stop", "start"])
def test_repeating_a_killed_run_ends_its_maintenance(nodes, step):
    nodes.kill_at(f"^systemctl {step}")
    with pytest.raises(Killed):
        nodes.crm(f"{ADD} -F")
    if step == "start":
        nodes.start("n1")
    ran = nodes.crm(ADD)
    assert not ran.failed, ran.err
    assert (has_device(), is_in_maintenance(nodes)) == (True, False)
