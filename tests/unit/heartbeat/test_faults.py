"""Random fault schedules, and a check that they detect a deliberately broken core."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from heartbeat.events import Persist
from heartbeat.views.durable_state import DurableStateTracker
from heartbeat.views.membership import Membership
from heartbeat.views.membership_agreement import Agreement
from tests.seeds import BULK
from tests.unit.heartbeat.faults import live_through

SEEDS = 2000 if BULK else 200
SEEDS_THAT_FAILED = (392, 575, 1149, 4990)
"""Rival proposers that kept each other's voters waiting; a slow disk that was taken for a refusal."""


@pytest.mark.slow
def test_random_faults_preserve_the_invariants_and_converge_to_one_view() -> None:
    for seed in range(SEEDS):
        live_through(seed)


@pytest.mark.parametrize("seed", SEEDS_THAT_FAILED)
def test_regression_seeds_pass(seed: int) -> None:
    live_through(seed)


def votes_without_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(DurableStateTracker, "covers", lambda promises, number: True)
    monkeypatch.setattr(DurableStateTracker, "reserve", lambda promises, number: [])


def votes_twice_for_a_number(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Agreement, "may_vote", lambda agreement, number: True)


def uses_a_generation_again(monkeypatch: pytest.MonkeyPatch) -> None:
    def begin_life(promises: DurableStateTracker, *_) -> Persist:
        asked = promises.asked
        state = replace(asked, generation=max(1, asked.generation), voted=asked.voted + 16)
        return promises._save(state)  # noqa: SLF001

    monkeypatch.setattr(DurableStateTracker, "allocate_generation", begin_life)


def believes_any_origin(monkeypatch: pytest.MonkeyPatch) -> None:
    objection = Membership._rejection_reason  # noqa: SLF001
    monkeypatch.setattr(
        Membership,
        "_rejection_reason",
        lambda *arguments: None if (reason := objection(*arguments)) == "origin" else reason,
    )


@pytest.mark.parametrize(
    "break_core",
    [votes_without_disk, votes_twice_for_a_number, uses_a_generation_again, believes_any_origin],
)
def test_a_broken_core_is_caught(
    break_core: Callable[[pytest.MonkeyPatch], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    break_core(monkeypatch)
    with pytest.raises(AssertionError):
        live_through_many(200)


def live_through_many(seeds: int) -> None:
    for seed in range(seeds):
        live_through(seed)
