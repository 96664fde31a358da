"""Runs the tests in stages, and lists at the end what was skipped and why.

usage: ./run test [--quick | --extended | --full | --bulk] [--only STAGE]... [--failed] [--again] [--strict-skips]
"""

import argparse
import hashlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal

import msgspec

from tests import allowed_skips, results, selection, turns

ROOT = Path(__file__).parent.parent
BIN = Path(sys.executable).parent
CODE = (
    "ipc",
    "heartbeat",
    "cib",
    "pengine",
    "crmd",
    "stonith",
    "remoted",
    "lrmd",
    "ocf",
    "manage",
    "host",
    "crmsh",
    "console",
    "lab",
    "tests",
)
TEST_HANGS_S = 400
"""The timeout after which a test is considered hung. It is not a speed requirement."""
HANGS = 20
"""A stage is terminated after this multiple of its usual duration."""
IN_ONE_PROCESS = tuple(
    f"tests/{name}" for name in ("unit", "bad_input", "transcripts", "property", "differential", "wire", "guards")
)
"""Tests that use one processor at a time. tests/selection.py says which of them are slow."""
AGAIN_MAX = 5
"""Tests are not retried if more than this number failed."""
EXTENDED_STAGES = ("slow", "conformance", "lab", "simulation", "inputs")
BULK_STAGES = ("slow", "lab", "simulation", "inputs")
RESUMABLE = ("full", "bulk")
LABS_PER_CPU = 5
"""The limit for parallel lab tests in a full run. tests/parallel_labs.py starts as many as the CPUs can serve."""
SLOWEST_FILES = 25
TESTS_FAILED, NO_TESTS = 1, 5
"""Exit codes of pytest."""
INTERRUPTED = 128 + signal.SIGINT
UNFINISHED_RUNS = ROOT / "build/unfinished-tests"
LAST_RESULTS = ROOT / "build/test-results"
INPUTS = "tests/lab/test_written_inputs.py"
"""The test that checks the scheduler inputs saved by the lab stage."""


@dataclass(frozen=True)
class Stage:
    """One command of a test run."""

    name: str
    command: tuple[str, ...]
    quick: bool
    """Whether `--quick` runs it."""
    minutes: float
    """The usual duration on two cores."""
    long_s: int = 0
    """The budget for its batch of long tests, by their declared times."""
    background: bool = False
    """Whether it runs at low priority beside the other stages, to use the CPU time that they leave idle."""


@dataclass(frozen=True)
class Outcome:
    """The result of a stage."""

    stage: Stage
    ok: bool
    seconds: float
    tests: list[results.Result]
    retried: list[str]
    forbidden_skips: list[results.Result]
    completed: bool
    """Whether all selected tests ran."""


def pytest(*arguments: str) -> tuple[str, ...]:
    return (str(BIN / "python"), "-m", "pytest", "-q", *arguments)


def pytest_at_once(
    *arguments: str, each: Literal["worksteal", "loadfile"] = "worksteal", per_cpu: int = 1
) -> tuple[str, ...]:
    """Return a pytest command with parallel workers. `loadfile` keeps each file's tests in one worker."""
    return pytest("-n", str(per_cpu * (os.cpu_count() or 1)), "--dist", each, *arguments)


def pytest_labs(*arguments: str) -> tuple[str, ...]:
    """Return a pytest command for tests that mostly wait, with several workers per processor."""
    workers = str(LABS_PER_CPU * (os.cpu_count() or 1))
    return pytest("-p", "tests.parallel_labs", "-n", workers, "--dist=loadgroup", "--no-loadscope-reorder", *arguments)


def stages(suite: selection.Suite) -> list[Stage]:
    """Return the stages in execution order, fastest first."""
    factor = {"full": 3, "bulk": 20}.get(suite, 1)
    lab_tests = ("tests/lab", f"--ignore={INPUTS}")
    lab = pytest_labs(*lab_tests) if suite == "full" else pytest_at_once(*lab_tests)
    slow = "not lab" if suite == "bulk" else "slow and not lab"  # some quick tests are randomised too
    per_cpu = 2 if suite == "full" else 1  # many long tests wait for timeouts
    return [
        Stage("lint", (str(BIN / "ruff"), "check", "."), True, 0.5),
        Stage("format", (str(BIN / "ruff"), "format", "--check", "-q", "."), True, 0.5),
        Stage("imports", (str(BIN / "lint-imports"),), True, 0.5),
        Stage("docs", (str(BIN / "mkdocs"), "build"), False, 0.5),
        Stage("types", (str(BIN / "mypy"),), False, 4, background=True),
        Stage(
            "quick",
            pytest_at_once("tests/unit", "tests/transcripts", "tests/guards", "-m", selection.QUICK_MARKERS),
            True,
            2,
        ),
        Stage("slow", pytest_at_once(*IN_ONE_PROCESS, "-m", slow, per_cpu=per_cpu), False, 6 * factor, 100),
        Stage("conformance", pytest_at_once("tests/conformance", each="loadfile"), False, 10, 100),
        Stage("lab", lab, False, 9 * factor, 1200),
        Stage("simulation", pytest_at_once("tests/simulation", "--timeout=0"), False, 4 * factor, 300, background=True),
        Stage("inputs", pytest(INPUTS), False, 1 * factor),
    ]


def main() -> int:
    """Run the stages, and return 0 if all of them passed."""
    parser = argparse.ArgumentParser(prog="./run test", description=__doc__.splitlines()[0] if __doc__ else "")
    group = parser.add_mutually_exclusive_group()
    group.add_argument("--quick", action="store_true", help="lint and fast tests only, about two minutes")
    group.add_argument(
        "--extended", action="store_true", help="the ordinary tests that a plain run omits, and a batch of long tests"
    )
    group.add_argument("--full", action="store_true", help="all scripted tests; resumes an interrupted run")
    group.add_argument(
        "--bulk", action="store_true", help="fresh seeds, sweeps, soak tests and QEMU; resumes an interrupted run"
    )
    parser.add_argument("--no-long", action="store_true", help="postpone the batch of long tests to a later run")
    parser.add_argument("--minutes", type=float, help="with --extended: start no test after this time")
    parser.add_argument("--failed", action="store_true", help="repeat only the failures of this suite's last run")
    names = [stage.name for stage in stages("standard")]
    parser.add_argument(
        "--only",
        metavar="STAGE",
        choices=names,
        action="append",
        help=f"run only this stage (repeatable): {', '.join(names)}",
    )
    parser.add_argument(
        "--again",
        action="store_true",
        help="retry timeouts and setup errors once, alone; a failed assertion is never retried",
    )
    parser.add_argument(
        "--strict-skips", action="store_true", help="fail on a skip that is not listed in tests/allowed_skips.py"
    )
    options = parser.parse_args()
    if options.no_long and (options.full or options.bulk):
        parser.error("--no-long cannot be combined with --full or --bulk")
    if options.minutes is not None and not options.extended:
        parser.error("--minutes requires --extended")
    deadline = None if options.minutes is None else time.time() + options.minutes * 60
    suite = "bulk" if options.bulk else "full" if options.full else "extended" if options.extended else "standard"
    chosen = [
        replace(stage, long_s=0) if options.no_long else stage
        for stage in stages(suite)
        if (not options.only or stage.name in options.only)
        and (stage.quick or not options.quick)
        and (stage.name in EXTENDED_STAGES or not options.extended)
        and (stage.name in BULK_STAGES or not options.bulk)
    ]
    if not chosen:
        parser.error("these options select no stage")
    if deadline:
        chosen.sort(key=lambda stage: stage.name == "slow")  # postpone its tests rather than those of real clusters
    failures = last_failures(suite) if options.failed else {}
    if options.failed and not (chosen := [stage for stage in chosen if stage.name in failures]):
        parser.error(f"--failed: {LAST_RESULTS / suite} records no failure of these stages")
    resumable = suite in RESUMABLE and not options.failed
    try:
        with resumable_directory(chosen) if resumable else tempfile.TemporaryDirectory(prefix="pacekeeper-") as path:
            runner = Runner(suite, Path(path), options.again, options.strict_skips, failures, deadline)
            outcomes = runner.run_stages(chosen)
            save(suite, outcomes, keep_earlier=options.failed)
    except KeyboardInterrupt:
        print("\n== interrupted" + ("; repeat the command to resume" if resumable else ""))  # noqa: T201
        return INTERRUPTED
    if resumable:
        report_durations([test for outcome in outcomes for test in outcome.tests])
    report(outcomes)
    return 0 if all(outcome.ok for outcome in outcomes) else 1


def save(suite: selection.Suite, outcomes: list[Outcome], *, keep_earlier: bool) -> None:
    """Store the results of each stage, and the tests that `--failed` must repeat."""
    for outcome in outcomes:
        path = LAST_RESULTS / suite / f"{outcome.stage.name}.jsonl"
        if not keep_earlier:
            path.unlink(missing_ok=True)
        results.append(path, outcome.tests)
        path.with_suffix(".failed").unlink(missing_ok=True)
        if not outcome.ok:
            failed = [test for test in outcome.tests if test.outcome == "failed"] + outcome.forbidden_skips
            names = [test.test for test in failed] if outcome.completed else []
            path.with_suffix(".failed").write_bytes(msgspec.json.encode(names))


def last_failures(suite: selection.Suite) -> dict[str, frozenset[str]]:
    """Return the tests to repeat in each failed stage. An empty set stands for the whole stage."""
    paths = (LAST_RESULTS / suite).glob("*.failed")
    return {path.stem: frozenset(msgspec.json.decode(path.read_bytes())) for path in paths}


@contextmanager
def resumable_directory(chosen: list[Stage]) -> Iterator[Path]:
    """Provide a directory that outlasts an interruption, for as long as the checkout's content stays the same."""
    names = turns.git(ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")[:-1]
    files = [ROOT / name for name in names] or [path for package in CODE for path in (ROOT / package).rglob("*.py")]
    digest = hashlib.sha256(repr(chosen).encode())
    for path in sorted(filter(Path.is_file, files)):
        digest.update(bytes(path) + path.read_bytes())
    directory = UNFINISHED_RUNS / digest.hexdigest()[:16]
    if directory.exists():
        print(f"== resuming an interrupted run; to start over, remove {directory}", flush=True)  # noqa: T201
    directory.mkdir(parents=True, exist_ok=True)
    yield directory
    shutil.rmtree(directory)


@dataclass(frozen=True)
class Runner:
    """Runs the stages of one suite, and keeps their results in a directory."""

    suite: selection.Suite
    directory: Path
    retry: bool
    strict_skips: bool = False
    only: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """The tests to repeat, by stage."""
    deadline: float | None = None

    def run_stages(self, chosen: list[Stage]) -> list[Outcome]:
        for test in (test for stage in chosen for test in self._results(stage) if test.error):
            print(f"== failed before the interruption: {test.test}\n{test.error}", flush=True)  # noqa: T201
        foreground = [stage for stage in chosen if not stage.background] or chosen
        background = [stage for stage in chosen if stage not in foreground]
        with ExitStack() as stack:
            started = [stack.enter_context(in_the_background(stage, self._planned(stage))) for stage in background]
            return [*map(self._finish, foreground), *map(self._finish, background, started, strict=False)]

    def _finish(self, stage: Stage, background: tuple[subprocess.Popen[bytes], Path] | None = None) -> Outcome:
        print(f"== {stage.name}: {' '.join(stage.command)}", flush=True)  # noqa: T201
        start = time.monotonic()
        code = wait(stage, *background) if background else run(stage, stage.command, self._planned(stage))
        failed = [test for test in self._results(stage) if test.outcome == "failed"]
        retried = []
        completed = code == 0 or (code == TESTS_FAILED and failed) or (code == NO_TESTS and self._results(stage))
        if self.retry and 0 < len(failed) <= AGAIN_MAX and all(test.retryable for test in failed):
            retried = [test.test for test in failed]
            print(f"== {stage.name}, again: {' '.join(retried)}", flush=True)  # noqa: T201
            run(stage, pytest(*retried), self._environment(stage))
            failed = [test for test in self._results(stage) if test.test in retried and test.outcome != "passed"]
        tests = self._results(stage)
        started = [test for test in tests if test.skip_message != selection.POSTPONED]
        if long := [test for test in started if test.long]:
            results.append(turns.history_file(), long)
        skips = [test for test in started if test.outcome == "skipped" and self.strict_skips]
        forbidden = [test for test in skips if not allowed_skips.reason_for(test, full=self.suite == "full")]
        ok = bool(completed) and not failed and not forbidden
        return Outcome(stage, ok, time.monotonic() - start, tests, retried, forbidden, bool(completed))

    def _results(self, stage: Stage) -> list[results.Result]:
        return list(results.read(self.directory / f"{stage.name}.jsonl").values())

    def _environment(self, stage: Stage) -> dict[str, str]:
        timeout = TEST_HANGS_S * (10 if self.suite in RESUMABLE else 1)
        return {
            **os.environ,
            results.FILE_VARIABLE: str(self.directory / f"{stage.name}.jsonl"),
            selection.PLAN_VARIABLE: "",
            "PACEKEEPER_TEST_FULL": "1" if self.suite == "full" else "",
            "PACEKEEPER_TEST_BULK": "1" if self.suite == "bulk" else "",
            "PACEKEEPER_KEPT_INPUTS": str(self.directory / "inputs"),
            "PYTEST_ADDOPTS": f"{os.environ.get('PYTEST_ADDOPTS', '')} --timeout={timeout}",
            "PYTHONDONTWRITEBYTECODE": "",  # hundreds of processes would each compile what they import
        }

    def _planned(self, stage: Stage) -> dict[str, str]:
        """Write the stage's plan, and return the environment that names it."""
        history = results.read(turns.history_file())
        skipped = {name: test.at for name, test in history.items() if test.outcome == "skipped"}
        plan = selection.Plan(
            self.suite,
            finished=frozenset(test.test for test in self._results(stage)),
            long_s=stage.long_s,
            # A test that did not pass goes to the front of the queue.
            last_passed={name: test.at if test.outcome == "passed" else -1 for name, test in history.items()},
            last_skipped=skipped,
            changed=turns.changed_paths(ROOT),
            turn=turns.turn(ROOT),
            only=self.only.get(stage.name) or None,
            deadline=self.deadline,
        )
        path = self.directory / f"{stage.name}.plan"
        path.write_bytes(msgspec.json.encode(plan))
        return self._environment(stage) | {selection.PLAN_VARIABLE: str(path)}


def run(stage: Stage, command: tuple[str, ...], environment: dict[str, str]) -> int:
    """Run a command, show its output as it arrives, and return its exit code."""
    process = subprocess.Popen(
        command, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    )
    assert process.stdout is not None
    with watched(stage, process):
        for line in process.stdout:
            print(line.decode(errors="replace"), end="", flush=True)  # noqa: T201
        return process.wait()


@contextmanager
def in_the_background(stage: Stage, environment: dict[str, str]) -> Iterator[tuple[subprocess.Popen[bytes], Path]]:
    """Start a stage at the lowest priority, with its output redirected to a file."""
    with tempfile.NamedTemporaryFile(prefix="pacekeeper-stage-") as log:
        process = subprocess.Popen(
            ("nice", "-n", "19", *stage.command),
            cwd=ROOT,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        # With autogroup scheduling, `nice` applies only within a session, and each daemon has its own session.
        with suppress(OSError):
            Path(f"/proc/{process.pid}/autogroup").write_text("19")
        try:
            yield process, Path(log.name)
        finally:
            if process.poll() is None:  # Ctrl-C does not reach another session
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()


def wait(stage: Stage, process: subprocess.Popen[bytes], log: Path) -> int:
    """Wait for a background stage, show its output, and return its exit code."""
    with watched(stage, process):
        code = process.wait()
    print(log.read_text(errors="replace"), end="", flush=True)  # noqa: T201
    return code


@contextmanager
def watched(stage: Stage, process: subprocess.Popen[bytes]) -> Iterator[None]:
    """End a stage that hangs."""

    def end() -> None:
        process.kill()
        print(f"== {stage.name}: terminated after {HANGS} times its usual duration")  # noqa: T201

    watch = threading.Timer(stage.minutes * 60 * HANGS, end)
    watch.daemon = True
    watch.start()
    try:
        yield
    finally:
        watch.cancel()


def report(outcomes: list[Outcome]) -> None:
    """Summarise the run with one line per stage, any notes, and the totals."""
    lines = ["", "== stages"]
    has_foreground = not all(outcome.stage.background for outcome in outcomes)
    for each in outcomes:
        after = " after the other stages, beside which it ran" if each.stage.background and has_foreground else ""
        verdict = (
            "FAILED" if not each.ok else "skipped" if {test.outcome for test in each.tests} == {"skipped"} else "ok"
        )
        lines.append(f"{verdict:8}{each.stage.name:12}{each.seconds:7.1f} s{after}")
    tests = [test for each in outcomes for test in each.tests]
    if skipped := [test for test in tests if test.outcome == "skipped"]:
        lines += ["== skipped", *_skips_by_file(skipped)]
    if forbidden := [test for each in outcomes for test in each.forbidden_skips]:
        lines += ["== skips that are not allowed: provide the prerequisite, or add them to tests/allowed_skips.py"]
        lines += _skips_by_file(forbidden)
    if retried := [name for each in outcomes for name in each.retried]:
        lines += ["== retried after a timeout or a setup error", *retried]
    if failed := [test.test for test in tests if test.outcome == "failed"]:
        lines += ["== failed", *failed]
    passed = sum(test.outcome == "passed" for test in tests)
    lines.append(f"{passed} passed, {max(len(failed), sum(not each.ok for each in outcomes))} failed")
    if postponed := sum(test.skip_message == selection.POSTPONED for test in tests):
        lines[-1] += f", {postponed} not run within the time limit"
    print("\n".join(lines))  # noqa: T201


def report_durations(tests: list[results.Result]) -> None:
    """List the test files that used the most CPU time."""
    elapsed, cpu = Counter(), Counter()
    for test in tests:
        for name in ("all files", test.test.partition("::")[0]):
            elapsed[name] += test.seconds
            cpu[name] += test.cpu_seconds
    lines = [f"{seconds:8.0f}{elapsed[name]:10.0f}  {name}" for name, seconds in cpu.most_common(SLOWEST_FILES + 1)]
    print("\n== durations in seconds", "     CPU   elapsed", *lines, sep="\n")  # noqa: T201


def _skips_by_file(skips: list[results.Result]) -> list[str]:
    counts = Counter(f"{skip.test.partition('::')[0]}: {skip.skip_message}" for skip in skips)
    return [f"[{count}] {text}" for text, count in counts.items()]


if __name__ == "__main__":
    sys.exit(main())
