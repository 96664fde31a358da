"""The replication check, and the health findings that it produces."""

import asyncio
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.client import ClientError
from crmd.daemon.health_inspection_runner import Inspector
from crmd.remote_messages import Inspected
from lab.namespaces.waiting import wait_for
from manage.health.node_checks.database_replication import about_replication, replication_findings
from manage.resources.replication.promotable_instances import Instance
from manage.resources.replication.redis import RedisState
from manage.resources.replication.replica_sync_state import Reading, Sync, judge_replicas
from manage.resources.replication.state_collection import query_instances
from manage.state.status.conditions import cluster_of
from manage.state.status.reader import read_status

PRIMARY = RedisState("master", history="one", offset=100)
FOLLOWING = replace(PRIMARY, role="slave", is_linked=True)
FIRST = Instance(resource="db", agent="redis", node="b-0", host="n1", container="b-podman-0", is_promoted=True)
SECOND = replace(FIRST, node="b-1", host="n2", is_promoted=False, attributes={"master-db": "1"})
INSPECT = "manage.resources.replication.state_collection.inspect_node"


def cib(agent: str, parameters: dict[str, str], *, leader: str = "n1", noted: str = "") -> bytes:
    """A promotable clone `db` on a leader and on n2."""

    def state(number: int, name: str, operation: str, attribute: str) -> str:
        return f"""<node_state id="{number}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member">
        <transient_attributes id="{number}"><instance_attributes id="s{number}">
        <nvpair id="s{number}-1" name="db-status" value="{attribute}"/></instance_attributes></transient_attributes>
        <lrm id="{number}"><lrm_resources><lrm_resource id="db" class="ocf" provider="heartbeat" type="{agent}">
        <lrm_rsc_op id="db_last_0" operation="{operation}" operation_key="db_{operation}_0" call-id="5" rc-code="0"
         op-status="0" interval="0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x"/>
        </lrm_resource></lrm_resources></lrm></node_state>"""

    pairs = "".join(f'<nvpair id="p-{name}" name="{name}" value="{value}"/>' for name, value in parameters.items())
    return f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
    <configuration><crm_config/><nodes><node id="1" uname="{leader}"/><node id="2" uname="n2"/></nodes><resources>
    <clone id="dbs"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes>
    <primitive id="db" class="ocf" provider="heartbeat" type="{agent}">
    <instance_attributes id="p">{pairs}</instance_attributes></primitive></clone></resources><constraints/>
    </configuration><status>{state(1, leader, "promote", "PRI")}{state(2, "n2", "start", noted)}</status>
    </cib>""".encode()


def said(data: bytes, *, is_live: bool = True) -> list[tuple[str, str]]:
    status, model = read_status(data), lambda: cluster_of(Document.from_bytes(data), 1_800_000_000)
    found = about_replication(status, model, query_instances(Document.of(data, "the CIB")) if is_live else ())
    return [(each.level, each.cause) for each in found]


def codes(primary=PRIMARY, replica=FOLLOWING, second=SECOND) -> list[str]:
    readings = Reading("db", "b-0", "n1", primary), Reading("db", "b-1", "n2", replica)
    findings = replication_findings(judge_replicas([FIRST, second], readings))
    return [each.code.removeprefix("replication.") for each in findings]


@pytest.mark.parametrize(
    ("primary", "replica", "code"),
    [
        (PRIMARY, FOLLOWING, "ok"),
        (PRIMARY, replace(FOLLOWING, offset=114), "ok"),
        (PRIMARY, replace(FOLLOWING, offset=99), "behind"),
        (PRIMARY, replace(FOLLOWING, is_linked=False, is_copying=True), "behind"),
        (PRIMARY, replace(FOLLOWING, is_linked=False), "broken"),
        (PRIMARY, replace(FOLLOWING, history="other"), "broken"),
        (PRIMARY, PRIMARY, "broken"),
        (FOLLOWING, FOLLOWING, "wrong-role"),
        (PRIMARY, RedisState("", "timed out"), "not-run"),
        (RedisState("", "timed out"), FOLLOWING, "not-run"),
    ],
)
def test_redis_is_in_sync_only_with_the_history_and_offset_of_its_primary(primary, replica, code) -> None:
    assert codes(primary, replica) == [code]


def test_a_reading_does_not_follow_a_replica_to_another_host() -> None:
    assert codes(second=replace(SECOND, host="n3")) == ["not-run"]


def test_a_replica_without_a_promotion_score_cannot_take_over() -> None:
    assert codes(second=replace(SECOND, attributes={})) == ["ok", "no-score"]


@pytest.mark.parametrize(
    ("agent", "attributes", "scale", "sync"),
    [
        ("redis", {"master-db": "1000"}, "", Sync.UNKNOWN),
        ("mysql", {"master-db": "3601"}, "", Sync.UNKNOWN),
        ("mysql", {"master-db": "-INFINITY"}, "", Sync.BEHIND),
        ("drbd", {"master-db": "10000"}, "", Sync.IN_SYNC),
        ("drbd", {"master-db": "10000"}, "0 10 1000 10000", Sync.IN_SYNC),
        ("drbd", {"master-db": "10000"}, "5 10000 20000 30000", Sync.UNKNOWN),
        ("drbd", {"master-db": "10"}, "", Sync.BEHIND),
        ("pgsql", {"db-data-status": "STREAMING|SYNC"}, "", Sync.IN_SYNC),
        ("pgsql", {"db-data-status": "STREAMING|SYNC", "db-status": "HS:alone"}, "", Sync.BROKEN),
        ("pgsql", {"db-data-status": "STREAMING|ASYNC"}, "", Sync.ASYNCHRONOUS),
        ("pgsql", {"db-data-status": "LATEST"}, "", Sync.UNKNOWN),
    ],
)
def test_only_attributes_that_describe_the_data_are_evidence(agent, attributes, scale, sync) -> None:
    instance = replace(SECOND, agent=agent, attributes=attributes, parameters={"adjust_master_score": scale})
    assert judge_replicas([instance], ())[0].sync is sync


@pytest.fixture
def redis(tmp_path: Path) -> Iterator[dict[str, str]]:
    """The parameters of a real one with a password, which has no port and which nobody follows."""
    if shutil.which("redis-server") is None:
        pytest.skip("needs redis-server")
    settings = tmp_path / "redis.conf"
    settings.write_text('port 0\nsave ""\nunixsocket redis.sock\n# requirepass other\nrequirepass secret\n')
    with subprocess.Popen(["redis-server", settings], cwd=tmp_path, stdout=subprocess.DEVNULL) as server:
        try:
            with socket.socket(socket.AF_UNIX) as trying:
                wait_for("it listens", lambda: not trying.connect_ex(str(tmp_path / "redis.sock")))
            yield {"config": str(settings), "rundir": str(tmp_path)}
        finally:
            server.kill()


def test_redis_is_queried_with_the_socket_and_password_of_its_agent(redis: dict[str, str], monkeypatch) -> None:
    asked = []
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[3]))

    def inspect(_document, node, topic, question):
        asked.append(node)
        return asyncio.run(Inspector().run(topic, question))

    monkeypatch.setattr(INSPECT, inspect)
    assert said(cib("redis", redis)) == [("wrong", "Redis runs as a primary, but the cluster did not promote it")]
    assert asked == ["n1", "n2"]

    Path(redis["config"]).write_text("requirepass changed\n")
    ((level, cause),) = said(cib("redis", redis))
    assert (level, "NOAUTH" in cause) == ("?", True)


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (Inspected(0, b'{"finding":null,"names":{}}\n'), "does not support the query"),
        (Inspected(1, err=b"out of memory\n"), "out of memory"),
        (ClientError(4, "refused"), "only root"),
    ],
)
def test_a_failed_query_is_reported_as_not_run(monkeypatch, answer, reason) -> None:
    def inspect(*_):
        if isinstance(answer, ClientError):
            raise answer
        return answer

    monkeypatch.setattr(INSPECT, inspect)
    ((level, cause),) = said(cib("redis", {}))
    assert (level, reason in cause) == ("?", True)


def test_a_request_cannot_name_the_program_that_inspects_a_node() -> None:
    result = asyncio.run(Inspector().run("this", b""))
    assert (result.code, result.out) == (69, b"")


@pytest.mark.parametrize("agent", ["redis", "pgsql", "mysql"])
def test_a_database_without_evidence_is_reported_as_not_checked(agent: str) -> None:
    assert [level for level, _ in said(cib(agent, {}), is_live=False)] == ["?"]


def test_a_standby_outside_node_list_is_not_said_to_be_disconnected() -> None:
    ((level, why),) = said(cib("pgsql", {"node_list": "other"}, noted="HS:alone"), is_live=False)
    assert (level, "is not in node_list" in why) == ("?", True)


def test_a_disconnected_postgresql_standby_is_reported() -> None:
    assert said(cib("pgsql", {}, noted="HS:alone"), is_live=False) == [("wrong", "HS:alone")]
    streaming = cib("pgsql", {}, noted="STREAMING|SYNC").replace(b"db-status", b"db-data-status")
    assert said(streaming, is_live=False) == [("well", "")]
