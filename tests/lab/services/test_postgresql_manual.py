"""Runs the manual's PostgreSQL examples. The conversion from PAF is in test_paf.py."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.drivers.soak.cluster import binaries, lacking
from tests.lab.pgsql_agent import DATA, set_up_pgsql
from tests.lab.plain_site import PlainSite, plain_pair
from tests.lab.services.test_replicated_databases import OTHER, Rows, promoted
from tests.manual import block
from tests.postgresql import NEEDS_NEWER, NEWER

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(bool(lacking()), reason=lacking() or "-"),
    pytest.mark.long(
        seconds=120, watches=("docs/user/postgresql.md", "ocf/postgres", "manage/wizards/data/postgresql-")
    ),
]
VERSION = {"15": "15" if lacking() else binaries().parent.name}
SHOP = "create user shop password 'secret'; create table orders as select 42 as id; grant select on orders to shop;"


def sql(site: PlainSite, node: str, statements: str) -> str:
    return site.do("cd /; runuser -u postgres -- psql -Atq -v ON_ERROR_STOP=1", node, stdin=statements).strip()


def wait_in_sync(site: PlainSite, primary: str) -> None:
    site.says(f"crm_attribute -l reboot -n master-db -G -N {OTHER[primary]}", "value=100\n")
    site.says("crm cluster health --all", f"OK           db is replicated from {primary} to", "is synchronous")


def wait_served(site: PlainSite) -> None:
    client = "PGCONNECT_TIMEOUT=5 psql -At postgresql://shop:secret@172.16.20.110/postgres"
    site.says(f"{client} -c 'select id, pg_is_in_recovery() from orders'", "42|f")


def test_a_new_database_is_set_up_and_operated() -> None:
    with plain_pair() as site:
        site.do(block("postgresql.md", "Create a database, its standbys"))
        wait_in_sync(site, "node1")
        sql(site, "node1", SHOP)
        wait_served(site)

        sql(
            site, "node1", "alter role shop set synchronous_commit = off; alter system set maintenance_work_mem = '9MB'"
        )
        site.do(block("postgresql.md", "Change settings and access rules"))
        site.says("crm cluster health", "lowered for role shop", "maintenance_work_mem (9MB on node1, the default on")
        site.do("crm resource param db merge settings 'lock_timeout=1h'")
        site.says("crm cluster health --all", "restart pending", "OK           db is replicated")
        assert "max_connections (" not in site.ask("crm cluster health"), "a pending restart is no difference"
        site.do(block("postgresql.md", "of the primary, switch over:"))
        wait_in_sync(site, "node2")
        for node in site.names:
            assert sql(site, node, "show max_connections; show work_mem;").split() == ["200", "8MB"]
        wait_served(site)

        site.do("crm --wait node standby node1")
        sql(site, "node2", "insert into orders values (43)")
        site.do("crm --force node standby node2")
        site.settle()
        site.do("crm node online node1")
        site.says("crm cluster health", "the agent of db on node1", "not promoted")
        site.typed(block("postgresql.md", "This can lose commits").text, answers=["y"])
        wait_served(site)
        assert sql(site, "node1", "select id from orders") == "42"


@contextmanager
def adopted_database() -> Iterator[PlainSite]:
    with plain_pair() as site:
        site.do(f"pg_ctlcluster {VERSION['15']} main start")
        sql(site, "node1", SHOP)
        site.do(f"pg_ctlcluster {VERSION['15']} main stop")
        site.do('echo host all shop samenet scram-sha-256 >>"$(pg_conftool --short show hba_file)"')
        site.do(block("postgresql.md", "their empty databases away").replacing(VERSION), "node2")
        site.do(block("postgresql.md", "Run the wizard on the database's node").replacing(VERSION))
        wait_in_sync(site, "node1")
        yield site


def test_an_existing_database_is_replicated_upgraded_and_taken_out_again() -> None:
    with adopted_database() as site:
        site.assert_ready_to_fail_over()
        site.configure(block("postgresql.md", "This address runs on a standby"))
        site.says("crm_resource --locate -r db-read", "node2")

        site.everywhere(f"cd {binaries()}; cp postgres new; mv new postgres")
        site.says("crm cluster health", "programs were upgraded")
        site.do(block("postgresql.md", "Restart each standby"))
        wait_in_sync(site, "node2")
        wait_served(site)
        site.says("crm_resource --locate -r db-read", "node1")
        assert "restart pending" not in site.ask("crm cluster health")
        site.do("crm --wait resource restart dbs")
        wait_in_sync(site, "node2")

        site.do("crm --wait --force configure delete db-read")
        site.do(block("postgresql.md", "delete the resources and the record"), "node2")
        site.do(block("postgresql.md", "Remove the replication settings").replacing(VERSION), "node2")
        assert sql(site, "node2", "insert into orders values (43); select count(*) from pg_replication_slots") == "0"
        assert "db" not in site.do("crm configure show type:primitive type:property").split()


def test_backup_and_point_in_time_recovery() -> None:
    with adopted_database() as site:
        repository = site.lab.directory / "backup"
        site.everywhere(f"install -d -o postgres {repository} /srv/backup; mount --bind {repository} /srv/backup")
        site.everywhere("install -d -o postgres /srv/space")
        sql(site, "node1", "create tablespace space location '/srv/space'; alter table orders set tablespace space")
        site.everywhere(block("postgresql.md", "and configure it").replacing(VERSION))
        site.do(block("postgresql.md", "Enable archiving"))
        sql(site, "node1", "create table filler (); select pg_switch_wal()")
        site.says("crm cluster health", "cannot archive its WAL")
        assert "not archived yet" in site.ask("crm --dry-run resource move dbs node2")
        site.do(block("postgresql.md", "create the repository and take a backup"))
        for name in ("node2", "node1"):
            wait_in_sync(site, OTHER[name])
            site.do(f"crm --wait resource move dbs {name}")
        wait_in_sync(site, "node1")
        target = sql(site, "node1", "insert into orders values (43); select now()")
        sql(site, "node1", "drop table orders")

        examples = VERSION | {"2027-01-04 10:00:00+00": target}
        site.do(block("postgresql.md", "start the recovery without network access").replacing(examples))
        site.says("cd /; runuser -u postgres -- psql -Atc 'select pg_is_in_recovery(), 1'", "f|1")
        site.do(block("postgresql.md", "return the server to the cluster").replacing(VERSION))
        site.says("crm cluster health", "node1 was changed outside the cluster", "force-promote db node2")
        site.typed(block("postgresql.md", "choose the restored data").text, answers=["y"])
        site.says("crm cluster health | grep ^CRITICAL", "cloning is not possible: the old data also uses /srv/space")
        site.do(block("postgresql.md", "move its data away").replacing(VERSION), "node2")
        wait_in_sync(site, "node1")
        assert sql(site, "node2", "select count(*) from orders") == "2"
        site.do("cd /; runuser -u postgres -- pgbackrest --stanza=db backup")
        assert "agent" not in site.ask("crm cluster health | grep ^WARNING")


@pytest.mark.skipif(bool(NEEDS_NEWER), reason=NEEDS_NEWER)
def test_a_major_upgrade_and_failover_slots() -> None:
    with adopted_database() as site:
        # The distribution's postgresql-common may be too old to know that version 18 enables checksums by default.
        site.everywhere(f"""
            ln -s {NEWER} /usr/lib/postgresql/18; ln -s {NEWER}/share /usr/share/postgresql/18
            echo "initdb_options = '--no-data-checksums'" >>/etc/postgresql-common/createcluster.conf""")  # fmt: skip
        site.do(block("postgresql.md", "stop the database and upgrade it").replacing(VERSION))
        site.do(block("postgresql.md", "Then start the new version"))
        site.says("crm cluster health", "node1 has another database", "force-promote db node1")
        site.typed(block("postgresql.md", "this is another database").text, answers=["y"])
        wait_in_sync(site, "node1")
        wait_served(site)
        assert sql(site, "node2", "show server_version").startswith("18.")

        site.do(block("postgresql.md", "Enable such slots"))
        wait_in_sync(site, "node1")
        for name, failover in (("kept", "true"), ("lost", "false")):
            sql(
                site,
                "node1",
                f"select pg_create_logical_replication_slot('{name}', 'pgoutput', failover => {failover})",
            )
        consume = "select pg_log_standby_snapshot(); select pg_replication_slot_advance('kept', pg_current_wal_lsn())"
        site.wait(
            "the standby has the failover slot",
            lambda: sql(site, "node1", consume) and "replication slots: lost." in site.ask("crm cluster health"),
        )
        assert "will lack these replication slots of node1: lost" in site.ask("crm --wait resource move dbs node2")
        assert sql(site, "node2", "select slot_name from pg_replication_slots where failover") == "kept"


def test_the_wizard_refuses_before_it_changes_anything() -> None:
    wizard = block("postgresql.md", "Run the wizard on the database's node").replacing(VERSION).text
    with plain_pair() as site:
        site.do(f"pg_ctlcluster {VERSION['15']} main start")
        site.do("install -d -o postgres /srv/space")
        sql(site, "node1", "create tablespace space location '/srv/space'")
        sql(site, "node1", "create unlogged table u as select 1; alter system set max_wal_senders = 0")
        site.do(f"pg_ctlcluster {VERSION['15']} main stop")
        site.do(f"pg_dropcluster {VERSION['15']} main; pg_createcluster --start {VERSION['15']} other -p 5432", "node2")
        site.do("nft 'add table ip f; add chain ip f in { type filter hook input priority 0; }'")
        site.do("nft add rule ip f in tcp dport 5432 drop")
        checksum = "tar -c /var/lib/postgresql /etc/postgresql 2>/dev/null | cksum; crm configure show"
        before = site.do(checksum)
        said = site.ask(wizard)
        for text in ("unlogged tables", "max_wal_senders is 0", "node2: port 5432 is in use", "cannot reach node1"):
            assert text in said
        assert "node2: the tablespace /srv/space must be" in said
        assert site.do(checksum) == before


def test_a_pgsql_resource_is_converted_without_copying_data() -> None:
    with plain_pair() as site:
        set_up_pgsql(site)
        primary, rows = promoted(site, "dbs"), Rows(site)
        wait_in_sync(site, primary)
        inodes = site.everywhere(f"stat -c %i {DATA}/base")
        with rows.written():
            rows.go_on_and_are_all_there()
            site.do(block("postgresql.md", "delete the old resources"))
            site.everywhere(block("postgresql.md", "remove its settings"))
            site.do(block("postgresql.md", "Run the wizard for the last primary").replacing({"node1": primary}))
            wait_in_sync(site, primary)
            rows.go_on_and_are_all_there()
            site.do(block("postgresql.md", "of the primary, switch over:").replacing({"node2": OTHER[primary]}))
            wait_in_sync(site, OTHER[primary])
            rows.go_on_and_are_all_there()
        assert site.everywhere(f"stat -c %i {DATA}/base") == inodes
