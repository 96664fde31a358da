"""A drill passes only if every step went as planned."""

import socket
import zlib
from unittest.mock import Mock

import msgspec
import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.incidents.records import Incident, Outage, Step
from crmd.incidents.storage import NodeIncidents
from manage.drill.failover_forecast import Fate, Loss
from manage.drill.live import client_probes, report, runner
from manage.drill.live.node_control import RejoinPlan
from manage.drill.live.preflight import Readiness
from manage.drill.live.replication_watch import ReplicationWatch
from manage.drill.live.state_machine import SETTLE_MS, SYNC_MS, Act, DrillStateMachine
from manage.resources.replication.replica_sync_state import Replica, Sync
from manage.state.status.model import FencingState, FencingView
from pengine.causes.incident_events import Code, Occurrence
from pengine.explain.availability_types import Service, ServicePart
from tests.unit.crmd.stack import cib
from tests.unit.manage.test_live_drill import GONE, HERE, MARK, THERE, play
from tests.unit.manage.test_replication import FIRST, SECOND

FENCED = FencingView("n1", "reboot", FencingState.SUCCESS, "n2", "n2", "crmd", "pdu", "", 0)
MOVES = Fate("a", ("n1",), ("n2",), 0)
OUTAGE = Incident(["n2"], [Step(1500, "drill")], [Outage("a", -30_000, 2000, 3000, 4000, ("n2",))], ended=4000)


def plan(*fates, mark=MARK):
    service = Service("a", "runs", True, "", ("a",), (ServicePart("a", ("n1",), False, True, 0),))
    ready = Readiness(Loss("node", (), "well", fates), (service,), (), (), ())
    return report.Plan(mark, "", "", ready, RejoinPlan(""), client_probes.ProbePlan((), {}), ())


def moved(planned, incidents, answers=(), there=THERE):
    course = DrillStateMachine(MARK, 0, 0)
    play(course, HERE, there, there, HERE, HERE, replace(HERE, has_mark=False))
    return report.report(planned, course, answers, incidents, "", 9000)


@pytest.mark.parametrize(
    ("kind", "fencing", "troubles"),
    [
        ("stop", FENCED, ["n1 was fenced, which was not planned"]),
        ("stop", replace(FENCED, action="on"), []),
        ("reset", FENCED, []),
        ("reset", replace(FENCED, state=FencingState.FAILED, origin="n1"), []),
        ("reset", replace(FENCED, target="far"), ["far was fenced, which was not planned"]),
        ("reset", replace(FENCED, state=FencingState.FAILED), ["fencing of n1 failed"]),
    ],
)
def test_only_the_fencing_that_a_reset_requests_is_planned(kind, fencing, troubles):
    course = DrillStateMachine(replace(MARK, kind=kind), 0, 0)
    acts = play(course, HERE, *(replace(each, fencings=(fencing,)) for each in (GONE, GONE, HERE, HERE)))
    assert (course.troubles, acts[-1]) == (troubles, [Act.ERASE])


@pytest.mark.parametrize("refusal", [None, "n1 was not reset"])
def test_a_node_that_disappears_is_no_proof_of_a_reset(refusal):
    course = DrillStateMachine(replace(MARK, kind="reset"), 0, 0)
    play(course, HERE, replace(GONE, refusal=None), replace(GONE, refusal=refusal))
    assert course.troubles == [refusal or "n1 left the cluster, but its reset was not confirmed"]


def test_a_second_departure_fails_the_drill():
    course = DrillStateMachine(replace(MARK, kind="reset"), 0, 0)
    play(course, HERE, GONE, GONE, HERE, replace(GONE, is_held=False), HERE, HERE)
    assert course.troubles == ["n1 left the cluster again after its return"]


def test_the_drill_waits_for_replicas_and_fails_if_they_do_not_catch_up():
    course, behind = DrillStateMachine(MARK, 0, 0), replace(THERE, unsynced=("db on n3",))
    assert play(course, behind, behind, behind) == [[], [], []]
    assert course.step(behind, SETTLE_MS + SYNC_MS) == [Act.RELEASE]
    assert course.troubles == ["replicas not in sync without n1: db on n3"]


def test_a_new_primary_must_continue_the_history_of_the_previous_one():
    def primary(*histories):
        return Replica(FIRST, Sync.PRIMARY, "", histories)

    watch = ReplicationWatch([primary("one", "0"), Replica(SECOND, Sync.IN_SYNC, "")])
    assert watch.observe([primary("two", "one"), Replica(SECOND, Sync.BROKEN, "cut")]) == ("db on b-1 (host n2) (cut)",)
    assert watch.observe([primary()]) != ()
    assert (watch.observe([primary("three", "two")]), watch.losses) == ((), [])
    watch.observe([primary("four", "empty")])
    assert "db may have lost data" in str(watch.losses)


def test_unplanned_or_unknown_downtime_fails_the_drill():
    assert moved(plan(MOVES), [OUTAGE]).verdict == "passed"
    assert moved(plan(), [OUTAGE]).verdict == moved(plan(MOVES), None).verdict == "failed"


@pytest.mark.parametrize(("code", "verdict"), [(Code.NODE_LOST, "failed"), (Code.PENDING, "passed")])
def test_a_node_that_is_lost_during_its_stop_fails_the_drill_without_fencing(code, verdict):
    incident = Incident(["n2"], [Step(2000, "text", event=Occurrence(code, "n1"))])
    assert moved(plan(MOVES, mark=replace(MARK, kind="stop")), [incident]).verdict == verdict


def test_a_replica_on_another_host_is_a_deviation():
    there = replace(THERE, places={"a": ("b-0",)}, hosts={"b-0": "n3"})
    told = moved(plan(replace(MOVES, after=("b-0",), hosts={"b-0": "n2"})), [], there=there)
    assert told.deviations == ("a started on b-0 on n3 instead of b-0 on n2",)


def test_the_report_gives_one_duration_for_an_outage():
    answers = client_probes.ProbeResults(
        client_probes.ClientProbe("a", "192.0.2.1", 80), 0, 9, [Outage("a", 1900, 2000, 3500, 3600)]
    )
    text = "\n".join(report.lines(moved(plan(MOVES), [OUTAGE], [answers])))
    assert text.count("1.5 to 1.7 s") == text.count(" to ") == 2


@pytest.mark.parametrize(("alternatives", "back_at"), [(("192.0.2.2",), 3600), ((), 2200)])
def test_an_open_port_does_not_hide_the_downtime_that_the_cluster_recorded(alternatives, back_at):
    question = client_probes.ClientProbe("a", "192.0.2.1", 80, alternatives=alternatives)
    answers = client_probes.ProbeResults(question, 0, 9, [Outage("a", 1900, back_at=back_at)])
    assert "1.0 to 2.5 s" in "\n".join(report.lines(moved(plan(MOVES), [OUTAGE], [answers])))


def test_incidents_dated_in_the_future_by_a_wrong_clock_are_not_the_drills(monkeypatch):
    earlier, own = (Incident(["n2"], [Step((1 << 50) - age, "")]) for age in (0, 3_600_000))
    backend = Mock(parsed=lambda: Document.from_bytes(cib(nodes=("n1", "n2")).encode()))
    backend.client().fence_history.return_value = ()
    accounts = (NodeIncidents(0, found) for found in ([earlier], [earlier, own]))
    backend.client().incidents.side_effect = [zlib.compress(msgspec.json.encode(each)) for each in accounts]
    monkeypatch.setattr(runner, "LiveBackend", lambda _: backend)
    for name in ("_follow", "_send_keepalives"):
        monkeypatch.setattr(runner.Drill, name, lambda *_: None)
    assert [each.at for each in runner.Drill(plan(), print).run().incident_steps] == [own.began]


def test_a_bundle_answers_while_any_replica_does():
    with socket.create_server(("127.0.0.1", 0)) as server:
        question = client_probes.ClientProbe("shop", "127.0.0.2", server.getsockname()[1], alternatives=("127.0.0.1",))
        assert client_probes.run_probe(question) == ""
        assert client_probes.run_probe(replace(question, alternatives=("127.0.0.3",))) == "connection refused"
