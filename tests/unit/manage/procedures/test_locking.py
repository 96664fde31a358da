"""Which commands the cluster-wide lock refuses, and how the lock survives a restart."""

import pytest

from crmd.client import Client
from manage.cib_backend import LiveBackend
from manage.nodes.restarting.node_restart import restart_and_wait
from manage.procedures import rolling_restart_record as record
from manage.procedures.cluster_lock import ClusterLock
from manage.procedures.procedure import exclusive
from tests.unit.manage.procedures.fake_sbd import FENCING, FakeSbd
from tests.unit.manage.test_cluster_lock import Claimant

BUSY = "a rolling restart is in progress"


def assert_only_changes_are_refused(nodes, repeated, changes):
    nodes.succeeds(*repeated)
    backend = LiveBackend()
    backend.apply([record.create(backend.parsed(), record.RollingRecord("k", "n1", "n2", "update", False))])
    assert BUSY not in nodes.succeeds(*repeated).err
    for line in changes:
        assert BUSY in nodes.fails(line), line


def test_commands_of_the_native_stack(native):
    native.nodes.on("firewall-cmd")
    repeated = "remove --if-needed n9", "init --if-needed", "init firewalld", "timing set 9"
    changes = "remove -y --if-needed n2", "remove -F n1", "leave -y", "timing set 10", "rotate-key", "init sbd -S"
    assert_only_changes_are_refused(
        native.nodes,
        [f"cluster {each}" for each in (*repeated, "address 127.0.0.3 127.0.0.4")],
        [f"cluster {each}" for each in (*changes, "address 127.0.0.4 127.0.0.5", "rotate-key --remote")],
    )


def test_commands_of_corosync(corosync):
    priority = "corosync link update 0 options knet_link_priority="
    assert_only_changes_are_refused(
        corosync.nodes,
        ["cluster timing set 7", "cluster rename shop", f"{priority}5"],
        ["cluster timing set 8", "cluster remove -y --qdevice", f"{priority}6"],
    )


def test_commands_of_sbd(make_nodes):
    assert_only_changes_are_refused(
        FakeSbd(make_nodes(*FENCING)).nodes,
        ["sbd configure device=/dev/one", "cluster health sbd --fix"],
        ["sbd device add /dev/two -y", "sbd configure msgwait-timeout=99", "sbd purge -y"],
    )


@pytest.mark.parametrize("names", [("n1",), ("n1", "n2", "n3")])
def test_a_procedure_keeps_the_lock_when_it_restarts_its_own_node(make_nodes, names):
    def restart():
        nodes.stop("n1")
        for name in names[1:]:
            assert Claimant(nodes.cluster, name).lock.holder() == "a test (started on n1)"
        nodes.start("n1")

    nodes = make_nodes(names=names)
    with exclusive(nodes.context(), "a test"):
        restart_and_wait(LiveBackend(), ["n1"], restart)
        assert ClusterLock("", Client.connect).holder() == "a test (started on n1)"
    assert not ClusterLock("", Client.connect).holder()
