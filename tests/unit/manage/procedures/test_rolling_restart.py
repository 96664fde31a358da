"""The plan and the coordinator of a rolling restart, on fake nodes."""

import re
import time
from functools import partial

import msgspec
import pytest

from manage.cib_backend import LiveBackend
from manage.nodes.rolling_restart import checks, control, run_state, service
from manage.nodes.rolling_restart.coordinator import Coordinator
from manage.procedures import rolling_restart_record as record
from manage.procedures.cluster_lock import STALE_S
from tests.unit.fake_nodes import FakeNodes

WEB = "primitive web ocf:heartbeat:Dummy op monitor interval=60s"
APP = WEB.replace("web", "app")
DATABASE = (
    "primitive db ocf:heartbeat:pgsql op monitor interval=60s op monitor interval=59s role=Promoted",
    "clone dbs db meta promotable=true",
)


class RestartableNodes(FakeNodes):
    """Nodes that accept the jobs of a rolling restart. The test itself runs the coordinator."""

    def __init__(self, monkeypatch, root, *lines, **options):
        super().__init__(monkeypatch, root, "rsc_defaults resource-stickiness=10", *lines, **options)
        self.restarted, self.problems, self.after_restart = [], [], lambda: None
        epoch = time.time()
        monkeypatch.setattr(time, "time", lambda: epoch + time.monotonic())
        monkeypatch.setattr(time, "process_time", lambda: 0)
        monkeypatch.setattr(service, "start", lambda: None)
        monkeypatch.setattr(service, "is_running", lambda: True)
        monkeypatch.setattr(checks, "health_problems", lambda _: self.problems)
        # As with released nodes, only the attributes of `report_replica` describe replication.
        monkeypatch.setattr("manage.resources.replication.state_collection._ask", lambda *_: None)
        self.on("rolling-restart check|heartbeat check|command -v crm")
        self.findings = []
        self.on("^upgrade-check", lambda _: msgspec.json.encode({"findings": self.findings}).decode())
        self.on("rolling-restart launch", self._restart)
        self.on(
            "rolling-restart poll", lambda call: "exists=yes\nexit=0" if call.node in self.restarted else "exists=no"
        )

    def _restart(self, call):
        assert not self.cluster.machines[call.node].resources.active
        self.restarted.append(call.node)
        self.stop(call.node)
        self.start(call.node)
        self.after_restart()

    def do(self, *lines):
        result = self.crm(*lines)
        assert not result.failed, result.err
        self.cluster.run(1000)
        return result.out

    def begin(self, names=""):
        """Start a run, and return its plan."""
        return self.do(f"cluster rolling-restart -y --detach --timeout 12 {names}")

    def coordinate(self):
        Coordinator(run_state.load()).run()
        return run_state.load()

    def report_replica(self, node, score, state):
        self.do(f"node status-attr {node} set master-db {score}", f"node attribute {node} set db-data-status '{state}'")


@pytest.fixture
def cluster(monkeypatch, tmp_path):
    return partial(RestartableNodes, monkeypatch, tmp_path)


@pytest.fixture
def database(cluster):
    """A primary on n1, and a synchronous replica on n2."""
    nodes = cluster(*DATABASE)
    nodes.report_replica("n1", 1000, "LATEST")
    nodes.report_replica("n2", 100, "STREAMING|SYNC")
    return nodes


@pytest.mark.parametrize(
    ("names", "change"),
    [
        ("n1 n2", ""),
        ("n1 n2 n3", ""),
        ("n1 n2", "configure location home web 100: n2"),
        ("n1 n2 n3", "configure location home web 100: n3;node standby n3 reboot"),
        ("n1 n2 n3", "configure location home web 100: n3;node status-attr n3 set fail-count-web#start_0 INFINITY"),
    ],
)
def test_the_plan_shows_every_interruption(cluster, names, change):
    nodes = cluster(WEB, APP, names=names.split())
    nodes.do(*change.split(";"))
    before = {name: nodes.cluster.started(name) for name in ("web", "app")}
    plan, run = nodes.begin(), nodes.coordinate()
    assert (run.state, nodes.restarted) == ("finished", re.findall(r"\d\. (n\d)", plan)), run.problem
    for name, count in before.items():
        assert nodes.cluster.started(name) - count == plan.count(f" {name} "), plan
    assert b"rolling" not in LiveBackend().client().query(section="configuration")


def test_an_objection_that_arises_after_the_plan_prevents_the_drain(cluster):
    nodes = cluster(WEB, "location home web 100: n2")
    nodes.begin("n2")
    nodes.do("resource ban web n1")
    assert "web would stay down" in nodes.coordinate().problem
    assert (nodes.restarted, nodes.cluster.started("web")) == ([], 1)


def test_a_drain_that_times_out_ends_its_standby(cluster, monkeypatch):
    nodes = cluster(WEB)
    nodes.begin("n2")
    monkeypatch.setattr(checks, "unsynced", lambda run, _: ["db"] if run.phase == "drain" else [])
    problem = nodes.coordinate().problem
    assert ("timed out" in problem, "n2 was taken out of standby again" in problem, nodes.restarted) == (True, True, [])
    assert b"standby" not in LiveBackend().client().query(section="nodes")


def test_a_health_problem_prevents_the_drain(cluster):
    nodes = cluster(WEB)
    nodes.begin()
    nodes.problems.append("a link is down")
    assert ("a link is down" in nodes.coordinate().problem, nodes.restarted) == (True, [])


def test_the_run_waits_for_a_replica_that_is_behind(database):
    database.after_restart = partial(database.report_replica, "n2", -1, "CATCHUP|ASYNC")
    database.begin("n2")
    assert "replicas are not in sync" in database.coordinate().problem


def test_a_returning_replica_is_not_promoted_before_it_has_the_data(database):
    database.after_restart = partial(database.report_replica, "n2", 5000, "STREAMING|ASYNC")
    database.begin("n2")
    assert database.coordinate().phase == "sync"
    assert [name for name, machine in database.cluster.machines.items() if machine.resources.promoted] == ["n1"]


def test_a_run_waits_for_the_claim_of_a_released_version_until_it_expires(cluster):
    nodes, began = cluster(WEB), time.monotonic()
    LiveBackend().client().update_attribute("membership-lock-1", "0 a join", lifetime="reboot", private=True)
    assert "waiting for a join" in nodes.crm("cluster rolling-restart -y --detach").err
    assert time.monotonic() - began >= STALE_S
    assert record.read(LiveBackend().parsed()) is not None


def test_a_run_does_not_start_if_a_command_took_the_lock_after_the_plan(cluster):
    def ask(_question):
        LiveBackend().client().update_attribute("membership-lock-1", "0 a join", lifetime="reboot", private=True)
        return "y"

    assert "is still in progress" in cluster(WEB).crm("cluster rolling-restart --detach", ask=ask, interactive=True).err
    assert record.read(LiveBackend().parsed()) is None


def test_a_run_whose_coordinator_was_killed_can_be_resumed(cluster, monkeypatch):
    nodes = cluster(WEB)
    nodes.begin("n2")
    monkeypatch.setattr(service, "is_running", lambda: False)
    control.resume(LiveBackend(), control.resumable(LiveBackend()), print, force=False)
    assert nodes.coordinate().state == "finished"
