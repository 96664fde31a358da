"""Scripted cases for the core of the postgresql agent."""

import pytest
from msgspec.structs import replace

from ocf.postgres import config_text
from ocf.postgres.promotion_rules import NEVER, judge
from ocf.postgres.records import Position, Record, Report, State, parse_record, parse_report, slot_name
from ocf.postgres.repair_rules import Repair, Wal, choose_repair, parse_history
from ocf.postgres.sync_rules import Mode, Situation, Slot, next_step, wait_set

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


@pytest.mark.parametrize(
    ("own", "facts", "expected"),
    [
        (Wal((), Position(1, 40)), {}, Repair.NONE),
        (Wal((), Position(1, 30)), {"lacks_wal": True}, Repair.CLONE),
        (Wal((), Position(1, 41)), {}, Repair.REWIND),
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
    assert config_text.without_settings("Port=1\nports=2\n", {"port"}) == "# Port=1\nports=2\n"


def test_comments_end_with_their_line():
    assert config_text.parse_settings("# don't; a=1\r\nb=2  # c=3\nd='#'") == {"b": "2", "d": "#"}
    assert "trust" not in config_text.format_hba("u", "r", "all", "# was; host all all all trust", "")


@pytest.mark.parametrize("text", ["work_mem", "work_mem='8", "port=1", "synchronous_commit=off", "wal_level=minimal"])
def test_rejected_settings(text):
    with pytest.raises(ValueError, match=text.partition("=")[0]):
        config_text.parse_settings(text)
