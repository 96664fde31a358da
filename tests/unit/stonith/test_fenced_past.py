"""What the lock manager may be told: a fencing counts for the failures before it, by this node's clock alone."""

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


def test_a_fencing_counts_until_it_was_witnessed() -> None:
    past = lost()
    assert past.until("n2", at(11)) == 0
    past.recorded(RECORD, at(12))
    assert (past.until("n2", at(50)), past.until("n3", at(50))) == (WALL + 12, 0)


@pytest.mark.parametrize(
    "other", [{"state": FencingState.FAILED}, {"state": FencingState.PENDING}, {"action": "on"}, {"life": 4}]
)
def test_nothing_but_the_end_of_the_lost_life_counts(other) -> None:
    past = lost()
    past.recorded(replace(RECORD, **other), at(12))
    assert past.until("n2", at(13)) == 0


def test_history_counts_only_until_its_life_was_seen_to_leave() -> None:
    past, new = lost(), LastFencingTimes("n1")
    new.members_changed({"n1": 1}, at(20))
    for each in (past, new):
        each.recorded(RECORD, None)
    assert (past.until("n2", at(30)), new.until("n2", at(30))) == (WALL + 10, 0)


def test_a_fencing_that_made_the_node_fail_counts_until_that_is_noticed() -> None:
    past = LastFencingTimes("n1")
    past.members_changed({"n1": 1, "n2": 5}, at(0))
    past.recorded(RECORD, at(3))
    past.members_changed({"n1": 1}, at(10))
    assert past.until("n2", at(11)) == WALL + 10


def test_a_node_that_is_back_stays_fenced_of_its_failure_but_not_of_the_next() -> None:
    past = lost()
    past.recorded(RECORD, at(12))
    past.members_changed({"n1": 1, "n2": 6}, at(12))
    assert past.until("n2", at(12)) == WALL + 12
    past.members_changed({"n1": 1}, at(12))
    assert past.until("n2", at(12)) == 0


def test_who_was_away_does_not_know_when_a_life_left() -> None:
    past = LastFencingTimes("n1")
    past.members_changed({"n1": 1, "n2": 5}, at(0))
    past.members_changed({"n1": 2}, at(100))
    past.recorded(RECORD, None)
    assert past.until("n2", at(101)) == 0


@pytest.mark.parametrize("set_by", [-3600, 3600])
def test_a_clock_that_is_set_makes_no_fencing_newer_than_a_later_failure(set_by: int) -> None:
    past = lost()
    past.recorded(RECORD, at(12))
    assert 0 < past.until("n2", at(31, set_by)) < at(30, set_by).wall
