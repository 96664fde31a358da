"""The postgresql agent's handling of settings, unusable data directories and forced promotions."""

from contextlib import closing, suppress

import pytest

from tests.drivers.postgresql.clients import HBA_RULE, UNAVAILABLE
from tests.drivers.postgresql.cluster import Database, cluster, missing
from tests.drivers.testbed.remote_nodes import add_machine

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long(seconds=80, watches=("ocf/postgres", "manage/resources/replication/forced_promotion.py")),
    pytest.mark.skipif(bool(missing()), reason=missing() or "-"),
    pytest.mark.timeout(1800),
]
PGDATA = "$(crm_resource -r db -g pgdata)"


@pytest.fixture
def database():
    with cluster(2) as lab, closing(Database(lab)) as database:
        database.create()
        assert database.wait_until_redundant() == "node1"
        yield database
        assert not lab.fencings


def shell(database, node, command):
    return database.lab[node].run(["sh", "-ec", command]).stdout


def wait_for_note(database, node, text):
    query = f"sleep 0.5; attrd_updater -Qq -n db-note -N {node} || true"
    database.lab.wait_for(f"{node} reports {text!r}", lambda: text in shell(database, node, query))


def wait_for_value(database, node, statement, value):
    def has_value():
        with suppress(*UNAVAILABLE):
            return database.clients.query(node, statement) == [[value]]
        return False

    database.lab.wait_for(f"{statement} returns {value} on {node}", has_value)


def set_parameter(database, name, value):
    database.lab["node1"].run(["crm", "resource", "param", "db", "set", name, value])


def assert_recovers_without_failures(database):
    database.wait_until_redundant()
    assert not database.violations()
    assert "Failed" not in shell(database, "node1", "crm_mon -1")


def test_settings_reach_all_nodes_in_a_safe_order(database):
    for value in ("150", "60"):
        set_parameter(database, "settings", f"max_connections={value}; work_mem={value}MB")
        wait_for_value(database, "node2", "show work_mem", f"{value}MB")
        wait_for_value(database, "node2", "show max_connections", "150")
        wait_for_note(database, "node1", "restart pending for max_connections")
        shell(database, "node1", "crm resource restart dbs")
        for node in database.lab.nodes:
            wait_for_value(database, node, "show max_connections", value)
        assert_recovers_without_failures(database)

    set_parameter(database, "settings", "work_mem=plenty")
    set_parameter(database, "hba", f"{HBA_RULE}; host all all all guess")
    wait_for_note(database, "node2", 'invalid value for parameter "work_mem"')
    wait_for_note(database, "node2", 'invalid authentication method "guess"')
    database.lab["node1"].run(["crm", "resource", "secret", "db", "set", "replication_password", "it's:a\\secret"])
    database.clients.query("node1", "alter system set max_wal_senders = 20")
    shell(database, "node1", "crm resource restart dbs")
    wait_for_value(database, "node2", "show max_wal_senders", "20")
    assert_recovers_without_failures(database)
    assert database.clients.query("node1", "show work_mem") == [["60MB"]]


def test_clone_spares_other_data_checks_space_and_blocks_nothing(database):
    shell(database, "node2", f"""
        crm -w node standby node2; cp -a /var/lib/postgresql/*/main /run/other
        mount -t tmpfs -o size=70m,uid=postgres small $(dirname {PGDATA}); mv /run/other {PGDATA}""")  # fmt: skip
    checksum = f"tar -c {PGDATA} | cksum"
    before = shell(database, "node2", f"{checksum}; crm node online node2 >&2")
    wait_for_note(database, "node2", "holds another database")
    assert shell(database, "node2", checksum) == before

    shell(database, "node2", f"rm -r {PGDATA}")
    wait_for_note(database, "node2", "but only 70 MB are free")

    shell(database, "node2", """
        for program in /usr/lib/postgresql/*/bin/pg_basebackup; do
            cp $program $program.real; echo 'exec $0.real $(cat /run/rate) "$@"' >$program
        done
        echo --max-rate=32k >/run/rate; mount -o remount,size=500m small""")  # fmt: skip
    wait_for_note(database, "node2", "% of ")
    shell(database, "node2", ": >/run/rate; crm -w resource restart db-vip; crm -w node standby node2")
    assert "pg_basebackup" not in shell(database, "node2", "ps -e")
    shell(database, "node2", "crm node online node2")
    assert_recovers_without_failures(database)


def test_a_killed_clone_with_a_tablespace_is_repeated(database):
    space = "/srv/a=b c"
    for node in database.lab.nodes:
        shell(database, node, f"install -d -o postgres -m 700 '{space}'")
    database.clients.query("node1", f"create tablespace space location '{space}'")
    database.clients.query("node1", "create table big tablespace space as select generate_series(1, 50000)")
    shell(database, "node2", f"""
        crm -w node standby node2; rm -r {PGDATA}
        for program in /usr/lib/postgresql/*/bin/pg_basebackup; do
            cp $program $program.real; echo 'echo $$ >/tmp/pid; exec $0.real $(cat /run/rate) "$@"' >$program
        done
        echo --max-rate=32k >/run/rate; crm node online node2""")  # fmt: skip
    wait_for_note(database, "node2", f"{space} is not empty")
    shell(database, "node2", f"""
        rm -r '{space}'/*; until find '{space}' -type f | grep -q .; do sleep 0.2; done
        : >/run/rate; kill -9 $(cat /tmp/pid)""")  # fmt: skip
    assert_recovers_without_failures(database)
    statement = "select count(*), (select max(pg_tablespace_location(oid)) from pg_tablespace) from big"
    assert database.clients.query("node2", statement) == [["50000", space]]


def test_standby_beyond_the_slot_limit_is_cloned(database):
    set_parameter(database, "settings", "wal_keep_size=0")
    set_parameter(database, "max_slot_wal_mb", "48")
    wait_for_value(database, "node1", "show max_slot_wal_keep_size", "48MB")
    shell(database, "node1", "crm -w node standby node2")
    for statement in ("select pg_switch_wal()", "checkpoint") * 6:
        database.clients.query("node1", statement)
    assert database.clients.query("node1", "select wal_status from pg_replication_slots") == [["lost"]]
    shell(database, "node1", "crm node online node2")
    assert_recovers_without_failures(database)
    assert len(shell(database, "node2", f"ls {PGDATA}.old-*/PG_VERSION").split()) == 1


def test_outdated_standby_is_promoted_only_by_force(database):
    command = "resource force-promote dbs node2 2>&1"
    assert "has a primary on node1" in shell(database, "node1", f"! crm -F {command}")
    shell(database, "node1", "crm -w node standby node2")
    database.clients.wait_for_writes()
    shell(database, "node1", "crm -F node standby node1; crm_resource --wait; crm node online node2")
    wait_for_note(database, "node2", "the current data is on node1")
    assert "will be lost" in shell(database, "node1", f"! crm {command}")
    assert not database.clients.primary()

    shell(database, "node1", f"crm -F -w {command}")
    assert database.clients.query("node2", "select pg_is_in_recovery()") == [["f"]]
    shell(database, "node1", "crm node online node1")
    assert database.wait_until_redundant() == "node2"
    assert database.lost_rows
    assert len(shell(database, "node1", f"ls {PGDATA}.old-*/PG_VERSION").split()) == 1


def test_primary_whose_data_was_deleted_or_replaced_is_not_promoted_again(database):
    shell(database, "node1", f"mv {PGDATA} {PGDATA}.gone")
    wait_for_value(database, "node2", "select pg_is_in_recovery()", "f")
    assert database.wait_until_redundant() == "node2"

    shell(database, "node2", f"cd /; runuser -u postgres -- pg_basebackup -c fast -D {PGDATA}.backup")
    database.clients.wait_for_writes()
    shell(database, "node2", f"""
        crm -w resource maintenance dbs on
        kill -INT $(head -1 {PGDATA}/postmaster.pid); while [ -e {PGDATA}/postmaster.pid ]; do sleep 0.1; done
        rm -r {PGDATA}; mv {PGDATA}.backup {PGDATA}; crm resource maintenance dbs off""")  # fmt: skip
    assert database.wait_until_redundant() == "node1"
    assert not database.violations()


def test_remote_node_gets_no_instance_and_rejects_one(database):
    machine = add_machine(database.lab, "db7")
    machine.node.boot()
    machine.start()
    database.lab["node1"].run(["crm", "-w", "-F", "configure", "load", "update", "-"], stdin=machine.lines())
    status = shell(database, "node1", "crm_mon -1")
    assert "RemoteOnline: [ db7 ]" in status
    assert "Unpromoted: [ node2 ]" in status
    assert "Failed" not in status

    status = shell(database, "node1", "crm -w configure delete dbs-on-members || true; crm_mon -1")
    assert "remote and guest nodes cannot run this agent" in status
    assert "Promoted: [ node1 ]" in status
