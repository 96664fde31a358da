"""Fencing times reported to DLM. Fencing covers only earlier failures, as measured by the local clock."""

import pytest
from msgspec.structs import replace

from ipc.time_units import Milliseconds, WallSeconds
from stonith.last_fencing_times import Instant, LastFencingTimes
from stonith.messages import FenceRecord, FencingState

WALL = 1_800_000_000
RECORD = FenceRecord(
    "k", "N2", "reboot", FencingState.SUCCESS, "n3", "crmd", "n3", "power", WallSeconds(WALL + 9000),
    WallSeconds(WALL + 9001), life=5,
)  # fmt: skip
"""By a clock that is hours ahead."""


def at(second: int, set_by: int = 0) -> Instant:
    return Instant(Milliseconds(second * 1000), WallSeconds(WALL + second + set_by))


def lost() -> LastFencingTimes:
    past = LastFencingTimes("n1")
    past.members_changed({"n1": 1, "n2": 5}, at(0))
    past.members_changed({"n1": 1}, at(10))
    return past


def test_fencing_covers_failures_up_to_when_it_was_observed() -> None:
    past = lost()
    assert past.until("n2", at(11)) == 0
    past.recorded(RECORD, at(12))
    assert (past.until("n2", at(50)), past.until("n3", at(50))) == (WALL + 12, 0)


@pytest.mark.parametrize(
    "other", [{"state": FencingState.FAILED}, {"state": FencingState.PENDING}, {"action": "on"}, {"life": 4}]
)
def test_only_fencing_of_the_lost_incarnation_is_reported(other) -> None:
    past = lost()
    past.recorded(replace(RECORD, **other), at(12))
    assert past.until("n2", at(13)) == 0


def test_history_entry_covers_failures_up_to_the_observed_departure() -> None:
    past, new = lost(), LastFencingTimes("n1")
    new.members_changed({"n1": 1}, at(20))
    for each in (past, new):
        each.recorded(RECORD, None)
    assert (past.until("n2", at(30)), new.until("n2", at(30))) == (WALL + 10, 0)


def test_fencing_covers_the_failure_that_it_caused() -> None:
    past = LastFencingTimes("n1")
    past.members_changed({"n1": 1, "n2": 5}, at(0))
    past.recorded(RECORD, at(3))
    past.members_changed({"n1": 1}, at(10))
    assert past.until("n2", at(11)) == WALL + 10


def test_fencing_covers_the_past_failure_of_a_rejoined_node_but_not_the_next() -> None:
    past = lost()
    past.recorded(RECORD, at(12))
    past.members_changed({"n1": 1, "n2": 6}, at(12))
    assert past.until("n2", at(12)) == WALL + 12
    past.members_changed({"n1": 1}, at(12))
    assert past.until("n2", at(12)) == 0


def test_absent_node_does_not_know_departure_times() -> None:
    past = LastFencingTimes("n1")
    past.members_changed({"n1": 1, "n2": 5}, at(0))
    past.members_changed({"n1": 2}, at(100))
    past.recorded(RECORD, None)
    assert past.until("n2", at(101)) == 0


@pytest.mark.parametrize("set_by", [-3600, 3600])
def test_clock_change_does_not_move_fencing_after_a_later_failure(set_by: int) -> None:
    past = lost()
    past.recorded(RECORD, at(12))
    assert 0 < past.until("n2", at(31, set_by)) < at(30, set_by).wall
