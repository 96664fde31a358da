"""Runs the regression seeds, and sets of seeds that must cover all required events."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from lab.simulator.scenario import (
    COMBINED,
    FIRST_OF_TWO,
    FIRST_WITH_COINCIDENCES,
    FIRST_WITH_MISBEHAVIOUR,
    FIRST_WITH_ROUTINES,
    FIRST_WITH_WATCHDOGS,
    SEEDS,
    make,
)
from tests.drivers.simulator.__main__ import failures, run_many, summary, unreached
from tests.drivers.simulator.runner import run_seed
from tests.results import FILE_VARIABLE
from tests.seeds import BULK
from tests.simulation.fresh_seeds import JOBS, run_fresh

pytestmark = pytest.mark.simulation

ORDINARY_SEEDS = (
    *range(1000, 1008),
    *range(FIRST_WITH_MISBEHAVIOUR + 1000, FIRST_WITH_MISBEHAVIOUR + 1012),
    *range(FIRST_WITH_WATCHDOGS + 1000, FIRST_WITH_WATCHDOGS + 1008),
    *range(FIRST_OF_TWO + 1000, FIRST_OF_TWO + 1004),
    *range(FIRST_WITH_ROUTINES + 1000, FIRST_WITH_ROUTINES + 1012),
    *range(FIRST_WITH_COINCIDENCES, FIRST_WITH_COINCIDENCES + 7),
)
"""Some of each kind."""
BULK_SEEDS = 10_000
REGRESSIONS = [int(line.split("#")[0]) for line in (Path(__file__).parent / "regressions.txt").read_text().splitlines()]
NEWEST = 10
"""So many of them are in every run. The others' faults have tests of their own, and they run in turn."""
IN_TURN = [pytest.param(seed, marks=[pytest.mark.long(seconds=4), pytest.mark.bulk]) for seed in REGRESSIONS[:-NEWEST]]


@pytest.mark.parametrize("seed", [*IN_TURN, *REGRESSIONS[-NEWEST:]])
def test_a_regression_seed_satisfies_all_invariants(seed: int) -> None:
    result = run_seed(seed)
    assert not result.broken, result.broken


@pytest.mark.timeout(0)
@pytest.mark.bulk
def test_seeds_satisfy_all_invariants_and_cover_the_required_events() -> None:
    """The same ones in every ordinary run; with `--bulk`, and by `python -m tests.drivers.simulator`, fresh ones."""
    results = run_fresh("plain", BULK_SEEDS, range(SEEDS)) if BULK else run_many(ORDINARY_SEEDS, JOBS, None)
    sys.stderr.write(summary(results))
    assert not failures(results), summary(failures(results))
    assert not unreached(results)


@pytest.mark.timeout(0)
@pytest.mark.bulk
def test_combined_seeds_satisfy_all_invariants_and_cover_the_required_events() -> None:
    seeds = [COMBINED[each] for each in (4, 11, 12, 14, 29, 57)]
    results = run_fresh("combined", BULK_SEEDS // 20, COMBINED) if BULK else run_many(seeds, JOBS, None)
    assert not failures(results), summary(failures(results))
    assert not unreached(results)


def test_an_interrupted_bulk_run_keeps_its_finished_seeds(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv(FILE_VARIABLE, str(tmp_path / "simulation.jsonl"))
    run_fresh("plain", 1, range(7, 8))
    assert [result.seed for result in run_fresh("plain", 2, range(8, 9))] == [7, 8]


def test_scenarios_meet_the_minimum_difficulty() -> None:
    scenarios = [make(seed) for seed in range(500)]
    assert {len(scenario.nodes) for scenario in scenarios} == {2, 3, 5}
    assert sum(len(scenario.faults) for scenario in scenarios) / len(scenarios) >= 8
    assert sum(scenario.fencing for scenario in scenarios) / len(scenarios) >= 0.7


def test_a_seed_replays_exactly_whatever_the_hash_seed() -> None:
    digests = set()
    for hash_seed in ("1", "2"):
        output = subprocess.run(
            [sys.executable, "-m", "lab.simulator", "--seed", "7"],
            env={**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(Path(__file__).parents[2])},
            capture_output=True,
            text=True,
            check=False,
        ).stdout
        digests.add(output)
    assert len(digests) == 1, digests
