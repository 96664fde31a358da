"""The verdicts on PostgreSQL's answers. tests/lab/health/test_postgresql_faults.py queries real servers."""

import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.remote_messages import Inspected
from manage.health.node_checks.database_replication import replication_findings
from manage.resources.replication.postgresql import PostgresQuery, PostgresState, last_receiver_error, query_postgresql
from manage.resources.replication.promotable_instances import POSTGRESQL_AGENTS, Instance
from manage.resources.replication.replica_sync_state import Reading, Sync, judge_replicas
from manage.resources.replication.state_collection import discard_during_switchover
from tests.unit.manage.test_replication import INSPECT, cib, said

END = 1 << 30
SERVER = PostgresState("primary", system_id="7", timeline=2, position=END, limits={"max_connections": 100})
PRIMARY = replace(SERVER, standby_names="n2", synchronous=("n2",))
STANDBY = replace(SERVER, role="standby", replayed=END, is_streaming=True)
APPROVED = {"master-db": "100", "db-data-status": "STREAMING|SYNC"}


def judged(primary=PRIMARY, standby=STANDBY, agent="postgresql", attributes=APPROVED):
    first = Instance(resource="db", agent=agent, node="n1", host="n1", is_promoted=True)
    second = Instance(resource="db", agent=agent, node="n2", host="n2", attributes=attributes)
    return judge_replicas([first, second], [Reading("db", "n1", "n1", primary), Reading("db", "n2", "n2", standby)])


def outcome(replicas):
    found = replication_findings(replicas)
    return ", ".join(f"{each.level} {each.facts.get('fault', each.code.partition('.')[2])}" for each in found)


@pytest.mark.parametrize(
    ("primary", "standby", "expected"),
    [
        ({}, {}, "well ok"),
        ({}, {"replayed": END - 8192, "limits": {"max_connections": 200}}, "well ok"),
        ({}, {"is_paused": True}, "risk replay-paused"),
        ({}, {"replayed": 0}, "risk replay-lag"),
        ({}, {"position": 0, "replayed": 0}, "risk behind"),
        ({}, {"timeline": 1}, "risk behind"),
        ({}, {"system_id": "8"}, "wrong diverged"),
        ({}, {"role": "primary"}, "wrong broken"),
        ({}, {"is_streaming": False}, "wrong broken"),
        ({}, {"is_streaming": False, "error": "password authentication failed"}, "wrong authentication"),
        ({}, {"is_streaming": False, "error": "segment 01 has already been removed"}, "wrong wal-removed"),
        ({"limits": {"max_connections": 200}}, {}, "wrong low-setting"),
        ({"waiting": frozenset({1})}, {"is_stalled": True}, "wrong commits-blocked, wrong unreachable"),
        ({"standby_names": "ANY 2 (n2, n3)"}, {}, "wrong commits-blocked"),
        ({"role": "standby"}, {}, "wrong wrong-role, ? not-run"),
        ({"role": ""}, {}, "? not-run"),
        ({}, {"role": ""}, "? not-run"),
    ],
)
def test_the_servers_answers_override_the_approval_of_any_agent(primary, standby, expected):
    for agent in POSTGRESQL_AGENTS:
        assert outcome(judged(replace(PRIMARY, **primary), replace(STANDBY, **standby), agent)) == expected


def test_a_standby_that_its_agent_would_not_promote_is_not_in_sync():
    attributes = {"master-db": "-INFINITY", "db-data-status": "DISCONNECT"}
    assert {outcome(judged(agent=each, attributes=attributes)) for each in POSTGRESQL_AGENTS} == {"risk not-promotable"}


def test_blocked_commits_are_reported_without_any_standby():
    assert outcome(judged(replace(PRIMARY, synchronous=()))[:1]) == "wrong commits-blocked"


def test_an_asynchronous_standby_is_healthy_but_never_safe_to_promote():
    for agent, promoted in (("pgsql", Sync.ASYNCHRONOUS), ("pgsqlms", Sync.UNKNOWN), ("postgresql", Sync.UNKNOWN)):
        standby = judged(SERVER, agent=agent)[1]
        assert (standby.sync, standby.sync_at_promotion) == (Sync.ASYNCHRONOUS, promoted)


def test_the_agents_note_is_reported_once_with_or_without_a_primary():
    attributes = {"db-state": "state=cloning", "db-note": "cloning from n1: 42%"}
    replicas = judged(standby=PostgresState("", "no server"), attributes=attributes)
    for running in (replicas, replicas[1:]):
        assert [(each.level, each.cause) for each in replication_findings(running)] == [("risk", attributes["db-note"])]


@pytest.mark.parametrize(
    ("answer", "level"), [(Inspected(69), "well"), (Inspected(0, b"{}"), "well"), (Inspected(1), "?")]
)
def test_only_a_node_without_the_query_is_judged_by_its_attributes(monkeypatch, answer, level):
    monkeypatch.setattr(INSPECT, lambda *_: answer)
    assert said(cib("pgsql", {}, noted="STREAMING|SYNC").replace(b"db-status", b"db-data-status"))[0][0] == level


def test_only_a_current_error_of_the_receiver_is_taken_from_the_log():
    log = "[7] FATAL:  terminating walreceiver due to timeout\r\n[8] ERROR:  duplicate key 'private'\n"
    assert last_receiver_error(log) == "terminating walreceiver due to timeout"
    assert last_receiver_error(f"{log}[9] LOG:  started streaming WAL from primary at 0/3000000 on timeline 1\n") == ""


def test_the_query_never_runs_as_root(tmp_path):
    assert query_postgresql(PostgresQuery(str(tmp_path), "root")) == PostgresState("", "PostgreSQL cannot run as root")


def test_answers_from_the_middle_of_a_switchover_are_discarded():
    def role(before, after):
        readings = [Reading("db", "n2", "n2", PRIMARY)]
        return discard_during_switchover(readings, *map(Document.from_bytes, (before, after)))[0].state.role

    steady = cib("postgresql", {})
    switched, pending = steady.replace(b"1:1:0:x", b"1:2:0:x"), steady.replace(b'op-status="0"', b'op-status="-1"')
    assert [role(steady, steady), role(steady, switched), role(pending, pending)] == ["primary", "", ""]
