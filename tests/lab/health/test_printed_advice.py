"""The commands that health prints for standby after a failure, an MTU black hole and Corosync resolve the findings."""

import re
from contextlib import closing, contextmanager

import pytest

from lab.namespaces import corosync
from lab.namespaces.lab import Lab, available
from manage.nodes.joining.initial_config import authkeys
from tests.lab.conftest import TestCluster, cib
from tests.lab.health.test_health_everywhere import HA_CF, WAIT_S, Administrator

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]


@contextmanager
def two_nodes(engine):
    if reason := available() or (engine == "corosync" and corosync.missing()):
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["node1", "node2"], engine=engine) as lab:
        lab.write_cluster_files(f"{HA_CF}node node1 node2\n", authkeys(bytes(range(32))))
        lab.write_cib(cib(lab, fencing=True, first="node1").replace('interval="1s"', 'interval="10s"'))
        lab.boot()
        with closing(TestCluster(lab, list(lab.nodes))) as cluster:
            lab.start()
            cluster.wait_running(on="node1")
        yield Administrator(lab)


@pytest.mark.long(seconds=30, watches=("manage/health/node_checks/", "manage/health/findings/node_health_checks.py"))
def test_advice_for_standby_after_a_failure_and_for_the_mtu():
    with two_nodes("heartbeat") as admin:
        admin.run("crm -w configure primitive job Dummy state=/run/job op monitor interval=2s on-fail=standby")
        for node in admin.lab.nodes:
            if admin.run("rm -fv /run/job", node):
                break
        admin.follow_advice("nodes.standby-on-fail")

        admin.run("ip link set eth0 mtu 1400", "node2")
        ((command, nodes),) = re.findall(r"run '(.+)' on (.+)$", admin.wait_for("machines.link-mtu")["remedy"]["text"])
        for node in nodes.split(", "):
            admin.run(command, node)
        admin.lab.wait_for("the finding disappears", lambda: "machines.link-mtu" not in admin.findings(), WAIT_S)


@pytest.mark.long(seconds=60, watches=("manage/health/node_checks/", "manage/stack/corosync/"))
def test_advice_for_corosync():
    with two_nodes("corosync") as admin:
        admin.run("crm corosync set totem.max_messages 16")
        admin.follow_advice("machines.corosync-differs")
        admin.follow_advice("machines.corosync-pending")

        admin.run("head -c 256 /dev/urandom >/etc/corosync/authkey", "node2")
        admin.follow_advice("machines.corosync-keys-differ")

        admin.run("heartbeat stop", "node2")
        admin.follow_advice("machines.corosync-alone")
        assert admin.lab.fencings == []
