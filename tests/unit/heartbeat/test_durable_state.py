"""Generations and view numbers are persisted before they are used."""

from heartbeat.events import DurableState
from heartbeat.views.durable_state import RESERVE, DurableStateTracker

SAVED = DurableState(generation=4, voted=20, nodes=("a", "b"))


def test_incarnation_starts_above_all_used_generations_and_view_numbers() -> None:
    promises = DurableStateTracker(SAVED)
    persist = promises.allocate_generation()
    assert persist.state == DurableState(generation=5, voted=20 + RESERVE, nodes=("a", "b"))
    assert promises.synced == SAVED


def test_view_number_is_reserved_only_once_persisted() -> None:
    promises = DurableStateTracker(SAVED)
    persist = promises.allocate_generation()
    assert not promises.covers(21)
    promises.persisted(persist.token)
    assert promises.covers(21)
    assert promises.covers(20 + RESERVE)
    assert not promises.covers(21 + RESERVE)


def test_reserve_is_extended_once_before_it_runs_out() -> None:
    promises = DurableStateTracker(SAVED)
    promises.persisted(promises.allocate_generation().token)
    assert promises.reserve(20 + RESERVE // 2) == []
    (persist,) = promises.reserve(21 + RESERVE // 2)
    assert persist.state.voted == 21 + RESERVE // 2 + RESERVE
    assert promises.reserve(21 + RESERVE // 2) == []


def test_later_write_includes_earlier_changes() -> None:
    promises = DurableStateTracker(SAVED)
    first, second = promises.allocate_generation(), promises.save_voters(("a", "b", "c"))
    promises.persisted(second.token)
    assert promises.synced == DurableState(generation=5, voted=20 + RESERVE, nodes=("a", "b", "c"))
    promises.persisted(first.token)
    assert promises.synced.nodes == ("a", "b", "c")


def test_unknown_write_token_reserves_nothing() -> None:
    promises = DurableStateTracker(SAVED)
    promises.allocate_generation()
    promises.persisted(77)
    assert promises.synced == SAVED
