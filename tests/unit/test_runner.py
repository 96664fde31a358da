"""The test runner retries only timeouts and setup errors, selects suites, and resumes a full run."""

import subprocess

import pytest

from tests import allowed_skips, parallel_labs, run, selection, turns

HEADER = """
import pathlib, pytest, time
def first_time(name="mark"):
    mark = pathlib.Path(__file__).with_name(name)
    first = not mark.exists()
    mark.touch()
    return first
"""


@pytest.fixture
def run_suite(tmp_path, monkeypatch):
    """Return a function that runs a test module as a stage, and returns the stage's outcome."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(run.ROOT))
    monkeypatch.setattr(run, "ROOT", tmp_path)
    monkeypatch.setattr(run, "LAST_RESULTS", tmp_path / "last")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -p tests.conftest\n")

    def run_module(
        source, suite="standard", directory="results", options=(), strict_skips=False, pytest=run.pytest, deadline=None
    ):
        (tmp_path / "test_it.py").write_text(HEADER + source)
        (tmp_path / directory).mkdir(exist_ok=True)
        stage = run.Stage("it", pytest(*options, "test_it.py"), True, 1, long_s=10)
        runner = run.Runner(suite, tmp_path / directory, True, strict_skips, run.last_failures(suite), deadline)
        (outcome,) = runner.run_stages([stage])
        return outcome

    return run_module


def names(tests):
    return sorted(test.test.partition("::test_")[2] for test in tests)


@pytest.mark.slow
def test_a_failed_assertion_is_never_retried(run_suite):
    source = """
@pytest.fixture
def checked_before():
    assert not first_time("before")
@pytest.fixture
def checked_after():
    yield
    assert not first_time("after")
def test_call():
    assert not first_time(), "db is active on two nodes"
def test_setup(checked_before): ...
def test_teardown_after_timeout(checked_after):
    raise TimeoutError
def test_timeout_in_cleanup():
    try: assert False
    finally: raise TimeoutError
"""
    outcome = run_suite(source, options=("-n", "1"))
    assert (outcome.ok, outcome.retried) == (False, [])
    assert [(test.outcome, test.retryable) for test in outcome.tests] == [("failed", False)] * 4


@pytest.mark.slow
def test_timeouts_and_setup_errors_are_retried(run_suite):
    source = """
@pytest.fixture
def port():
    if first_time("port"): raise OSError
def test_setup(port): ...
def test_timeout():
    if first_time(): raise AssertionError("with the log") from TimeoutError()
@pytest.mark.timeout(0.1 if first_time("limit") else 0, func_only=True)
def test_hang(request):
    time.sleep(1000 * request.node.get_closest_marker("timeout").args[0])
"""
    outcome = run_suite(source)
    assert (outcome.ok, len(outcome.retried)) == (True, 3)


@pytest.mark.slow
def test_a_stage_without_tests_fails(run_suite):
    assert not run_suite("").ok


@pytest.mark.slow
def test_a_resumed_run_repeats_no_test_and_keeps_its_failures(run_suite, capsys):
    source = """
def test_a():
    assert not first_time("a"), "seed 7"
def test_b():
    if first_time("b"): raise KeyboardInterrupt
"""
    assert names(run_suite(source, "full").tests) == ["a"]
    capsys.readouterr()
    outcome = run_suite(source, "full")
    assert "AssertionError: seed 7" in capsys.readouterr().out
    assert (outcome.ok, [test.outcome for test in outcome.tests]) == (False, ["failed", "passed"])


@pytest.mark.slow
def test_the_extended_suite_has_the_other_tests_and_rotates_the_long_ones(run_suite):
    source = """
def test_quick(): ...
@pytest.mark.slow
def test_slow(): ...
@pytest.mark.long(seconds=7)
@pytest.mark.parametrize("number", [1, 2])
def test_long(number): ...
"""
    assert names(run_suite(source).tests) == ["quick"]
    assert names(run_suite(source, "extended", "first").tests) == ["long[1]", "slow"]
    assert names(run_suite(source, "extended", "second").tests) == ["long[2]", "slow"]


@pytest.mark.slow
def test_no_test_starts_after_the_deadline_and_earlier_failures_count(run_suite, capsys):
    source = """
@pytest.mark.long(seconds=1)
def test_in_time():
    time.time = lambda: 2e10
    assert False
@pytest.mark.slow
def test_late():
    assert False
"""
    outcome = run_suite(source, "extended", strict_skips=True, deadline=1e10)
    assert (outcome.ok, outcome.forbidden_skips) == (False, [])
    run.report([outcome])
    assert capsys.readouterr().out.endswith("0 passed, 1 failed, 1 not run within the time limit\n")


@pytest.mark.slow
def test_a_postponed_long_test_stays_due(run_suite):
    source = "@pytest.mark.long(seconds=1)\ndef test_long(): ..."
    assert run_suite(source, "extended", strict_skips=True, deadline=1).ok
    assert not turns.history_file().exists()


@pytest.mark.slow
def test_only_a_strict_run_fails_on_a_skip_that_is_not_listed(run_suite, monkeypatch, capsys):
    source = """
@pytest.mark.parametrize("tool", ["hammer", "saw"])
def test_listed(tool): pytest.skip(f"needs a {tool}")
@pytest.mark.skipif(True, reason="needs a hammer")
def test_other(): ...
"""
    allowed = allowed_skips.AllowedSkip(("test_it.py::test_listed",), "needs a hammer", "too heavy")
    monkeypatch.setattr(allowed_skips, "ALLOWED", [allowed])
    assert run_suite(source).ok
    outcome = run_suite(source, directory="strict", options=("-n", "1"), strict_skips=True)
    assert (outcome.ok, names(outcome.forbidden_skips)) == (False, ["listed[saw]", "other"])
    run.report([outcome])
    assert "allowed_skips.py\n[1] test_it.py: needs a saw" in capsys.readouterr().out


@pytest.mark.slow
def test_a_skipped_module_fails_a_strict_run(run_suite):
    outcome = run_suite("pytest.importorskip('absent')", strict_skips=True)
    assert not outcome.ok
    assert "absent" in outcome.forbidden_skips[0].skip_message


@pytest.mark.slow
def test_a_skipped_long_test_stays_due_and_displaces_no_other(run_suite):
    source = """
@pytest.mark.long(seconds=7)
@pytest.mark.parametrize("number", [1, 2, 3])
def test_long(number):
    if first_time(): pytest.skip()
"""
    batches = [names(run_suite(source, "extended", directory).tests) for directory in "abc"]
    assert batches == [["long[1]"], ["long[1]", "long[2]"], ["long[3]"]]


@pytest.mark.slow
def test_the_bulk_suite_has_the_emulated_and_randomised_tests(run_suite):
    source = """
from hypothesis import given, strategies
def test_scripted(): ...
@given(strategies.none())
def test_random(value): ...
@pytest.mark.emulated
def test_emulated(): ...
@pytest.mark.bulk
def test_soak(): ...
"""
    assert names(run_suite(source, "full").tests) == ["random", "scripted"]
    assert names(run_suite(source, "bulk", "bulk").tests) == ["emulated", "random", "soak"]
    assert run_suite("from tests.seeds import BULK\ndef test_seeds(): assert BULK", "bulk", "seeds").ok


@pytest.mark.slow
def test_only_the_failures_of_a_finished_run_are_repeated(run_suite):
    source = "def test_a(): ...\ndef test_b(): assert not first_time()"
    run.save("full", [run_suite(source, "full")], keep_earlier=False)
    repeated = run_suite(source, "full", "repeated")
    assert (repeated.ok, names(repeated.tests)) == (True, ["b"])
    run.save("full", [repeated], keep_earlier=True)
    assert run.last_failures("full") == {}


@pytest.mark.slow
def test_a_watched_path_that_matches_nothing_fails_out_of_turn(run_suite, tmp_path):
    (tmp_path / "renamed").mkdir()
    (tmp_path / "renamed/module.pyc").touch()
    source = """
@pytest.mark.long(seconds=7, watches=("pytest.i",))
def test_a(): ...
@pytest.mark.long(seconds=7, watches=("renamed/",))
def test_b(): ...
"""
    matched, unmatched = run_suite(source, "extended").tests
    assert matched.outcome == "passed"
    assert "match no file: renamed/" in unmatched.error


@pytest.mark.slow
def test_labs_start_longest_first_and_record_their_cpu_time(run_suite):
    source = """
import subprocess, sys
@pytest.fixture(scope="module")
def cluster(): ...
def test_short():
    subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 0.2: pass"])
@pytest.mark.long(seconds=30)
def test_alone(): ...
@pytest.mark.long(seconds=20)
@pytest.mark.parametrize("number", [1, 2])
def test_shared(cluster, number): ...
"""
    tests = run_suite(source, "full", options=("-n", "1"), pytest=run.pytest_labs).tests
    assert [test.test.partition("::test_")[2] for test in tests] == ["shared[1]", "shared[2]", "alone", "short"]
    assert tests[-1].cpu_seconds > 0.15


@pytest.mark.slow
def test_a_background_stage_runs_once_with_or_without_its_foreground_stage(tmp_path):
    types = run.Stage("types", ("false",), False, 1, background=True)
    lab = run.Stage("lab", ("true",), False, 1)
    seeds = run.Stage("seeds", ("true",), False, 1, background=True)
    runner = run.Runner("standard", tmp_path, retry=False)
    outcomes = runner.run_stages([types, lab, seeds]) + runner.run_stages([seeds])
    assert [(each.stage, each.ok) for each in outcomes] == [(lab, True), (types, False), (seeds, True), (seeds, True)]


@pytest.mark.slow
def test_a_background_stage_overlaps_the_first_and_the_last_stage(tmp_path):
    def stage(name, script, **options):
        return run.Stage(name, ("timeout", "60", "sh", "-c", f"cd {tmp_path}; {script}"), False, 1, **options)

    chosen = [
        stage("first", "until [ -e started ]; do sleep 0.05; done"),
        stage("seeds", "touch started; until [ -e ended ]; do sleep 0.05; done", background=True),
        stage("last", "touch ended"),
    ]
    assert [each.ok for each in run.Runner("standard", tmp_path, retry=False).run_stages(chosen)] == [True] * 3


def test_more_labs_than_cpus_start_only_when_cpu_time_is_free(tmp_path, monkeypatch):
    samples = [1.0, 0.95, 0.3]
    monkeypatch.setattr(parallel_labs, "busy_share", lambda: samples.pop(0))
    with parallel_labs.admitted(tmp_path, cpus=2), parallel_labs.admitted(tmp_path, cpus=2):
        assert len(samples) == 3
        with parallel_labs.admitted(tmp_path, cpus=2):
            assert samples == []
    with parallel_labs.admitted(tmp_path, cpus=1):
        pass


def test_the_tests_with_allowed_skips_exist():
    paths = [run.ROOT / "tests" / test.partition("::")[0] for each in allowed_skips.ALLOWED for test in each.tests]
    assert [path for path in paths if not path.exists()] == []


def test_an_interrupted_full_run_explains_how_to_resume(tmp_path, monkeypatch, capsys):
    def interrupt(_runner, _chosen):
        raise KeyboardInterrupt

    monkeypatch.setattr(run, "ROOT", tmp_path)
    monkeypatch.setattr(run, "UNFINISHED_RUNS", tmp_path / "build")
    monkeypatch.setattr(run.Runner, "run_stages", interrupt)
    monkeypatch.setattr("sys.argv", ["run", "--full"])
    assert run.main() == 130
    assert "repeat the command to resume" in capsys.readouterr().out
    assert len(list(run.UNFINISHED_RUNS.iterdir())) == 1


def test_a_full_run_is_resumed_only_on_unchanged_code(tmp_path, monkeypatch):
    monkeypatch.setattr(run, "ROOT", tmp_path)
    monkeypatch.setattr(run, "UNFINISHED_RUNS", tmp_path / "build")
    source = tmp_path / "cib/a.py"
    source.parent.mkdir()
    source.write_text("one")
    with pytest.raises(KeyboardInterrupt), run.resumable_directory([]) as interrupted:
        raise KeyboardInterrupt
    assert interrupted.exists()
    with run.resumable_directory([]) as resumed:
        assert resumed == interrupted
    assert not resumed.exists()
    source.write_text("two")
    with run.resumable_directory([]) as changed:
        assert changed != interrupted


@pytest.mark.parametrize("prefix", [*selection.STANDARD, *selection.MEDIUM, *selection.ALWAYS])
def test_the_tests_listed_for_the_standard_suite_exist(prefix):
    assert (run.ROOT / "tests" / prefix).exists()


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [((), ["quick"]), (("-n", "1"), ["quick"]), (("-m", "lab"), ["lab"]), (("tests",), ["lab", "quick", "slow"])],
)
@pytest.mark.slow
def test_plain_pytest_runs_only_the_quick_tests(tmp_path, arguments, expected):
    (tmp_path / "pytest.ini").write_text("[pytest]\ntestpaths = tests\naddopts = -p tests.conftest\n")
    for folder, name, marker in (("unit", "quick", "other"), ("unit", "slow", "slow"), ("lab", "lab", "lab")):
        file = tmp_path / "tests" / folder / f"test_{name}.py"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"import pytest\n@pytest.mark.{marker}\ndef test_it(): open('{name}.ran', 'w').close()\n")
    environment = {"PYTHONPATH": str(run.ROOT)}
    subprocess.run(run.pytest(*arguments), cwd=tmp_path, env=environment, check=True, capture_output=True)
    assert sorted(file.stem for file in tmp_path.glob("*.ran")) == expected
