"""Replicated PostgreSQL from the wizard keeps every acknowledged row, and regains its redundancy without a command."""

import json
import signal
import time
from contextlib import closing, contextmanager

import pytest

from lab.namespaces.lab import boottime
from tests.drivers.postgresql import debian
from tests.drivers.postgresql.cluster import IN_SYNC_SCORE, RESOURCE, Database, cluster, missing
from tests.drivers.postgresql.machines import Firewall, restore_snapshot, send_signal, take_snapshot
from tests.drivers.testbed.systemd_node import SystemdNode
from tests.lab.debian_13 import Debian13Node
from tests.lab.debian_site import machines
from tests.lab.plain_site import join_line

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800), pytest.mark.skipif(bool(missing()), reason=missing())]

WATCHED = ("ocf/postgres", "manage/wizards/data/postgresql", "tests/drivers/postgresql/")
PACKAGES = ["postgresql-common"]
PREPARATION = "systemctl disable postgresql; systemctl stop postgresql 'postgresql@*'"


@contextmanager
def replicated_database(lab, **parameters):
    with closing(Database(lab)) as database:
        database.create(**parameters)
        assert database.wait_until_redundant() == "node1"
        try:
            yield database
        finally:
            assert database.violations() == []


def create_cluster(site, engine):
    """Install the package, and create a two-node cluster with fencing and the default timeouts."""
    site.install()
    site.everywhere(PREPARATION)
    invitation = join_line(site.do(f"pacekeeper crm cluster init -y --fast-failover -i eth0 --engine {engine}"))
    site.do(f"pacekeeper {invitation} -y", "node2")
    site.wait_online()
    site.configure("primitive power stonith:fence_lab socket=/lab/power pcmk_host_list=node1,node2")


def fenced(lab):
    return [name for _, _, name in lab.fencings]


def replication_states(lab):
    health = lab["node1"].run(["pacekeeper", "crm", "cluster", "health", "--json"], check=False)
    return {each["node"]: each["sync"] for each in json.loads(health.stdout)["replication"]}


def data_directory_inode(database, name):
    """Return a value that a rewind keeps and that a new clone changes."""
    ((path,),) = database.clients.query(name, "show data_directory")
    return database.lab[name].file(path).stat().st_ino


def wait_for_blocked_commit(database, name):
    blocked = "select from pg_stat_activity where wait_event = 'SyncRep' and now() - query_start > '0.5 s'"
    database.lab.wait_for("a commit waits for a standby", lambda: database.clients.query(name, blocked))


@pytest.mark.long(seconds=200, watches=WATCHED)
@pytest.mark.parametrize(
    ("kind", "engine"), [(SystemdNode, "corosync"), (Debian13Node, "heartbeat")], ids=["host-corosync", "debian-13"]
)
def test_setup_switchover_failover_and_rejoin(kind, engine):
    with machines(2, packages=PACKAGES + ["corosync"] * (engine == "corosync"), kind=kind) as site:
        create_cluster(site, engine)
        with replicated_database(site.lab) as database:
            ((version,),) = database.clients.query("node1", "show server_version")
            assert kind is not Debian13Node or version.startswith("17.")
            inodes = [data_directory_inode(database, name) for name in site.names]

            database.switch_over("node1", "node2")
            assert database.wait_until_redundant() == "node2"

            firewall = Firewall(site.lab)
            firewall.block_replication("node2", ["node1"])
            wait_for_blocked_commit(database, "node2")  # node2 now has WAL that only a rewind can remove.
            site.power_cut("node2")
            firewall.clear()
            assert database.wait_until_redundant() == "node1"

            database.switch_over("node1", "node2")
            assert database.wait_until_redundant() == "node2"
            assert [data_directory_inode(database, name) for name in site.names] == inodes
            assert fenced(site.lab) == ["node2"]
            assert replication_states(site.lab) == {"node1": "in-sync", "node2": "primary"}


@pytest.mark.long(seconds=240, watches=(*WATCHED, "manage/nodes/rolling_restart/"))
def test_a_new_node_clones_itself_and_a_rolling_restart_needs_no_manual_step():
    with machines(2, packages=PACKAGES) as site:
        create_cluster(site, "heartbeat")
        with replicated_database(site.lab) as database:

            def start_times():
                return [database.clients.query(name, "select pg_postmaster_start_time()") for name in site.names]

            before = start_times()
            new = site.add()
            site.install([new])
            site.do(PREPARATION, new)
            database.clients.add_writer(site[new].address)
            site.do(f"crm resource param power set pcmk_host_list {','.join(site.names)}")
            site.do(f"pacekeeper {join_line(site.do('crm cluster add'))} -y", new)
            assert database.wait_until_redundant() == "node1"
            assert start_times()[:2] == before

            before = start_times()
            site.do("crm cluster rolling-restart -y")
            assert database.wait_until_redundant() != "node1"
            assert all(later != earlier for earlier, later in zip(before, start_times(), strict=True))
            assert site.everywhere("find /var/lib/postgresql -maxdepth 2 -name '*.old-*'") == [""] * 3
            assert fenced(site.lab) == []


@pytest.mark.long(seconds=70, watches=WATCHED)
def test_a_primary_that_is_restored_from_a_snapshot_while_the_site_is_off_is_not_promoted():
    with cluster(2) as lab, replicated_database(lab) as database:
        take_snapshot(lab["node1"])
        database.wait_until_redundant()
        lab.power_cut("node2")
        restore_snapshot(lab, "node1")
        for node in lab.nodes.values():
            node.ensure_on()
        assert database.wait_until_redundant() == "node2"


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_strict_mode_acknowledges_no_commit_without_a_standby():
    with cluster(2) as lab, replicated_database(lab, mode="strict") as database:
        firewall = Firewall(lab)

        def assert_blocked_until_the_network_returns(primary):
            since = boottime()
            blocked = "select from pg_stat_activity where wait_event = 'SyncRep' and now() - query_start > '20 s'"

            def has_waited():
                time.sleep(0.5)
                assert database.clients.commits[-1].at < since
                return database.clients.primary() == primary and database.clients.query(primary, blocked)

            lab.wait_for("a commit has waited far longer than replication_timeout", has_waited)
            firewall.clear()
            assert database.wait_until_redundant() == primary

        firewall.block_replication("node2", ["node1"])
        lab.wait_for("the standby is disconnected", lambda: not database.clients.standbys("node1"))
        assert_blocked_until_the_network_returns("node1")

        lab.power_cut("node1")
        firewall.isolate("node1", ["node2"])
        lab.wait_for("node1 is fenced", lambda: fenced(lab))
        assert_blocked_until_the_network_returns("node2")


def start_client(lab, name, statement):
    """Run a statement in the background on a node's server."""
    command = ["runuser", "-u", "postgres", "--", "psql", "-c", statement]
    lab[name].run(["sh", "-c", 'setsid -f "$@" >/dev/null 2>&1', "sh", *command])


@pytest.mark.long(seconds=110, watches=WATCHED)
def test_a_server_that_crashed_with_many_open_subtransactions_returns():
    """Such a server accepts no connections as a standby until it receives more WAL."""
    overflow = """do $$ begin
        for i in 1..100 loop begin insert into rows values (-i); exception when others then null; end; end loop;
        perform pg_sleep(600); end $$"""
    with cluster(2) as lab, replicated_database(lab) as database:
        firewall = Firewall(lab)

        def diverge_and_cut_power(primary, victims):
            start_client(lab, primary, overflow)
            sleeping = "select from pg_stat_activity where wait_event = 'PgSleep'"
            lab.wait_for("the subtransactions are open", lambda: database.clients.query(primary, sleeping))
            database.clients.query(primary, "checkpoint")
            firewall.block_replication("node1", ["node2"])
            wait_for_blocked_commit(database, primary)
            for name in victims:
                lab.power_cut(name)
            firewall.clear()

        diverge_and_cut_power("node1", ["node1"])
        diverge_and_cut_power(database.wait_until_redundant(), lab.nodes)
        for node in lab.nodes.values():
            node.ensure_on()
        database.wait_until_redundant()


@pytest.mark.long(seconds=80, watches=WATCHED)
def test_blocked_commits_that_use_all_connections_do_not_prevent_a_rewind():
    with cluster(2) as lab, replicated_database(lab, mode="strict", settings="max_connections=20") as database:
        firewall = Firewall(lab)
        firewall.block_replication("node1", ["node2"])
        wait_for_blocked_commit(database, "node1")
        lab.power_cut("node1")
        lab.wait_for("node2 is promoted", lambda: time.sleep(0.5) or database.clients.primary() == "node2")
        wait_for_blocked_commit(database, "node2")
        for number in range(25):
            start_client(lab, "node2", f"insert into rows values (-{number})")
        firewall.clear()
        assert database.wait_until_redundant() == "node2"


@pytest.mark.long(seconds=120, watches=(*WATCHED, "pengine/status/retryable_failures.py"))
def test_a_primary_that_keeps_crashing_fails_over_and_returns_as_a_standby():
    with cluster(2) as lab, replicated_database(lab) as database:
        for _ in range(6):  # On a slow machine, the fail count can expire between two crashes.
            send_signal(lab["node1"], "postgres", signal.SIGKILL)
            primary = database.wait_until_redundant()

        assert (primary, fenced(lab)) == ("node2", [])


@pytest.mark.long(seconds=110, watches=WATCHED)
def test_a_standby_that_missed_two_failovers_in_one_wal_file_replicates_again():
    """With archiving, the second promotion renames the file from which the primary would send the first timeline."""
    with cluster(3) as lab, closing(Database(lab)) as database:
        debian.adopt(database)
        assert database.wait_until_redundant() == "node1"
        inode = data_directory_inode(database, "node3")
        lab["node1"].run(["crm", "--wait", "node", "standby", "node3"])
        for lost, successor in (("node1", "node2"), ("node2", "node1")):
            wait_until_promotable(database, successor)
            lab.power_cut(lost)
            lab.wait_for(f"{successor} is the primary", lambda name=successor: database.clients.primary() == name, 120)

        lab["node1"].run(["crm", "node", "online", "node3"])
        assert database.wait_until_redundant(120) == "node1"
        assert data_directory_inode(database, "node3") != inode
        assert database.violations() == []


def wait_until_promotable(database, name):
    query = ["crm_attribute", "-N", name, "-l", "reboot", "-n", f"master-{RESOURCE}", "-Gq"]

    def has_score():
        return database.lab["node3"].run(query, check=False).stdout.strip() == str(IN_SYNC_SCORE)

    database.lab.wait_for(f"{name} can be promoted", has_score, 120)
