"""The linearizability checker rejects invalid client histories and accepts those of real seeds."""

import pytest

from lab.simulator.scenario import LINEARIZABILITY_SEEDS
from tests.drivers.simulator.__main__ import failures, run_many, summary, unreached
from tests.drivers.simulator.linearizability import Read, Write, wrong_reads, wrong_writes
from tests.seeds import BULK
from tests.simulation.fresh_seeds import JOBS, run_fresh

pytestmark = pytest.mark.simulation


def write(entry, asked, answered, outcome="acknowledged", **more):
    return Write(0, "n1", entry, asked, outcome=outcome, answered=answered, **more)


def read(at, found, *, controller=1, joined=True, kept_aside=0):
    return Read(0, "n1", at, tuple(found), (0, len(found), 0), controller, joined, kept_aside)


@pytest.mark.parametrize(
    ("writes", "end", "words"),
    [
        ([write("a", 1, 3), write("b", 2, 4)], "0ba", ""),
        ([write("a", 1, 2), write("b", 3, 4)], "0ba", "a was acknowledged before b was requested"),
        ([write("a", 1, 2, "unknown"), write("b", 3, 4)], "0ba", ""),
        ([write("a", 1, 2, "unknown")], "0", ""),
        ([write("a", 1, 2)], "0", "is lost"),
        ([write("a", 1, 2, "refused")], "0a", "every write of it was refused"),
        ([write("a", 1, 3), write("b", 2, 4, after="0")], "0ab", "was conditional on following 0"),
        ([write("a", 1, 3), write("b", 2, 4, found=("0", "b"))], "0ab", "does not match the final list"),
        ([write("a", 1, 2, alone=True)], "0", "neither the final list nor a conflicting copy"),
        ([write("kept", 1, 2, alone=True)], "0", ""),
        ([write("kept", 1, 2)], "0", "is lost"),
    ],
)
def test_writes_are_checked_against_the_final_list(writes, end, words):
    found = list(wrong_writes(writes, tuple(end), "kept".__eq__))
    assert [words in each for each in found] == ([True] if words else [])


@pytest.mark.parametrize(
    ("reads", "words"),
    [
        ([read(1, "0"), read(4, "0a"), read(5, "0ab")], ""),
        ([read(4, "0")], "without its own acknowledged write a"),
        ([read(1, "0", joined=False), read(4, "0", joined=False)], "without its own acknowledged write a"),
        ([read(4, "0ab"), read(5, "0a")], "version (0, 2, 0)"),
        ([read(4, "0ab"), read(5, "0a", kept_aside=1)], ""),
        ([read(4, "0a"), read(5, "0", joined=False, kept_aside=1)], "that it had read before"),
        ([read(4, "0a"), read(5, "0", controller=2, joined=False)], ""),
        ([read(4, "0a"), read(5, "0", controller=2)], "without its own acknowledged write a"),
    ],
)
def test_reads_are_checked_against_earlier_reads_and_own_writes(reads, words):
    found = list(wrong_reads([write("a", 2, 3)], reads))
    assert [words in each for each in found] == ([True] if words else [])


@pytest.mark.long(seconds=20, watches=("cib/replica.py", "cib/replication/", "lab/simulator/"))
@pytest.mark.timeout(0)
def test_seeds_satisfy_all_invariants_and_cover_the_required_events():
    seeds = LINEARIZABILITY_SEEDS
    results = run_fresh("histories", 300, seeds) if BULK else run_many(seeds[:20], JOBS, None)
    assert not failures(results), summary(failures(results))
    assert not unreached(results)
