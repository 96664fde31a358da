"""Incident detection, merging of the records of several nodes, and lower and upper bounds on downtime."""

import time
import tracemalloc
from pathlib import Path

import msgspec
import pytest

from cib.typed_views.change_events import OperationRecorded
from crmd.alerts.remote_node_changes import FENCED
from crmd.events import FromHeartbeat, Paused
from crmd.incidents import storage
from crmd.incidents.incident_text import describe, step_of
from crmd.incidents.input_events import (
    DrillChanged,
    FactCollector,
    Fenced,
    NodeJoined,
    NodeLost,
    OperationEnded,
    fact_from_result,
)
from crmd.incidents.outage_detection import BUSY_OPEN_MAX, IncidentBuilder, UnfinishedIncidents
from crmd.incidents.records import Incident, Outage, Step, merged
from crmd.incidents.storage import IncidentFiles
from crmd.running_drill_record import DrillMark
from heartbeat.messages import NO_QUORUM, ClusterSettings, Member, Quorum, View, ViewInstalled, ViewLost, Welcome
from manage.state.history.incidents import Incidents, availability, describe_incident, format_bounds, timeline_lines
from pengine.causes.incident_events import Code, Occurrence, Result
from pengine.explain.availability_types import Service, ServicePart
from tests.drivers.soak.runner import compare
from tests.unit.crmd.monitoring.test_alerts import document


def mail(node="", state="", **more):
    part = ServicePart("mail", (node,) if node else (), False, True, 2000)
    return Service("mail", state or ("runs" if node else "changing"), bool(node), "", ("mail",), (part,), **more)


def done(at, task, node, failure="", took=100):
    interval = 2000 if task == "monitor" else 0
    return OperationEnded(at, at - took, node, "mail", task, interval, bool(failure), failure, f"{node} mail {at}")


def fenced(at, node="n3"):
    return Fenced(at, Occurrence(Code.FENCED, node))


def watching(node="n1"):
    chronicle = IncidentBuilder(node, UnfinishedIncidents(0), 0)
    look(chronicle, [], mail("n3"), 1000)
    return chronicle


def look(chronicle, facts, service, at, idle=True):
    ended = chronicle.update(facts, [service], at, changed_at=at - 250, is_idle=idle, quorate=True)
    return ended + chronicle.traced([None] * len(chronicle.untraced))


def test_node_loss_is_reported_with_fencing_and_downtime():
    chronicle = watching()
    lost = NodeLost(100_000, "n3", 99_000)
    assert look(chronicle, [lost], mail(state="waits", awaited=("n3",)), 100_250, idle=False) == []
    assert describe_incident(chronicle.open[0], 100_500).endswith("mail still down, for at most 4 s so far")

    facts = [fenced(101_000), done(103_000, "start", "n2", took=500)]
    (incident,) = look(chronicle, facts, mail("n2"), 103_250)
    assert describe_incident(incident, 200_000) == (
        "n3 lost (no heartbeat on any link); fenced after 1.0 s; mail running on n2 after 3.0 s, downtime 1 to 6 s. "
        "Unresolved at the time: start n3 again"
    )
    assert [line.strip() for line in timeline_lines(incident, 200_000)] == [
        "n3 lost (no heartbeat on any link), detected within 1 s",
        "+1.0 s  n3 fenced",
        "+3.0 s  mail recovered on n2, downtime 1 to 6 s",
        "unresolved at the time: start n3 again",
    ]
    assert chronicle.open == []


def test_fencing_before_loss_detection_is_one_outage():
    chronicle = watching()
    assert look(chronicle, [fenced(100_000)], mail("n3"), 100_250) == []
    assert look(chronicle, [], mail("n3"), 101_000) == []
    facts = [NodeLost(102_000, "n3", 99_000), done(103_000, "start", "n2", took=500)]
    (incident,) = look(chronicle, facts, mail("n2"), 103_250)
    assert incident.outages == [Outage("mail", 93_000, 100_000, 102_500, 103_000, ("n2",), "n3")]


def test_recovery_between_two_observations_is_recorded():
    facts = [done(10_000, "monitor", "n3", "it does not run"), done(10_050, "stop", "n3"), done(10_200, "start", "n3")]
    (incident,) = look(watching(), facts, mail("n3", "troubled"), 10_300)
    assert incident.outages == [Outage("mail", 7900, 10_000, 10_100, 10_200, ("n3",))]
    assert incident.left == ["run 'crm resource cleanup mail'"]


@pytest.mark.parametrize("fails", [False, True], ids=["restarts", "failures"])
def test_incidents_end_in_a_cluster_that_is_never_idle(fails):
    chronicle, ended = watching(), []
    for at in range(60_000, 101 * 60_000, 60_000):
        failure = [done(at, "monitor", "n3", "gone")] * fails
        facts = [*failure, done(at + 200, "stop", "n3"), done(at + 400, "start", "n3")]
        ended += look(chronicle, facts, mail("n3"), at + 700, idle=False)
        assert sum(len(each.outages) for each in chronicle.open) <= 6
    assert sum(len(each.outages) for each in (*ended, *chronicle.open)) == 100


def test_rapid_changes_keep_a_limited_number_of_incidents_open():
    chronicle, ended = watching(), []
    for at in range(2000, 252_000, 1000):
        facts = [done(at + 200, "stop", "n3"), done(at + 400, "start", "n3")]
        ended += look(chronicle, facts, mail("n3"), at + 700, idle=False)
    assert len(chronicle.open) == BUSY_OPEN_MAX
    assert [each.outages[0].back_at for each in (*ended, *chronicle.open)] == list(range(2400, 252_400, 1000))


def test_failed_attempts_keep_the_incident_open_until_manual_recovery():
    chronicle = watching()
    facts = [done(10_000, "monitor", "n3", "gone"), *(done(at, "start", "n2", "no disk") for at in (11_000, 12_000))]
    assert look(chronicle, facts, mail(state="down"), 12_250) == []
    (incident,) = look(chronicle, [done(500_000, "start", "n2")], mail("n2"), 500_250)
    assert "attempt to start mail on n2 failed (no disk) after 1.0 s, 2 times" in describe_incident(incident, 600_000)
    assert incident.outages[0].bounds(0, 600_000) == (489_900, 492_100)


@pytest.mark.parametrize(("back_at", "outages"), [(70_000, 1), (900_000, 0)])
def test_requested_stop_is_a_planned_outage_only_if_short(back_at, outages):
    chronicle = watching()
    stop = [done(10_000, "stop", "n3")]
    off = Service("mail", "off", False, "", ("mail",))
    assert look(chronicle, stop, off, 10_250) == look(chronicle, [], off, back_at - 5000) == []
    over = look(chronicle, [done(back_at, "start", "n3")], mail("n3"), back_at + 250)
    assert [each.is_planned for each in over] == [True] * outages


def test_a_start_on_request_that_fails_is_an_incident():
    chronicle = IncidentBuilder("n1", UnfinishedIncidents(0), 0)
    look(chronicle, [], Service("mail", "off", False, "", ("mail",)), 1000)
    assert look(chronicle, [done(10_000, "start", "n2", "no disk")], mail(state="down"), 10_250) == []
    (incident,) = look(chronicle, [done(20_000, "start", "n2")], mail("n2"), 20_250)
    assert (incident.is_planned, incident.outages[0].bounds(0, 30_000)) == (False, (9900, 10_100))


def test_full_cluster_outage_starts_at_the_last_recorded_activity():
    chronicle = IncidentBuilder("n1", watching().unfinished, 60_000)
    look(chronicle, [], mail(), 300_000, idle=False)
    (incident,) = look(chronicle, [done(301_000, "start", "n1")], mail("n1"), 301_250)
    assert (incident.code, incident.outages[0].bounds(0, 400_000)[1]) == ("software_stopped", 241_000)


def test_absence_of_one_node_is_not_a_cluster_outage():
    assert look(IncidentBuilder("n1", watching().unfinished, 60_000), [], mail("n3"), 300_000) == []


def seen(by, at, most=3000, **more):
    outage = Outage("mail", at - most + 1000, at, at + 500, at + 1000, ("n2",))
    return Incident([by], [Step(at, "it failed")], [outage], ["mail"], ended=at + 1000, **more)


def test_merge_keeps_the_best_record_of_each_incident_despite_clock_skew():
    accounts = [
        seen("n1", 10_000, key="a"), seen("n2", 310_000, most=2000, key="a"), seen("n3", 310_200, is_whole=False),
        seen("n1", 900_000),
    ]  # fmt: skip
    assert [each.seen_by for each in merged(accounts, 1_000_000)] == [["n2", "n1"], ["n1"]]


def test_a_record_with_an_earlier_start_does_not_postpone_the_recovery():
    host = seen("n1", 50_000, is_whole=False)
    other = seen("n2", 50_000, most=30_000, is_whole=False)
    other.outages[0].lost_with = "n1"
    (incident,) = merged([host, other], 60_000)
    assert (incident.outages[0].well_at, incident.outages[0].back_at) == (21_000, 51_000)


def test_cause_is_not_taken_from_the_node_that_missed_heartbeats():
    deaf, witness = seen("n2", 10_000, most=2000), seen("n3", 10_000)
    deaf.steps[0] = step_of(10_000, NodeLost(0, "n1", 0).event)
    witness.steps[0] = step_of(10_000, NodeLost(0, "n1", 0, "n2 did not hear n1").event)
    assert [each.cause for each in merged([deaf, witness], 20_000)] == ["n1 lost (n2 did not hear n1)"]


def test_downtime_excludes_overlaps_and_time_outside_the_period():
    told = Incidents(9000, 109_000, [seen("n1", 10_000), seen("n1", 12_000)], {})
    quiet, away = availability(told, ["web"])
    assert (quiet.outages, quiet.percent_at_least) == (0, 100)
    assert (away.outages, away.away_at_least_s, away.away_at_most_s, away.causes) == (2, 1, 4, {"it failed": 2})
    assert (away.percent_at_least, away.percent_at_most) == (96, 99)
    assert format_bounds(59_900, 3_600_001) == "59 s to 1 h 1 s"


def test_file_is_limited_by_size_and_age_and_tolerates_a_truncated_line(tmp_path: Path, monkeypatch):
    monkeypatch.setattr(storage, "BYTES_MAX", 4000)
    now, kept = int(time.time() * 1000), IncidentFiles(tmp_path)
    start = msgspec.json.encode(UnfinishedIncidents(1))
    kept.keep([msgspec.json.encode(seen("n1", now - storage.AGE_MAX_MS - 9000)), b'{"seen_by":["n'], start)
    assert kept.account(0).incidents == []
    for number in range(100):
        kept.keep([msgspec.json.encode(seen("n1", now + number * 10_000))], None)
        assert (tmp_path / storage.ENDED).stat().st_size <= 4000
    account = kept.account(0)
    assert account.incidents[-1].began == now + 990_000
    assert account.since == account.incidents[0].ended - 10_000, "what was dropped is not told as a time without any"


def test_pruning_does_not_load_the_file_into_memory(tmp_path: Path):
    line = msgspec.json.encode(seen("n1", int(time.time() * 1000)))
    (tmp_path / storage.ENDED).write_bytes(b"\n".join([line] * (storage.BYTES_MAX // len(line))))

    tracemalloc.start()
    try:
        IncidentFiles(tmp_path).keep([line], b"{}")
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert (tmp_path / storage.ENDED).stat().st_size == pytest.approx(storage.BYTES_MAX * 3 / 4, abs=len(line))
    assert peak < storage.BYTES_MAX // 4


def test_soak_check_detects_wrong_downtime_bounds():
    rows = [*(n / 10 for n in range(100)), *(20 + n / 10 for n in range(100))]
    assert compare(rows, [Outage("db", 8000, 11_000, 19_000, 20_000)]) == (1, [])
    assert "rows were accepted" in compare(rows, [Outage("db", 4000, 5000, 19_000, 20_000)])[1][0]
    assert (
        "at most 4.0 s of downtime was reported" in compare(rows, [Outage("db", 16_000, 17_000, 19_000, 20_000)])[1][0]
    )
    assert "at most 0.0 s of downtime was reported" in compare(rows, [])[1][0]


def test_minimum_downtime_does_not_start_at_an_inconclusive_observation():
    chronicle = watching()
    for at in (10_000, 18_000):
        look(chronicle, [], mail(state="waits"), at, idle=False)
    (incident,) = look(chronicle, [], mail("n2"), 19_000)
    assert incident.outages[0].bounds(0, 20_000) == (0, 11_250)


def test_minimum_downtime_ends_before_the_last_down_observation():
    chronicle = watching()
    for at in (10_000, 60_000):
        look(chronicle, [], mail(state="down", is_found_down=True), at, idle=False)
    look(chronicle, [], mail(), 70_000, idle=False)
    (incident,) = look(chronicle, [], mail("n2"), 71_000)
    assert incident.outages[0].bounds(0, 80_000) == (48_000, 63_250)


def test_record_of_the_failed_node_does_not_hide_the_outage():
    earlier = Incident(["n1"], [Step(1000, "n2 lost (it does not hear n1)")], nodes=["n2"], ended=9000)
    outage = Outage("mail", 8000, 15_000, 16_000, 17_000, ("n2",), lost_with="n1")
    steps = [Step(8500, "n2 fenced"), Step(12_000, "n1 lost")]
    later = Incident(["n2"], steps, [outage], ["mail"], ["n2", "n1"], ended=17_000, is_whole=False)
    assert [each.outages for each in merged([earlier, later], 20_000)] == [[], [outage]]


def test_a_password_in_an_exit_reason_is_not_recorded():
    entry = OperationRecorded("n2", "db", "db_last_0", "start", 0, "", "", "", 1, 0, 8, 1, "mysql -uroot -pSword-1")
    assert fact_from_result(Result(1000, entry)).exit_reason == "mysql -uroot -p******"
    entry = OperationRecorded("n2", "db", "db_last_0", "start", 0, "", "", "", 1, 0, 8, 1, "token_id=a passwd=b,c x=1")
    assert fact_from_result(Result(1000, entry)).exit_reason == "token_id=****** passwd=****** x=1"


def test_call_ids_reused_after_a_reboot_do_not_merge_incidents():
    def seen(by, at):
        entry = OperationRecorded("n2", "mail", "mail_last_0", "start", 0, "", "", "", 0, 0, 8, at // 1000, "")
        chronicle = watching(by)
        facts = [NodeLost(at - 2000, "n3", at - 3000), fact_from_result(Result(at, entry))]
        (incident,) = look(chronicle, facts, mail("n2"), at + 250)
        return incident

    accounts = [seen("n1", 100_000), seen("n2", 100_000), seen("n2", 120_000)]
    assert [each.seen_by for each in merged(accounts, 200_000)] == [["n1", "n2"], ["n2"]]


def test_rejoin_before_fencing_completes_does_not_hide_the_outage():
    chronicle = watching("n2")
    look(chronicle, [NodeLost(100_000, "n3", 99_000), NodeJoined(103_000, "n3")], mail(state="waits"), 103_250)
    facts = [fenced(104_000), done(106_000, "start", "n2")]
    (survivor,) = look(chronicle, facts, mail("n2"), 106_250)
    of_the_victim = Incident(["n3"], [Step(104_002, "n3 fenced")], nodes=["n3"], ended=104_002)
    (told,) = merged([of_the_victim, survivor], 200_000)
    assert [step.text for step in told.steps] == ["n3 lost (no heartbeat on any link)", "n3 fenced"]
    assert told.outages[0].bounds(0, 200_000) == (1900, 9000)


def test_paused_node_reports_the_outage_if_no_other_node_can():
    collector = FactCollector(1000)
    view = ViewInstalled(View(1, "n3", (Member("n3", 1),)), Quorum(True, "majority", 1, 1, True), (), (), 0)
    events = [
        (1000, FromHeartbeat(view)),
        (23_000, Paused(13_000)),
        (23_001, FromHeartbeat(ViewLost("this node paused"))),
    ]
    facts = [fact for at, event in events for fact in collector.facts(event, [], document(), at, at)]
    (incident,) = look(watching("n3"), [*facts, done(24_000, "probe", "n3")], mail("n3"), 24_250)
    assert (
        describe_incident(incident, 30_000)
        == "n3 lost (the node paused); mail running on n3 after 1.2 s, downtime at most 17 s"
    )
    assert merged([incident], 30_000) == [incident]
    of_another = seen("n1", 12_000, most=13_000)
    assert merged([incident, msgspec.structs.replace(of_another, ended=24_000)], 30_000)[0].seen_by == ["n1"]


def test_probe_result_is_used_for_a_service_active_only_between_observations():
    def site(node=""):
        parts = tuple(ServicePart(name, (node,) if node else (), False, True, 2000) for name in ("disk", "mail"))
        return Service("site", "runs" if node else "changing", bool(node), "", ("disk", "mail"), parts)

    def of_disk(*arguments):
        return msgspec.structs.replace(done(*arguments), resource="disk")

    chronicle = IncidentBuilder("n1", UnfinishedIncidents(0, ["site"]), 1000)
    look(chronicle, [], site(), 5000, idle=False)
    facts = [of_disk(6000, "probe", "n3"), done(7000, "start", "n3"), NodeLost(20_000, "n3", 19_000)]
    facts += [fenced(21_000), of_disk(22_000, "start", "n2"), done(23_000, "start", "n2")]
    over = look(chronicle, facts, site("n2"), 23_250)
    assert [(each.well_at, each.back_at) for one in over for each in one.outages] == [(1000, 7000), (17_000, 23_000)]


def test_long_record_is_not_replaced_by_an_earlier_outage():
    long = seen("n2", 30_000, most=25_000, is_whole=False)
    long.steps[0].at, long.outages[0].lost_with = 8000, "n3"
    assert len(merged([seen("n1", 10_000), long], 60_000)) == 2


@pytest.mark.parametrize("node", ["n1", "n3"])
def test_no_advice_to_start_a_node_that_rejoined_before_fencing_completed(node):
    facts = [NodeLost(10_000, "n3", 9000), NodeJoined(15_000, "n3")] if node == "n1" else []
    facts += [fenced(16_000), done(17_000, "start", "n2")]
    (incident,) = look(watching(node), facts, mail("n2"), 17_250)
    assert incident.left == []


@pytest.mark.parametrize(("is_whole", "most"), [(True, 3000), (False, 11_000)])
def test_node_that_left_early_does_not_determine_maximum_downtime(is_whole, most):
    later = seen("n1", 10_000, key="a", is_whole=False)
    later.outages = [Outage("mail", 8000, 10_000, 18_000, 19_000, ("n1",), "n1")]
    first = seen("n2", 10_000, key="a", is_whole=is_whole)
    first.outages[0].lost_with = "n1"
    (told,) = merged([later, first], 60_000)
    assert told.outages[0].bounds(0, 60_000) == (500, most)


def test_restarted_controller_recognises_new_members() -> None:
    collector, n1, n2 = FactCollector(1000), Member("n1", 1), Member("n2", 1)
    welcome = Welcome("n1", 1, ("n1", "n2"), ClusterSettings(1000), View(1, "n1", (n1,)), NO_QUORUM, ())
    grown = ViewInstalled(View(2, "n1", (n1, n2)), NO_QUORUM, (), (), 0)

    facts = [fact for each in (welcome, grown) for fact in collector.facts(FromHeartbeat(each), [], document(), 5, 5)]

    assert facts == [NodeJoined(5, "n2")]


@pytest.mark.parametrize(
    ("kind", "node", "more", "is_planned"),
    [
        ("reset", "n3", [], True),
        ("reset", "n2", [], False),
        ("move", "n3", [], False),
        ("reset", "n3", [done(11_500, "start", "n1", "no disk")], False),
        ("reset", "n3", [NodeJoined(11_200, "n3"), NodeLost(11_400, "n3", 11_300, "again")], False),
    ],
)
def test_only_what_a_drill_requested_is_planned(kind, node, more, is_planned):
    reset = [
        DrillChanged(5000, DrillMark("k", kind, node, "root", "n1", 5)),
        NodeLost(10_000, "n3", 9000),
        fenced(11_000),
    ]
    incidents = look(watching(), [*reset, *more, done(12_000, "start", "n2")], mail("n2"), 12_250)
    assert all(each.is_planned for each in incidents) == is_planned
    assert (incidents[0].code == "drill") == ((kind, node) == ("reset", "n3"))


def test_a_stop_that_cannot_be_traced_has_an_unknown_cause_and_is_not_planned():
    facts = [NodeJoined(9900, "n2"), done(10_000, "stop", "n3"), done(10_200, "start", "n2")]
    (incident,) = look(watching(), facts, mail("n2"), 10_250)
    assert (incident.cause, incident.is_planned) == ("cause unknown", False)


def test_the_late_loss_of_a_fenced_node_is_no_second_incident():
    chronicle = watching()
    (incident,) = look(chronicle, [fenced(10_000), done(10_200, "start", "n2")], mail("n2"), 10_250)
    assert (incident.code, look(chronicle, [NodeLost(21_000, "n3", 9000)], mail("n2"), 21_250)) == ("fenced", [])
    (second,) = look(chronicle, [NodeJoined(50_000, "n3"), NodeLost(60_000, "n3", 59_000)], mail("n2"), 60_250)
    assert second.code == "node_lost"


def test_a_fencing_is_one_incident_even_if_a_member_learns_of_it_late():
    def account(node, at):
        return look(watching(node), [Fenced(at, Occurrence(Code.FENCED, "n4"), key="k")], mail("n3"), at + 250)

    assert [each.seen_by for each in merged(account("n1", 10_000) + account("n2", 13_000), 20_000)] == [["n1", "n2"]]


def test_an_isolated_node_does_not_report_the_majority_as_lost():
    majority = Incident(["n2"], [step_of(1000, NodeLost(0, "n1", 0).event)], nodes=["n1"], ended=3000)
    outage = Outage("mail", 0, 0, 15_000, 15_000, ("n3",), "n3")
    isolated = Incident(["n1"], [step_of(1100, NodeLost(0, "n3", 0).event)], [outage], ended=15_000, is_whole=False)
    assert merged([isolated, majority], 20_000) == [majority]


@pytest.mark.parametrize(("witness", "count"), [("n3", 1), ("n2", 2)])
def test_an_isolated_node_cannot_blame_a_node_that_saw_its_loss(witness, count):
    """The isolated node is restarted before it learns that it was the one that was lost."""
    majority = Incident([witness], [step_of(1000, NodeLost(0, "n1", 0).event)], nodes=["n1"], ended=3000)
    outage = Outage("db", 0, 12_000, 12_000, 12_000, ("n3",), "n3")
    isolated = Incident(["n1"], [step_of(1100, NodeLost(0, "n3", 0).event)], [outage], ended=15_000, is_whole=False)
    assert len(merged([isolated, majority], 20_000)) == count


@pytest.mark.parametrize(
    ("text", "code", "node"),
    [
        ("n3 lost (no answer on any link)", "node_lost", "n3"),
        ("n3 lost (it paused)", "node_lost", "n3"),
        ("n3 fenced for root on n1", "fenced", "n3"),
        ("n3 confirmed to be off by root", "confirmed_off", "n3"),
        ("attempt to fence n3 failed (no route (113))", "fencing_failed", "n3"),
        ("attempt to migrate vm on n2 failed (exit code 1)", "operation_failed", "n2"),
        ("monitor of db failed on n2 (it does not run)", "operation_failed", "n2"),
        ("root changed the configuration with crm", "", ""),
    ],
)
def test_steps_of_released_versions_get_codes(tmp_path: Path, text, code, node):
    line = {"seen_by": ["n1"], "steps": [{"at": 1, "text": text}], "ended": 2}
    (tmp_path / storage.ENDED).write_bytes(msgspec.json.encode(line))
    (incident,) = IncidentFiles(tmp_path).account(0).incidents
    reworded = {
        "n3 lost (no answer on any link)": "n3 lost (no heartbeat on any link)",
        "n3 fenced for root on n1": "n3 fenced at the request of root on n1",
    }
    assert (incident.cause, incident.code, incident.steps[0].event.node) == (reworded.get(text, text), code, node)


def test_text_is_rendered_from_the_code_unless_the_code_is_from_a_later_version():
    steps = [Step(1, "old wording", event=Occurrence("fenced", "n3")), Step(2, "a flood", event=Occurrence("flood"))]
    data = msgspec.json.encode({"since": 0, "incidents": [Incident(["n1"], steps)]})
    (incident,) = msgspec.json.decode(data, type=storage.NodeIncidents).incidents
    assert [each.text for each in incident.steps] == ["n3 fenced", "a flood"]


@pytest.mark.parametrize("code", Code)
def test_every_code_has_a_text_and_is_documented(code):
    assert describe(Occurrence(code))
    assert f"`{code}`" in (Path(__file__).parents[4] / "docs/user/incidents.md").read_text()


def test_a_guest_that_went_down_before_this_node_joined_is_no_new_incident():
    assert (
        look(watching(), [NodeLost(5000, "g1", 3000, FENCED, is_guest=True, was_fenced=True)], mail("n3"), 5250) == []
    )


def test_the_start_of_another_replica_does_not_prove_that_the_primary_was_down():
    def primary(*nodes, **more):
        part = ServicePart("mail", nodes, True, True, 2000)
        return Service("mail", "runs" if nodes else "waits", bool(nodes), "", ("mail",), (part,), **more)

    chronicle = IncidentBuilder("n1", UnfinishedIncidents(0), 0)
    look(chronicle, [], primary("n3"), 1000)
    look(chronicle, [], primary(awaited=("n2",)), 5000, idle=False)
    assert [each.service for each in chronicle.open[0].outages] == ["mail"]
    assert look(chronicle, [done(6000, "start", "n1")], primary("n3"), 6250) == []


def test_the_start_of_a_service_whose_state_was_unknown_proves_an_outage():
    chronicle = watching()
    look(chronicle, [], mail(state="unknown"), 5000)
    (incident,) = look(chronicle, [done(60_000, "start", "n3")], mail("n3"), 60_250)
    assert [(each.well_at, each.back_at) for each in incident.outages] == [(2750, 60_000)]


def test_a_stored_recovery_on_the_lost_node_is_discarded():
    true = Outage("mail", 1000, 9000, 9500, 10_000, ("n2",), "n3")
    false = [Outage("mail", 1000, 0, 5300, 5300, ("n3",), "n3"), msgspec.structs.replace(true, well_at=3000)]
    record = Incident(["n2"], [Step(5000, "n3 lost")], false, ended=10_000)
    assert [each.outages for each in merged([record], 20_000)] == [[true]]


def test_the_timeline_of_many_services_stays_short():
    outages = [Outage(f"s{n}", 0, 1000, n * 1000, n * 1000, (f"n{n % 2}",)) for n in range(2, 50)]
    lines = timeline_lines(Incident(["n1"], [Step(1000, "n3 lost")], [*outages, Outage("db", 0)]), 50_000)
    assert len(lines) == 4
    assert lines[1].endswith("more recovered on n0, downtime 1 to 48 s")
    assert lines[3].strip() == "now  db still down, downtime at most 50 s so far"


def test_slow_operations_do_not_turn_a_restart_into_a_lasting_stop():
    chronicle, stopping = watching(), Service("mail", "off", False, "", ("mail",))
    look(chronicle, [], stopping, 10_000)
    stopped = msgspec.structs.replace(stopping, is_stop_complete=True)
    look(chronicle, [done(410_000, "stop", "n3", took=400_000)], stopped, 410_250)
    look(chronicle, [], mail(), 420_000, idle=False)
    (incident,) = look(chronicle, [done(820_000, "start", "n3", took=400_000)], mail("n3"), 820_250)
    assert (incident.is_planned, incident.outages[0].bounds(0, 900_000)) == (True, (10_000, 810_000))
