"""The rotation of long tests."""

from tests.turns import Long, choose

TESTS = [Long(f"test_{number:02}", 60, (f"package{number}/",)) for number in range(12)]


def test_machines_without_history_advance_by_a_whole_batch():
    runs = [choose([*TESTS, Long("test_longest", 900, ())], ["package0/a.py"], turn, 240) for turn in range(5)]
    assert all(len(run) == 4 or run == {"test_longest"} for run in runs)
    assert len(set().union(*runs)) == 13


def test_least_recently_passed_tests_run_first():
    passed, runs = {}, []
    for now in range(1, 7):
        runs.append(choose(TESTS, [], 0, 240, passed))
        passed |= dict.fromkeys(runs[-1], now)
    assert len(set().union(*runs[:3])) == len(TESTS)
    assert runs[3:] == runs[:3]


def test_a_test_that_watches_a_changed_file_runs_out_of_turn():
    assert choose(TESTS, ["package7/a.py", "README.md"], 0, 240) == {"test_00", "test_01", "test_02", "test_07"}


def test_no_test_runs_without_a_budget():
    assert choose(TESTS, ["package7/a.py"], 0, 0) == set()
