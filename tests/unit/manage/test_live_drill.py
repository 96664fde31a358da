"""Live drills without a real cluster: preconditions, the CIB marker, steps, rollback and downtime."""

import socket

import pytest
from msgspec.structs import replace

from cib import operations, schema
from cib.configuration import nodes
from cib.document import Document
from cib.errors import CibError
from cib.property_requests import set_node_attribute
from cib.status import set_transient_attribute
from crmd import running_drill_record
from crmd.dc.abandoned_drills import DrillObservation, DrillWatch, Undo
from crmd.messages import ClusterState, FencingChecked
from crmd.peer_messages import ABILITIES
from crmd.running_drill_record import RETURN_MS, SILENCE_MS, DrillMark
from manage.drill.forecast_inputs import Evidence
from manage.drill.live import client_probes, report
from manage.drill.live.node_control import RejoinPlan
from manage.drill.live.preflight import is_recent, readiness, unsupported
from manage.drill.live.state_machine import PATIENCE_MS, SETTLE_MS, Act, DrillStateMachine, Observation
from manage.drill.quorum import Votes
from manage.fencing.devices.fence_device_checks import FencingTest
from pengine.explain.availability_types import Service, ServicePart
from stonith.messages import DeviceAnswer
from tests.unit.crmd.stack import cib, dummy, running_cluster

MARK = DrillMark("k1", "move", "n1", "a b&c as root", "n2", 1_700_000_000)
STATE = ClusterState(0, "n2", "n2", "S_IDLE", 1, ("n1", "n2"), True, "", True, (0, 1, 0), (), True, ABILITIES)
GOOD = FencingTest({}, {}, [], [], [])
HOME = '<constraints><rsc_location id="home" rsc="a" node="n1" score="100"/></constraints>'


@pytest.fixture(scope="module")
def running():
    configured = cib(dummy("a"), stonith=True, nodes=("n1", "n2")).replace("<constraints/>", HOME)
    cluster = running_cluster("n1", "n2", cib=configured)
    return cluster.controller(cluster.acting_dc()).document.to_bytes()


@pytest.fixture
def document(running):
    return Document.from_bytes(running)


def change(document, *requests):
    operations.perform(document, requests, validator=schema.validate)
    return document


def attributes(document):
    return nodes(document)[0].attributes


@pytest.mark.parametrize("before", [{}, {"standby": "off"}, {"standby": "false"}])
def test_marker_has_the_data_to_restore_the_node(document, before):
    change(document, *(set_node_attribute("n1", *pair) for pair in before.items()))
    mark = replace(MARK, by_ssh=True, standby=before.get("standby", "off"))
    change(document, *running_drill_record.write(document, mark))
    change(document, *running_drill_record.hold(document, mark))
    assert (running_drill_record.read(document), attributes(document)["standby"]) == (mark, "yes")
    change(document, *running_drill_record.erase(document, running_drill_record.read(document)))
    assert attributes(document) == before
    assert b"drill" not in document.to_bytes()


def test_standby_requested_during_the_drill_is_kept(document):
    change(document, *running_drill_record.write(document, MARK))
    change(document, *running_drill_record.hold(document, MARK))
    change(document, set_node_attribute("n1", "standby", "on", "drill-k1"))
    assert attributes(change(document, *running_drill_record.erase(document, MARK))) == {"standby": "on"}


def test_drill_requires_an_exclusive_marker(document):
    with pytest.raises(CibError):
        change(document, *running_drill_record.hold(document, MARK))
    change(document, *running_drill_record.write(document, MARK))
    with pytest.raises(CibError):
        change(document, *running_drill_record.write(document, replace(MARK, key="k2", node="n2")))


@pytest.mark.parametrize("value", ["", "kind=burn", "= = %", "kind=move user=a origin=b began=x"])
def test_incomplete_marker_is_ignored(document, value):
    change(document, set_node_attribute("n1", "drill", value, "drill-k1", "drill-under-way"))
    assert running_drill_record.read(document) is None


@pytest.mark.parametrize("kind", running_drill_record.KINDS)
def test_each_drill_type_is_predicted(document, kind):
    ready = readiness(document, STATE, Evidence(), GOOD, replace(MARK, kind=kind))
    assert ready.objections == ()
    assert [(each.service, each.before, each.after) for each in ready.loss.fates] == [("a", ("n1",), ("n2",))]
    assert ready.loss.fenced == (("n1",) if kind == "reset" else ())


@pytest.mark.parametrize(
    ("given", "said"),
    [
        ({"state": replace(STATE, all_know=())}, "some members are still joining"),
        ({"state": replace(STATE, quorate=False)}, "no DC with quorum"),
        ({"state": replace(STATE, idle=False)}, "the cluster is busy"),
        ({"test": replace(GOOD, out_of_reach=["n2"])}, "no device can fence n2"),
        ({"test": replace(GOOD, answers={"n1": (DeviceAnswer("pdu", "", False, "no", 1),)})}, "pdu does not answer"),
        ({"change": set_node_attribute("n2", "standby", "on")}, "a would stay down"),
        ({"test": replace(GOOD, unasked={"n1": "no answer"})}, "n1 could not test the"),
        ({"change": set_node_attribute("n1", "maintenance", "on")}, "n1 is in maintenance"),
        ({"change": set_transient_attribute("n1", "standby", "off")}, "standby would have no effect"),
        ({"change": set_transient_attribute("n2", "shutdown", "1")}, "n2 is not online"),
    ],
)
def test_unsafe_drills_are_rejected(document, given, said):
    change(document, *([given["change"]] if "change" in given else []))
    ready = readiness(document, given.get("state", STATE), Evidence(), given.get("test", GOOD), given.get("mark", MARK))
    assert said in "\n".join(ready.objections)


@pytest.mark.parametrize("kind", running_drill_record.KINDS)
@pytest.mark.parametrize("is_silent", [True, False])
def test_node_needed_for_quorum_is_not_stopped(document, kind, is_silent):
    evidence = Evidence(arbiter="qnetd", is_arbiter_silent=is_silent, votes=Votes(two_node=False, device=1))
    objections = readiness(document, STATE, evidence, GOOD, replace(MARK, kind=kind)).objections
    assert ("no quorum without n1" in str(objections)) == bool(objections) == (is_silent and kind != "move")


@pytest.mark.parametrize(("data", "objects"), [("STREAMING|SYNC", False), ("DISCONNECT", True)])
def test_replicas_must_be_in_sync(data, objects):
    meta = '<meta_attributes id="m"><nvpair id="m-p" name="promotable" value="true"/></meta_attributes>'
    configured = cib(f'<clone id="dbs">{meta}{dummy("db")}</clone>', nodes=("n1", "n2"))
    cluster = running_cluster("n1", "n2", cib=configured)
    document = Document.from_bytes(cluster.controller(cluster.acting_dc()).document.to_bytes())
    change(document, *(set_node_attribute(n, "db-data-status", v) for n, v in (("n1", "LATEST"), ("n2", data))))
    objections = readiness(document, STATE, Evidence(), None, MARK).objections
    assert ("db on n2 is not in sync (DISCONNECT)" in objections) == objects == ("in sync" in str(objections))


def test_only_another_member_can_be_stopped(document):
    assert "n1 is the local node" in unsupported(document, "stop", "n1", "n1")
    assert "only --move" in unsupported(document, "reset", "far", "n1")
    assert unsupported(document, "stop", "n1", "n2") == unsupported(document, "move", "n1", "n1") == ""


def test_device_checks_are_valid_for_an_hour_and_only_for_tested_devices():
    checks = [FencingChecked(0, "n1", (DeviceAnswer("pdu", "", True, "", 1),), 1000)]
    assert is_recent(checks, ["n1"], ["pdu"], 4599)
    assert not is_recent(checks, ["n1"], ["pdu"], 4600)
    assert not is_recent(checks, ["n1"], ["pdu"], 0)
    assert not is_recent(checks, ["n1", "n2"], ["pdu"], 1000)
    assert not is_recent(checks, ["n1"], ["pdu", "ipmi"], 1000)


HERE, THERE = Observation(places={"a": ("n1",)}), Observation(is_held=True, places={"a": ("n2",)})
GONE = replace(THERE, is_member=False, is_online=False, refusal="")


def play(course, *sights, at=0):
    return [course.step(sight, at + SETTLE_MS * number) for number, sight in enumerate(sights, 1)]


def test_move_and_return_are_reported_with_the_prediction(document):
    course, elsewhere = DrillStateMachine(MARK, 0, 0), replace(THERE, places={"a": ("n3",)})
    acts = play(course, HERE, elsewhere, elsewhere, HERE, HERE, replace(HERE, has_mark=False))
    assert acts == [[Act.HOLD], [], [Act.RELEASE], [], [Act.ERASE], []]
    assert (course.is_over, course.is_undone, course.troubles) == (True, True, [])
    ready = readiness(document, STATE, Evidence(), GOOD, MARK)
    plan = report.Plan(MARK, "shop", "0.1.2", ready, RejoinPlan(""), client_probes.ProbePlan((), {"a": "why"}), ())
    text = "\n".join(report.lines(report.report(plan, course, [], [], "", 9000)))
    assert text.startswith("Drill --move n1: passed, but not as foretold\n  a started on n3 instead of n2\n")
    assert "Services without a client check:\n  a: why" in text


def test_a_node_is_reset_once_and_started_over_ssh():
    course, free = DrillStateMachine(replace(MARK, kind="reset", by_ssh=True), 0, 0), replace(GONE, is_held=False)
    acts = play(course, HERE, HERE, free, GONE, GONE, free, HERE, HERE)
    assert acts == [[Act.RESET], [], [Act.HOLD], [], [Act.RELEASE, Act.START], [], [], [Act.ERASE]]
    assert course.troubles == []


@pytest.mark.parametrize("sight", [replace(HERE, has_mark=False), replace(HERE, missing=("n3",))])
def test_reset_requires_the_marker_and_all_other_nodes(sight):
    course = DrillStateMachine(replace(MARK, kind="reset"), 0, 0)
    assert not any(Act.RESET in acts for acts in play(course, sight, HERE, HERE))
    assert course.troubles


def test_rejected_reset_ends_the_drill():
    course, refused = DrillStateMachine(replace(MARK, kind="reset"), 0, 0), replace(HERE, refusal="n1 was not reset")
    assert play(course, HERE, refused, refused)[-1] == [Act.ERASE]
    assert course.troubles == ["n1 was not reset"]


def test_drill_waits_for_unresponsive_services_but_not_failed_ones():
    course, silent = DrillStateMachine(MARK, 0, 0), replace(THERE, silent=("10.0.0.5 port 80",))
    assert play(course, silent, silent, silent) == [[], [], []]
    assert course.step(silent, SETTLE_MS + PATIENCE_MS) == [Act.RELEASE]
    assert course.troubles == ["client checks failing without n1: 10.0.0.5 port 80"]
    failed = replace(THERE, places={"a": ()}, mishaps=("start of a failed",))
    assert play(DrillStateMachine(MARK, 0, 0), failed, failed)[-1] == [Act.RELEASE]


def test_wait_for_a_missing_node_times_out():
    course = DrillStateMachine(replace(MARK, kind="stop"), 0, 0)
    play(course, HERE, GONE, GONE)
    assert course.step(replace(GONE, is_held=False), 10_000 + RETURN_MS) == [Act.ERASE]
    assert course.troubles == ["n1 did not rejoin within 15 min"]


def undone(watch, seen, now):
    return [each for each in watch.check(seen, now) if isinstance(each, Undo)]


def test_dc_rolls_back_only_an_abandoned_drill():
    watch, seen = DrillWatch(), DrillObservation(MARK, "", True, True, False, 0)
    for at in range(0, 5 * SILENCE_MS, SILENCE_MS - 1):
        assert undone(watch, replace(seen, alive=str(at)), at) == []
    assert undone(watch, seen, at + SILENCE_MS) == [Undo.ERASE]
    assert undone(watch, replace(seen, alive="late"), at + SILENCE_MS + 1) == [Undo.ERASE]


def test_dc_restores_a_node_that_was_reset():
    watch, away = DrillWatch(), DrillObservation(replace(MARK, kind="reset", by_ssh=True), "", True, False, False, 0)
    assert undone(watch, away, 0) == []
    assert undone(watch, replace(away, is_member=True, is_going=True, is_held=False), SILENCE_MS) == []
    assert undone(watch, away, SILENCE_MS + 1) == [Undo.RELEASE, Undo.START]
    assert undone(watch, replace(away, is_held=False), SILENCE_MS + 2) == []
    assert undone(watch, replace(away, age_s=86_400), SILENCE_MS + 3) == [Undo.ERASE]
    assert undone(watch, replace(away, is_member=True), SILENCE_MS + 4) == [Undo.ERASE]


def primitive(name, agent, **values):
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in values.items())
    inside = f'<instance_attributes id="{name}-p">{pairs}</instance_attributes>'
    return f'<primitive id="{name}" class="ocf" provider="heartbeat" type="{agent}">{inside}</primitive>'


def test_client_probes_are_derived_from_parameters_and_omissions_are_listed():
    configured = cib(
        *(primitive(f"ip{n}", "IPaddr2", ip=f"192.0.2.{n}") for n in (1, 2, 3)),
        *(primitive(*each) for each in (("web", "nginx"), ("sql", "mysql"), ("job", "Dummy"), ("mail", "Dummy"))),
        primitive("db", "pgsql", pgport=5433),
    ).replace(
        "<constraints/>", '<constraints><rsc_colocation id="c" rsc="ip3" with-rsc="db" score="INFINITY"/></constraints>'
    )
    made = (("web", "ip1"), ("sql", "ip2"), ("db",), ("ip3",), ("job",), ("mail",))
    services = [
        Service(each[0], "runs", True, "", each, tuple(ServicePart(name, (), False, True, 0) for name in each))
        for each in made
    ]
    found = client_probes.plan_probes(Document.from_bytes(configured.encode()), services, ["mail=swaks", "A=b true"])
    assert [each.command for each in found.asked[:2]] == ["swaks", "A=b true"]
    assert [(each.service, each.text) for each in found.asked] == [
        ("mail", "command 1"),
        ("", "command 2"),
        ("web", "192.0.2.1 port 80"),
        ("web", "192.0.2.1 port 443"),
        ("db", "192.0.2.3 port 5433"),
    ]
    assert list(found.unasked) == ["sql", "ip3", "job"]


def test_initially_unreachable_service_is_not_probed():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        good, bad = (
            client_probes.ClientProbe(name, *each.getsockname()) for name, each in (("a", server), ("b", closed))
        )
        left, wrong = client_probes.verify_probes(
            client_probes.ProbePlan((good, bad, client_probes.ClientProbe("", command="exit 3")), {})
        )
    assert left == client_probes.ProbePlan(
        (good,), {"b": f"{bad.text} did not answer before the drill (connection refused)"}
    )
    assert wrong == ["the check 'exit 3' already fails before the drill (exit code 3)"]


def test_downtime_has_lower_and_upper_bounds():
    answers = client_probes.ProbeResults(client_probes.ClientProbe("a", "192.0.2.1", 80), 0)
    for began, ended, is_good in ((100, 110, True), (400, 500, False), (900, 950, False), (1200, 1210, True)):
        answers.record(began, ended, is_good=is_good)
    assert [each.bounds(0, 9999) for each in answers.gaps] == [(400, 1110)]
