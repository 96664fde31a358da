"""Runs the tests in stages, and lists at the end what was skipped and why.

usage: ./run test [--quick | --extended | --full] [--only STAGE]... [--again] [--strict-skips]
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
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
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
TESTS_FAILED, NO_TESTS = 1, 5
"""Exit codes of pytest."""
FULL_RUNS = ROOT / "build/full-test"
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
    beside: str = ""
    """A mostly idle stage, during which this stage runs at low priority."""


@dataclass(frozen=True)
class Outcome:
    """The result of a stage."""

    stage: Stage
    ok: bool
    seconds: float
    tests: list[results.Result]
    retried: list[str]
    forbidden_skips: list[results.Result]


def pytest(*arguments: str) -> tuple[str, ...]:
    return (str(BIN / "python"), "-m", "pytest", "-q", *arguments)


def pytest_at_once(*arguments: str, each: Literal["worksteal", "loadfile"] = "worksteal") -> tuple[str, ...]:
    """Return a pytest command with one worker per processor. `loadfile` keeps each file's tests in one worker."""
    return pytest("-n", str(os.cpu_count() or 1), "--dist", each, *arguments)


def stages(full: bool) -> list[Stage]:
    """Return the stages in execution order, fastest first."""
    factor = 10 if full else 1
    return [
        Stage("lint", (str(BIN / "ruff"), "check", "."), True, 0.5),
        Stage("format", (str(BIN / "ruff"), "format", "--check", "-q", "."), True, 0.5),
        Stage("imports", (str(BIN / "lint-imports"),), True, 0.5),
        Stage("docs", (str(BIN / "mkdocs"), "build"), False, 0.5),
        Stage("types", (str(BIN / "mypy"),), False, 4),
        Stage(
            "quick",
            pytest_at_once("tests/unit", "tests/transcripts", "tests/guards", "-m", "not slow and not lab"),
            True,
            2,
        ),
        Stage("slow", pytest_at_once(*IN_ONE_PROCESS, "-m", "slow and not lab"), False, 6 * factor, 100),
        Stage("conformance", pytest_at_once("tests/conformance", each="loadfile"), False, 10, 100),
        # With more clusters than processors, nodes would miss heartbeats.
        Stage("lab", pytest_at_once("tests/lab", f"--ignore={INPUTS}"), False, 9 * factor, 1200),
        Stage("simulation", pytest_at_once("tests/simulation", "--timeout=0"), False, 4 * factor, 300, beside="lab"),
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
    group.add_argument(
        "--full", action="store_true", help="all tests, with thousands of seeds and inputs; resumes an interrupted run"
    )
    names = [stage.name for stage in stages(full=False)]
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
    chosen = [
        stage
        for stage in stages(options.full)
        if (not options.only or stage.name in options.only)
        and (stage.quick or not options.quick)
        and (stage.name in EXTENDED_STAGES or not options.extended)
    ]
    if not chosen:
        parser.error("these options select no stage")
    suite = "full" if options.full else "extended" if options.extended else "standard"
    with resumable_directory(chosen) if options.full else tempfile.TemporaryDirectory(prefix="pacekeeper-") as path:
        outcomes = Runner(suite, Path(path), retry=options.again, strict_skips=options.strict_skips).run_stages(chosen)
    report(outcomes)
    return 0 if all(outcome.ok for outcome in outcomes) else 1


@contextmanager
def resumable_directory(chosen: list[Stage]) -> Iterator[Path]:
    """Provide a directory that outlasts an interruption, for as long as the checkout's content stays the same."""
    names = turns.git(ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")[:-1]
    files = [ROOT / name for name in names] or [path for package in CODE for path in (ROOT / package).rglob("*.py")]
    digest = hashlib.sha256(repr(chosen).encode())
    for path in sorted(filter(Path.is_file, files)):
        digest.update(bytes(path) + path.read_bytes())
    directory = FULL_RUNS / digest.hexdigest()[:16]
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

    def run_stages(self, chosen: list[Stage]) -> list[Outcome]:
        for test in (test for stage in chosen for test in self._results(stage) if test.error):
            print(f"== failed before the interruption: {test.test}\n{test.error}", flush=True)  # noqa: T201
        outcomes: list[Outcome] = []
        for stage in chosen:
            if other := next((each for each in chosen if each.beside == stage.name), None):
                with in_the_background(other, self._planned(other)) as background:
                    outcomes += [self._finish(stage), self._finish(other, background)]
            elif all(outcome.stage != stage for outcome in outcomes):
                outcomes.append(self._finish(stage))
        return outcomes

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
        if long := [test for test in tests if test.long]:
            results.append(turns.history_file(), long)
        skips = [test for test in tests if test.outcome == "skipped" and self.strict_skips]
        forbidden = [test for test in skips if not allowed_skips.reason_for(test, full=self.suite == "full")]
        ok = bool(completed) and not failed and not forbidden
        return Outcome(stage, ok, time.monotonic() - start, tests, retried, forbidden)

    def _results(self, stage: Stage) -> list[results.Result]:
        return list(results.read(self.directory / f"{stage.name}.jsonl").values())

    def _environment(self, stage: Stage) -> dict[str, str]:
        full = self.suite == "full"
        return {
            **os.environ,
            results.FILE_VARIABLE: str(self.directory / f"{stage.name}.jsonl"),
            selection.PLAN_VARIABLE: "",
            "PACEKEEPER_TEST_FULL": "1" if full else "",
            "PACEKEEPER_KEPT_INPUTS": str(self.directory / "inputs"),
            "PYTEST_ADDOPTS": f"{os.environ.get('PYTEST_ADDOPTS', '')} --timeout={TEST_HANGS_S * (10 if full else 1)}",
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
    names = [outcome.stage.name for outcome in outcomes]
    for each in outcomes:
        after = f" after {each.stage.beside}, beside which it ran" if each.stage.beside in names else ""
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
    print("\n".join(lines))  # noqa: T201


def _skips_by_file(skips: list[results.Result]) -> list[str]:
    counts = Counter(f"{skip.test.partition('::')[0]}: {skip.skip_message}" for skip in skips)
    return [f"[{count}] {text}" for text, count in counts.items()]


if __name__ == "__main__":
    sys.exit(main())
