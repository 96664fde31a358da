"""Scripted cases for the core of the postgresql agent."""

import pytest
from msgspec.structs import replace

from ocf.postgres import config_text, hba_text
from ocf.postgres.hba_text import Block
from ocf.postgres.promotion_rules import NEVER, OwnWal, after_unsupervised_run, judge
from ocf.postgres.records import (
    Position,
    Record,
    Report,
    State,
    directory_key,
    former_name,
    parse_record,
    parse_report,
    slot_name,
)
from ocf.postgres.repair_rules import Repair, Wal, can_send_wal, choose_repair, parse_history
from ocf.postgres.sync_rules import Mode, Situation, Slot, is_confirmed, next_step, wait_set

RECORD = Record(generation=4, system_id="7", primary="a", holders={"a": "x", "b": "y"}, floor=Position(2, 50))
FORK = (Position(1, 40),)


def at(lsn, **changes):
    return replace(Report(State.STANDBY, "new", 0, Position(2, lsn), 4, "7"), **changes)


def test_stored_text():
    text = "generation=4 primary=a holders=a:x,b:y revoked=c floor=2:0/32 system=7 lineage=1 forced_from=2"
    record = replace(RECORD, revoked=("c",), lineage=1, forced_from=2)
    assert (str(record), parse_record(f"{text} later=1")) == (text, record)
    assert parse_report(str(at(5 << 32, lineage=0))) == at(5 << 32, lineage=0)
    assert [parse_record(bad) for bad in ("", text.replace("0/32", "x"), text.replace("a:x", "a"))] == [None] * 3


def test_slot_names_are_valid_and_distinct():
    names = {slot_name(node) for node in ("db-1", "db.1", "db_1", "DB_1", "x" * 70, "x" * 71)}
    assert len(names) == 6
    assert all(name.isidentifier() and name.islower() and len(name) < 64 for name in names)


@pytest.mark.parametrize(
    ("record", "reports", "reason"),
    [
        (RECORD, {"a": at(60), "b": at(60)}, ""),
        (RECORD, {"a": at(60), "b": Report(State.EMPTY)}, ""),
        (RECORD, {"a": at(60), "b": at(60, generation=3)}, "waiting for the instance on b"),
        (RECORD, {"a": at(40), "b": at(40)}, "the primary had reached 2:0/32"),
        (replace(RECORD, holders={"a": "x"}), {"a": at(60), "b": at(70)}, "newer data on b"),
        (replace(RECORD, holders={"b": "y"}), {"a": at(60)}, "the current data is on b"),
        (replace(RECORD, holders={"b": "y"}, revoked=("a",)), {"a": at(60), "b": Report(State.EMPTY)}, "missing there"),
        (RECORD, {"a": at(60), "b": at(60), "c": Report(State.STARTING)}, "waiting for the instance on c"),
        (None, {"a": at(60), "b": at(70, system_id="8")}, ""),
        (None, {"a": at(60), "b": at(70)}, "newer data on b"),
        (None, {"a": at(60), "b": Report(State.STARTING)}, "waiting for the instance on b"),
        (None, {"a": at(60, lineage=0)}, "no record"),
    ],
)
def test_promotion_without_a_token(record, reports, reason):
    verdict = judge("a", record, reports, "a", is_cib_current=True)
    assert reason in verdict.reason
    assert (verdict.score == NEVER) == bool(reason)
    assert judge("a", record, reports, "a", is_cib_current=False).score == NEVER


def stopped_at(timeline, lsn, **changes):
    return replace(Report(State.STOPPED, system_id="7", checkpoint=Position(timeline, lsn)), **changes)


@pytest.mark.parametrize(
    ("node", "was_stopped", "other", "is_promotable"),
    [
        ("a", True, at(70), True),
        ("a", True, stopped_at(3, 55), False),
        ("a", True, stopped_at(1, 10, lineage=1), False),
        ("a", True, stopped_at(3, 55, system_id="8"), True),
        ("b", False, at(70), True),
        ("b", False, stopped_at(3, 55), False),
        ("b", False, at(70, position=Position(3, 70), is_unsupervised=True), True),
        ("b", True, at(60), True),
        ("b", True, at(70), False),
        ("b", True, stopped_at(2, 55), True),
        ("b", True, stopped_at(2, 70), False),
        ("b", True, Report(State.STARTING), False),
    ],
)
def test_a_token_does_not_outrank_later_data(node, was_stopped, other, is_promotable):
    reports = {node: at(60, token=RECORD.holders[node]), "c": parse_report(str(other))}
    verdict = judge(node, RECORD, reports, "a", is_cib_current=True, was_stopped=was_stopped)
    assert (verdict.score != NEVER) == is_promotable


def test_a_renamed_database_is_found_by_its_identifier_or_else_its_directory():
    orphans = {"old": str(replace(RECORD, directory=directory_key("/data"))), "other": "invalid"}
    cases = [("7", "/moved"), ("8", "/data"), ("", "/data/"), ("", "/moved")]
    assert [former_name(orphans, *each) for each in cases] == ["old", "", "old", ""]


@pytest.mark.parametrize(
    ("own", "facts", "expected"),
    [
        (Wal((), Position(1, 40)), {}, Repair.NONE),
        (Wal((), Position(1, 30)), {"lacks_wal": True}, Repair.CLONE),
        (Wal((), Position(1, 41)), {}, Repair.REWIND),
        (Wal((), Position(1, 41)), {"is_unsupervised": True, "has_same_wal": True}, Repair.CLONE),
        (Wal((), Position(1, 40)), {"is_unsupervised": True, "has_same_wal": True}, Repair.NONE),
        (Wal((), Position(1, 40)), {"is_unsupervised": True}, Repair.CLONE),
        (Wal((), Position(1, 40)), {"has_same_wal": False}, Repair.CLONE),
        (Wal((), Position(1, 41)), {"failed_rewinds": 3}, Repair.CLONE),
        (Wal(FORK, Position(2, 91)), {}, Repair.CLONE),
        (Wal((Position(1, 39),), Position(2, 50)), {}, Repair.CLONE),
        (Wal((*FORK, Position(2, 50)), Position(3, 60)), {}, Repair.CLONE),
        (Wal((), Position(1, 40)), {"lineage": 0}, Repair.NONE),
        (Wal((), Position(1, 41)), {"lineage": 0}, Repair.CLONE),
        (Wal(FORK, Position(2, 50)), {"lineage": 0}, Repair.CLONE),
    ],
)
def test_repair(own, facts, expected):
    primary = Wal(parse_history("# note\n\n1\t0/28\tno recovery target specified\n"), Position(2, 90))
    assert choose_repair(own, primary, replace(RECORD, lineage=1, forced_from=1), **{"lineage": 1} | facts) is expected


@pytest.mark.parametrize(
    ("files", "start", "expected"),
    [
        ([(1, 6), (1, 7), (2, 7), (3, 7)], Position(1, 650), True),
        ([(1, 7), (2, 7), (3, 7)], Position(1, 650), False),
        ([(1, 6), (1, 7), (3, 7)], Position(1, 650), False),
        ([(1, 7), (3, 7)], Position(1, 710), False),
        ([(3, 7)], Position(1, 720), True),
        ([(3, 7)], Position(2, 730), True),
        ([(3, 7)], Position(3, 790), True),
    ],
)
def test_wal_files_that_a_standby_needs(files, start, expected):
    primary = Wal((Position(1, 720), Position(2, 750)), Position(3, 790))
    names = [f"{timeline:08X}{number:016X}" for timeline, number in files]
    assert can_send_wal(primary, names, 100, start) is expected


def test_asynchronous_standby_is_revoked_beyond_the_lag_limit():
    now = Situation(
        node="a", token="x", mode=Mode.ASYNC, max_lag=10, position=Position(2, 60), standby_names="", reports={},
        slots={slot_name("b"): Slot(False, 50)}, nodes=["a", "b"], available=["a", "b"], record=RECORD,
    )  # fmt: skip
    assert next_step(now) is None
    assert next_step(replace(now, max_lag=9)).record.revoked == ("b",)
    assert next_step(replace(now, mode=Mode.SYNC)).record.revoked == ("b",)


@pytest.mark.parametrize("value", ["*", "ANY 1 (pacekeeper_a, pacekeeper_b)", "FIRST 1 (pacekeeper_a, pacekeeper_b)"])
def test_other_standby_names_guarantee_no_standby(value):
    assert wait_set(value, ["a", "b"]) == []


def test_settings():
    settings = config_text.parse_settings("Work_Mem = 8MB;\r\narchive_command='a; echo ''\\b''';")
    assert config_text.format_settings(settings) == "work_mem = '8MB'\narchive_command = 'a; echo ''\\\\b'''\n"
    assert config_text.values_in(config_text.format_settings(settings)) == settings


def test_comments_end_with_their_line():
    assert config_text.parse_settings("# don't; a=1\r\nb=2  # c=3\nd='#'") == {"b": "2", "d": "#"}
    assert config_text.split_entries("# was; host all all all trust", '"') == []


@pytest.mark.parametrize("text", ["work_mem", "work_mem='8", "port=1", "synchronous_commit=off", "wal_level=minimal"])
def test_rejected_settings(text):
    with pytest.raises(ValueError, match=text.partition("=")[0]):
        config_text.parse_settings(text)


def marked(lsn, timeline=2):
    return at(lsn, position=Position(timeline, lsn), is_unsupervised=True)


@pytest.mark.parametrize(
    ("record", "reports", "wal", "conflicts", "is_promoted"),
    [
        (RECORD, {"a": marked(70), "b": at(60)}, OwnWal(FORK, ["b"]), (), True),
        (RECORD, {"a": marked(70), "b": at(60)}, OwnWal(FORK), ("b",), False),
        (RECORD, {"a": at(70), "b": marked(60)}, OwnWal(FORK), ("b",), False),
        (RECORD, {"a": at(60), "b": marked(70)}, OwnWal(FORK), (), False),
        (RECORD, {"a": at(60), "b": at(60), "c": marked(55, 3)}, OwnWal(FORK, ["b"]), ("c",), False),
        (RECORD, {"a": at(60), "b": Report(State.REFUSED, is_unsupervised=True)}, OwnWal(FORK), ("b",), False),
        (RECORD, {"a": at(60), "b": Report(State.REFUSED)}, OwnWal(FORK), (), True),
        (replace(RECORD, holders={"a": "x"}), {"a": marked(48, 3)}, OwnWal((*FORK, Position(2, 45))), ("a",), False),
        (replace(RECORD, holders={"a": "x"}), {"a": marked(58, 3)}, OwnWal((*FORK, Position(2, 55))), (), True),
    ],
)
def test_promotion_after_manual_changes(record, reports, wal, conflicts, is_promoted):
    verdict = judge("a", record, reports, "a", is_cib_current=True, wal=wal)
    assert (verdict.conflicts, verdict.score != NEVER) == (conflicts, is_promoted)


def test_only_a_running_primary_on_another_node_keeps_the_tokens():
    running = {"a": Report(State.PRIMARY)}
    assert after_unsupervised_run(RECORD, "b", running, 2) is RECORD
    assert after_unsupervised_run(RECORD, "b", running, 3) == replace(RECORD, generation=5, used_timeline=3)
    for node, reports in (("a", running), ("b", {})):
        assert parse_record(str(after_unsupervised_run(RECORD, node, reports, 0))).holders == {"a": "", "b": ""}


def primary_with(slot, **changes):
    now = Situation(
        node="a", token="x", mode=Mode.SYNC, max_lag=10, position=Position(2, 60), slots={slot_name("b"): slot},
        standby_names="FIRST 1 (pacekeeper_b)", reports={"b": Report(State.STANDBY, "y")}, nodes=["a", "b"],
        available=["a", "b"], record=RECORD,
    )  # fmt: skip
    return replace(now, **changes)


def test_a_disconnected_standby_stays_a_holder_after_a_start_and_while_reloads_fail():
    slot = Slot(False, 50)
    assert next_step(primary_with(slot)).record.revoked == ("b",)
    assert next_step(primary_with(slot, has_just_started=True)) is None
    assert next_step(primary_with(slot, can_reload=False)) is None
    assert next_step(primary_with(slot, has_just_started=True, available=["a"])).record.revoked == ("b",)
    assert next_step(primary_with(slot, can_reload=False, standby_names="")).record.revoked == ("b",)


@pytest.mark.parametrize(
    ("replayed", "before", "expected"), [(60, 60, True), (55, 50, True), (55, 55, False), (70, 70, False)]
)
def test_only_replay_confirms_a_primary(replayed, before, expected):
    assert is_confirmed(primary_with(Slot(True, 60, replayed=replayed)), {slot_name("b"): before}) is expected


def test_auto_conf_keeps_or_reports_the_values_of_alter_system():
    def update(text, applied, enforced, offered):
        new = config_text.update_auto_conf(text, applied, enforced, offered)
        return config_text.values_in(new), config_text.overridden_in(new)

    text = "# header\r\nport = '1'\r\nWork_Mem 8MB # mine\r\nold = 'x'\r\n"
    assert update(text, {"old": "x"}, {"port": "2"}, {}) == ({"port": "2", "work_mem": "8MB"}, ["port"])
    assert update(text, {"port": "1", "old": "y"}, {"port": "2"}, {}) == (
        {"port": "2", "work_mem": "8MB", "old": "x"},
        [],
    )
    assert update(text, {"work_mem": "4MB"}, {}, {"work_mem": "4MB"})[0]["work_mem"] == "8MB"
    assert update(text, {"work_mem": "4MB"}, {}, {"work_mem": "5MB"})[1] == ["work_mem"]
    assert config_text.update_auto_conf(text, {}, {"port": "1"}, {}) == text


def test_merge_changes_only_the_named_settings():
    merged = config_text.merge_settings("a=1; b='x; y'; c=3", "A = 2; c=DEFAULT; d=4")
    assert config_text.parse_settings(merged) == {"a": "2", "b": "x; y", "d": "4"}
    with pytest.raises(ValueError, match="port is managed"):
        config_text.merge_settings("", "port=1")


@pytest.mark.parametrize(
    "own", ["local all @admins peer\n", "# caf\udce9\r\ninclude more.conf\r\n", "local all all peer"]
)
def test_the_block_leaves_the_rest_of_pg_hba_conf_alone(own):
    block = Block({"n1": ("192.0.2.1", "2001:db8::1")}, ("host all all all md5",), needs_tls=True)
    text = hba_text.with_block(hba_text.with_block(own, Block(), "u", "r", "all"), block, "u", "r", "members")
    assert text.endswith(f"# END Pacekeeper\n{own}")
    assert hba_text.parse_block(text) == block
    assert (
        text.index('hostssl replication,postgres "r" 192.0.2.1/32') < text.index('"r" all reject') < text.index("md5")
    )
    converted = text.replace("\r", "").replace("\n", "\r\n")
    assert hba_text.with_block(converted, hba_text.parse_block(converted), "u", "r", "members") == converted
