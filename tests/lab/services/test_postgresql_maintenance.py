"""Commits continue if the standby is lost during any kind of maintenance."""

from contextlib import closing

import pytest

from tests.drivers.postgresql.cluster import Database, cluster, missing

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long(seconds=150, watches=("ocf/postgres", "pengine/transition/recurring_operations.py")),
    pytest.mark.skipif(bool(missing()), reason=missing() or "-"),
    pytest.mark.timeout(1800),
]
WAYS = {
    "maintenance on": "maintenance off",
    "node maintenance node1": "node ready node1",
    "node maintenance node2": "node ready node2",
    "resource maintenance dbs on": "resource maintenance dbs off",
    "resource unmanage dbs": "resource manage dbs",
}


@pytest.fixture
def database():
    with cluster(2) as lab, closing(Database(lab)) as database:
        database.create()
        assert database.wait_until_redundant() == "node1"
        yield database
        assert not database.violations()


def crm(database, line):
    return database.lab["node1"].run(["crm", *line.split()]).stdout


def test_the_standby_s_server_stops(database):
    stop = "pid=$(crm_resource -r db -g pgdata)/postmaster.pid; kill -INT $(head -1 $pid)"
    stop += "; while [ -e $pid ]; do sleep 0.1; done"
    for begin, end in WAYS.items():
        crm(database, f"--wait {begin}")
        database.lab["node2"].run(["sh", "-ec", stop])
        database.clients.wait_for_writes(30)
        crm(database, f"--force {end}")
        assert database.wait_until_redundant() == "node1", begin
    assert not database.lab.fencings


def test_the_standby_loses_power_after_a_restart_of_the_primary_s_cluster_services(database):
    lab = database.lab
    crm(database, "--wait maintenance on")
    lab["node1"].stop()
    lab["node1"].start()
    monitor = ["cibadmin", "--query", "--xpath", "//lrm_rsc_op[@id='db_monitor_1001'][@rc-code='8']"]
    lab.wait_for("the primary's monitor runs", lambda: lab["node1"].run(monitor, check=False).returncode == 0)
    crm(database, "--wait maintenance on")
    lab.power_cut("node2")
    database.clients.wait_for_writes(30)
    assert not lab.fencings
    crm(database, "--force maintenance off")
    assert database.wait_until_redundant() == "node1"
    assert lab["node1"].run(monitor, check=False).returncode
