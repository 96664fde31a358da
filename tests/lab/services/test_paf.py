"""Test PostgreSQL replication, failover and failback with Debian's PAF, set up as its manual describes."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.soak.cluster import binaries, lacking
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.failover_readiness import assert_ready_to_fail_over
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1500)]

AGENT = Path("/usr/lib/ocf/resource.d/heartbeat/pgsqlms")
NAMES = ["node1", "node2", "node3"]
ADDRESS = "172.16.20.100"
DATA = "/var/lib/postgresql/ha/data"
POSTGRES = """\
listen_addresses = '*'
unix_socket_directories = '/run/postgresql'
wal_keep_size = 32MB
wal_retrieve_retry_interval = 500ms
wal_receiver_timeout = 10s
shared_buffers = 16MB
fsync = off  # nodes of the lab lose processes, not what the kernel holds
"""
CONFIGURATION = f"""\
primitive power stonith:fence_lab params socket={{lab}}/power pcmk_host_list="{" ".join(NAMES)}"
primitive pg ocf:heartbeat:pgsqlms params bindir={binaries()} pgdata={DATA} \\
    op start timeout=180s op stop timeout=180s op promote timeout=180s op demote timeout=180s op notify timeout=180s \\
    op monitor interval=10s timeout=120s role=Promoted op monitor interval=31s timeout=120s role=Unpromoted
clone pgs pg meta promotable=true notify=true
primitive ip IPaddr2 params ip={ADDRESS} cidr_netmask=16 nic=eth0
colocation ip-with-pg inf: ip pgs:Promoted
order ip-after-pg Mandatory: pgs:promote ip:start symmetrical=false
order ip-until-demoted Mandatory: pgs:demote ip:stop symmetrical=false
rsc_defaults resource-stickiness=10
"""


class PafCluster:
    """Three nodes with a database each."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def as_postgres(self, node: str, script: str) -> None:
        self.lab[node].run(["install", "-d", "-o", "postgres", "/run/postgresql", str(Path(DATA).parent)])
        self.lab[node].run(["runuser", "-u", "postgres", "--", "sh", "-ec", f"cd /; PATH={binaries()}:$PATH\n{script}"])

    def make_primary(self, node: str) -> None:
        allowed = "host all all 172.16.0.0/16 trust\\nhost replication all 172.16.0.0/16 trust\\n"
        self.as_postgres(
            node,
            f"""initdb -D {DATA} -A trust --locale=C --wal-segsize=4 -N
            printf %s "{POSTGRES}" >>{DATA}/postgresql.conf; printf '{allowed}' >>{DATA}/pg_hba.conf
            {_follows(node)}; pg_ctl -D {DATA} -l /dev/null -w start""",
        )

    def make_standby(self, node: str, source: str) -> None:
        copy = f"rm -rf {DATA}; pg_basebackup -c fast -N -h {source} -D {DATA}"
        self.as_postgres(node, f"{copy}; {_follows(node)}; touch {DATA}/standby.signal")

    def sql(self, node: str, statement: str) -> list[str]:
        """The rows; none where the database does not answer."""
        command = ["runuser", "-u", "postgres", "--", f"{binaries()}/psql", "-h", "/run/postgresql", "-qAtc", statement]
        return self.lab[node].run(command, check=False).stdout.split()

    def wait_replicating(self, *nodes: str) -> str:
        """Until one of the nodes leads the others, with a score for each; which one."""

        def leader() -> str:
            streaming = "select application_name from pg_stat_replication where state = 'streaming'"
            streaming += " and not pg_is_in_recovery()"  # a demoted one lists who followed it while it had the address
            return next((node for node in nodes if {node, *self.sql(node, streaming)} == set(nodes)), "")

        def is_scored(node: str) -> bool:
            score = self.lab[nodes[0]].run(["crm_attribute", "-N", node, "-n", "master-pg", "-Gq"], check=False).stdout
            return int(score or 0) > 0

        self.lab.wait_for(f"{nodes} replicate", lambda: bool(leader()) and all(map(is_scored, nodes)))
        self.lab[nodes[0]].run(["crm_resource", "--wait"])
        return leader()

    def write(self, leader: str, row: str, *nodes: str) -> None:
        self.sql(leader, f"create table if not exists rows (name text); insert into rows values ('{row}')")
        self.lab.wait_for(f"{nodes} have {row}", lambda: all(row in self.rows(node) for node in nodes))

    def wait_health(self, text: str) -> None:
        def is_reported() -> bool:
            time.sleep(2)
            return text in self.lab["node3"].run(["crm", "cluster", "health", "--all"], check=False).stdout

        self.lab.wait_for(f"health reports '{text}'", is_reported)

    def rows(self, node: str) -> list[str]:
        return self.sql(node, "select name from rows")


def _follows(node: str) -> str:
    return f"""echo "primary_conninfo = 'host={ADDRESS} application_name={node}'" >{DATA}/postgresql.auto.conf"""


@pytest.fixture
def site() -> Iterator[PafCluster]:
    if (reason := lacking()) or not AGENT.exists():
        pytest.skip(reason or "needs Debian's resource-agents-paf")
    with Lab.create(NAMES) as lab:
        lab.write_cluster_files(ha_cf(NAMES, initdead=60).replace("deadtime 1\n", "deadtime 10\n"), KEYS)
        lab.boot()
        site = PafCluster(lab)
        site.make_primary("node1")
        for node in NAMES[1:]:
            site.make_standby(node, "node1")
        site.as_postgres("node1", f"pg_ctl -D {DATA} -w stop")
        lab.start()
        load, text = ["crm", "configure", "load", "update", "-"], CONFIGURATION.format(lab=lab.directory)
        lab["node1"].run(["crm", "cluster", "wait_for_startup", "600"])
        lab["node1"].run(load, stdin=text)
        yield site


@pytest.mark.long(
    seconds=70, watches=("crmd/dc/private_attribute_updates.py", "crmsh/tools/crm_resource_parameters.py")
)
def test_postgresql_replicates_fails_over_and_fails_back(site: PafCluster) -> None:
    lab = site.lab
    assert site.wait_replicating(*NAMES) == "node1"
    site.write("node1", "first", *NAMES)
    assert_ready_to_fail_over(lab["node1"])
    site.wait_health("pg is replicated from node1 to node2, node3: node2 is asynchronous, timeline ")
    site.sql("node2", "select pg_wal_replay_pause()")
    site.wait_health("WAL replay is paused")
    site.sql("node2", "select pg_wal_replay_resume()")

    lab.power_cut("node1")
    leader = site.wait_replicating("node2", "node3")
    assert [name for *_, name in lab.fencings] == ["node1"]
    site.write(leader, "second", "node2", "node3")
    log = "".join(lab[node].file("/var/log/ha-log").read_text() for node in NAMES[1:])
    assert "attribute lsn_location" not in log

    # A primary that has crashed is copied anew; then it can be the primary again.
    site.make_standby("node1", ADDRESS)
    lab["node1"].start()
    assert site.wait_replicating(*NAMES) == leader
    lab[leader].run(["crm_resource", "--move", "--promoted", "-r", "pgs", "-N", "node1"])
    lab.wait_for("node1 is promoted", lambda: site.sql("node1", "select pg_is_in_recovery()") == ["f"])
    assert site.wait_replicating(*NAMES) == "node1"
    site.write("node1", "third", *NAMES)
    assert site.rows("node1") == ["first", "second", "third"]
    assert "fail-count" not in lab["node1"].run(["cibadmin", "-Q"]).stdout


@pytest.mark.long(seconds=60, watches=("docs/user/postgresql.md", "ocf/postgres"))
def test_the_manual_converts_paf_without_copying_data(site: PafCluster) -> None:
    def inodes() -> list[int]:
        return [site.lab[node].file(f"{DATA}/base").stat().st_ino for node in NAMES]

    assert site.wait_replicating(*NAMES) == "node1"
    site.write("node1", "before", *NAMES)
    before = inodes()
    for step in (
        block("postgresql.md", "delete the old resources").replacing({"dbs": "pgs", "db": "pg"}),
        block("postgresql.md", "Run the wizard for the last primary"),
    ):
        site.lab["node1"].run(["sh", "-ec", step.text])
    site.wait_health("db is replicated from node1 to node2, node3")
    site.write("node1", "after", *NAMES)
    assert (site.rows("node3"), inodes()) == (["before", "after"], before)
