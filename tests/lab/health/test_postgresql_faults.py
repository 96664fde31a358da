"""Health identifies a standby's replication faults from the primary's node, and blocked commits from the standby's."""

import json
import logging
import time
from contextlib import closing

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.postgresql.cluster import Database, missing
from tests.drivers.postgresql.machines import Firewall
from tests.drivers.soak.cluster import binaries
from tests.lab.pgsql_agent import DATA, set_up_pgsql
from tests.lab.plain_site import plain_pair
from tests.lab.services.test_replicated_databases import OTHER, promoted

WATCHED = (
    "manage/resources/replication",
    "manage/health/node_checks/database_replication.py",
    "manage/health/node_checks/postgresql_advice.py",
)
pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(bool(missing()), reason=missing() or "-"),
    pytest.mark.long(seconds=150, watches=WATCHED),
]
DISCONNECT = "select pg_terminate_backend(pid) from pg_stat_replication;"
RECYCLE_WAL = "select pg_create_restore_point('x'); select pg_switch_wal(); checkpoint;" * 4


class Pair:
    """A primary and its standby."""

    def __init__(self, lab: Lab, primary: str) -> None:
        self.lab, self.primary, self.standby = lab, primary, OTHER[primary]
        self.firewall = Firewall(lab)

    def sql(self, statements: str, on: str = "") -> None:
        command = ["runuser", "-u", "postgres", "--", "psql", "-v", "ON_ERROR_STOP=1"]
        self.lab[on or self.primary].run(command, stdin=f"set synchronous_commit = local; {statements}")

    def crm(self, line: str, on: str = "") -> str:
        return self.lab[on or self.primary].run(["crm", *line.split()], check=False).stdout

    def reports(self, fault: str, text: str, on: str = "") -> dict:
        """Wait for a finding with this fault or code and this text. Return each server's values, by node."""
        health = {}

        def is_reported() -> bool:
            time.sleep(2)
            health.update(json.loads(self.crm("cluster health --json", on)))
            found = [each for each in health["findings"] if each["code"].startswith("replication.")]
            logging.getLogger(__name__).warning("%s: %s", fault, [each["text"] for each in found])
            return any(each["facts"].get("fault", each["code"]) == fault and text in each["text"] for each in found)

        self.lab.wait_for(f"health reports {fault}: {text}", is_reported)
        return {each["node"]: each["wal"] for each in health["replication"]}

    def is_healthy(self) -> None:
        servers = self.reports("replication.ok", f"{self.standby} is synchronous")
        assert [each["role"] for each in servers.values()] == ["primary", "standby"]

    def pause_replay(self) -> None:
        self.sql("select pg_wal_replay_pause()", self.standby)
        self.sql("create table not_replayed as select generate_series(1, 1000)")
        wal = self.reports("replay-paused", f"db on {self.standby}")[self.standby]
        assert wal["replay_lag_bytes"] > wal["receive_lag_bytes"] + 10_000
        assert "  in sync" not in self.crm(f"cluster drill {self.primary}")
        self.sql("select pg_wal_replay_resume()", self.standby)
        self.is_healthy()

    def block_port(self) -> None:
        self.firewall.block_replication(self.standby, [self.primary])
        commit = "setsid -f runuser -u postgres -- psql -c 'create table blocked ()' >/dev/null 2>&1"
        self.lab[self.primary].run(["sh", "-c", commit])
        assert self.reports("commits-blocked", "waiting", self.standby)[self.primary]["blocked_commits"]
        self.reports("unreachable", f"to {self.standby}")
        self.firewall.clear()


def test_five_faults_with_the_pgsql_agent() -> None:
    with plain_pair() as site:
        set_up_pgsql(site)
        pair = Pair(site.lab, promoted(site, "dbs"))
        pair.is_healthy()
        pair.pause_replay()

        pair.sql("alter system set wal_sender_timeout = 0; select pg_reload_conf()")  # Keeps the commit blocked.
        pair.block_port()
        pair.is_healthy()

        def restart_with(connections: int, node: str) -> None:
            pair.sql(f"alter system set max_connections = {connections}", node)
            restart = f"{binaries()}/pg_ctl -D {DATA} -l /var/log/postgresql/ha.log restart"
            site.do(f"crm --wait resource maintenance dbs on; runuser -u postgres -- {restart}", node)
            site.do("crm --wait resource maintenance dbs off")

        restart_with(200, pair.primary)
        pair.reports("low-setting", "max_connections is 100 here, but 200 on the primary")
        assert "  in sync" not in pair.crm(f"cluster drill {pair.primary}")
        restart_with(200, pair.standby)
        pair.is_healthy()

        pair.sql(f"alter role postgres password 'rotated'; {DISCONNECT}")
        pair.reports("authentication", "password authentication failed")

        pair.sql(f"alter system set wal_keep_size = 0; select pg_reload_conf(); select pg_sleep(1); {RECYCLE_WAL}")
        pair.sql("alter role postgres password 'a-long-secret'")
        pair.reports("wal-removed", "has already been removed")


def test_the_faults_with_pacekeepers_agent() -> None:
    with plain_pair() as site, closing(Database(site.lab)) as database:
        database.create(mode="strict")
        pair = Pair(site.lab, database.wait_until_redundant())
        pair.is_healthy()
        assert "  in sync" in pair.crm(f"cluster drill {pair.primary}")
        pair.pause_replay()
        pair.block_port()
        pair.is_healthy()
        pair.sql(f"alter role pacekeeper password 'rotated'; {DISCONNECT}")
        pair.is_healthy()
