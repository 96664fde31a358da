"""Runs everything that this machine can run, in stages, and lists at the end what was skipped and why.

usage: ./run test [--quick | --full] [--only STAGE]... [--again]
"""

import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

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
"""A test that takes so long is taken to hang. Neither this nor the next is a verdict on speed."""
HANGS = 20
"""A stage that takes so many times what it usually does is ended."""
IN_ONE_PROCESS = tuple(
    f"tests/{name}" for name in ("unit", "bad_input", "transcripts", "property", "differential", "wire")
)
"""Tests that use one processor at a time. tests/conftest.py says which of them are slow."""
AGAIN_MAX = 5
"""More failures than that are no accident."""
FAILED = re.compile(r"^(?:FAILED|ERROR) (tests/\S+?(?:\[.*?\])?)(?: - .*)?$", re.MULTILINE)
INPUTS = "tests/lab/test_written_inputs.py"
"""What looks at what the clusters of the stage before have left."""


@dataclass(frozen=True)
class Stage:
    """One command whose exit code counts."""

    name: str
    command: tuple[str, ...]
    quick: bool
    """Whether `--quick` runs it."""
    minutes: float
    """What it takes on two cores."""
    long_s: int = 20
    """What its long tests may take together in an ordinary run, by their own estimates."""
    beside: str = ""
    """A stage that mostly waits. This one asks no clock, and runs on what that one leaves of the processors."""


@dataclass(frozen=True)
class Outcome:
    """What came of a stage."""

    stage: Stage
    ok: bool
    seconds: float
    output: str
    unsteady: list[str]


def pytest(*arguments: str) -> tuple[str, ...]:
    """A pytest call that works from a checkout."""
    return (str(BIN / "python"), "-m", "pytest", "-q", *arguments)


def pytest_at_once(*arguments: str, each: Literal["worksteal", "loadfile"] = "worksteal") -> tuple[str, ...]:
    """The same in as many processes as there are processors; `loadfile`: the tests of a file stay together."""
    return pytest("-n", str(os.cpu_count() or 1), "--dist", each, *arguments)


def stages(full: bool) -> list[Stage]:
    """All stages in the order in which they run: what fails fast comes first."""
    factor = 10 if full else 1
    return [
        Stage("lint", (str(BIN / "ruff"), "check", "."), True, 0.5),
        Stage("format", (str(BIN / "ruff"), "format", "--check", "-q", "."), True, 0.5),
        Stage("imports", (str(BIN / "lint-imports"),), True, 0.5),
        Stage("types", (str(BIN / "mypy"),), False, 4),
        Stage(
            "quick",
            pytest_at_once("tests/unit", "tests/transcripts", "-m", "not slow and not lab"),
            True,
            2,
        ),
        Stage("slow", pytest_at_once(*IN_ONE_PROCESS, "-m", "slow and not lab"), False, 6 * factor),
        Stage("conformance", pytest_at_once("tests/conformance", each="loadfile"), False, 10, 40),
        # More clusters at once than processors would make nodes miss each other's signs of life.
        Stage("lab", pytest_at_once("tests/lab", f"--ignore={INPUTS}"), False, 9 * factor, 220),
        Stage("simulation", pytest_at_once("tests/simulation", "--timeout=0"), False, 4 * factor, 120, beside="lab"),
        Stage("inputs", pytest(INPUTS), False, 1 * factor),
    ]


def main() -> int:
    """Run the stages; 0 only when every one of them passed."""
    parser = argparse.ArgumentParser(prog="./run test", description=__doc__.splitlines()[0] if __doc__ else "")
    group = parser.add_mutually_exclusive_group()
    group.add_argument("--quick", action="store_true", help="lint and fast tests only, about two minutes")
    group.add_argument("--full", action="store_true", help="all long tests, and thousands of seeds and inputs")
    names = [stage.name for stage in stages(full=False)]
    parser.add_argument(
        "--only",
        metavar="STAGE",
        choices=names,
        action="append",
        help=f"run this stage only, and those of other --only: {', '.join(names)}",
    )
    parser.add_argument(
        "--again",
        action="store_true",
        help="run what has failed once more, alone: what passes then is named, and does not fail the run",
    )
    options = parser.parse_args()
    hangs_s = TEST_HANGS_S * (10 if options.full else 1)
    with tempfile.TemporaryDirectory(prefix="pacekeeper-inputs-") as inputs:
        environment = {
            **os.environ,
            "PACEKEEPER_TEST_FULL": "1" if options.full else "",
            "PACEKEEPER_KEPT_INPUTS": inputs,
            "PYTEST_ADDOPTS": f"{os.environ.get('PYTEST_ADDOPTS', '')} --timeout={hangs_s}",
            "PYTHONDONTWRITEBYTECODE": "",  # hundreds of processes would each compile what they import
        }
        return run_stages(options, environment)


def run_stages(options: argparse.Namespace, environment: dict[str, str]) -> int:
    """Run those that are asked for, and say what came of them."""
    chosen = [
        stage
        for stage in stages(options.full)
        if (not options.only or stage.name in options.only) and (stage.quick or not options.quick)
    ]
    outcomes: list[Outcome] = []

    def of(stage: Stage) -> dict[str, str]:
        return {**environment, "PACEKEEPER_TEST_TURNS": "" if options.full else str(stage.long_s)}

    def finish(stage: Stage, process: subprocess.Popen[bytes] | None = None, log: Path | None = None) -> None:
        print(f"== {stage.name}: {' '.join(stage.command)}", flush=True)  # noqa: T201
        start = time.monotonic()
        output, code = wait(stage, process, log) if process and log else run(stage, stage.command, of(stage))
        unsteady = []
        if options.again and code == 1 and (names := FAILED.findall(output)) and len(names) <= AGAIN_MAX:
            print(f"== {stage.name}, again: {' '.join(names)}", flush=True)  # noqa: T201
            _, code = run(stage, pytest(*names), of(stage))
            unsteady = names if code == 0 else []
        outcomes.append(Outcome(stage, code in (0, 5), time.monotonic() - start, output, unsteady))

    for stage in chosen:
        if other := next((each for each in chosen if each.beside == stage.name), None):
            with in_the_background(other, of(other)) as (process, log):
                finish(stage)
                finish(other, process, log)
        elif all(outcome.stage != stage for outcome in outcomes):
            finish(stage)
    report(outcomes)
    return 0 if all(outcome.ok for outcome in outcomes) else 1


def run(stage: Stage, command: tuple[str, ...], environment: dict[str, str]) -> tuple[str, int]:
    """Run a command with its output shown as it comes; returns the output and the exit code."""
    process = subprocess.Popen(
        command, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    )
    assert process.stdout is not None
    lines = []
    with watched(stage, process):
        for line in process.stdout:
            lines.append(line.decode(errors="replace"))
            print(lines[-1], end="", flush=True)  # noqa: T201
        return "".join(lines), process.wait()


@contextmanager
def in_the_background(stage: Stage, environment: dict[str, str]) -> Iterator[tuple[subprocess.Popen[bytes], Path]]:
    """The stage at the lowest priority, and the file of its output."""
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
        # Where Linux shares the processors among sessions, `nice` counts only within one; and each daemon has its own.
        with suppress(OSError):
            Path(f"/proc/{process.pid}/autogroup").write_text("19")
        try:
            yield process, Path(log.name)
        finally:
            if process.poll() is None:  # Ctrl-C does not reach another session
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()


def wait(stage: Stage, process: subprocess.Popen[bytes], log: Path) -> tuple[str, int]:
    """Like `run`, for what is in the background."""
    with watched(stage, process):
        code = process.wait()
    output = log.read_text(errors="replace")
    print(output, end="", flush=True)  # noqa: T201
    return output, code


@contextmanager
def watched(stage: Stage, process: subprocess.Popen[bytes]) -> Iterator[None]:
    """End a stage that hangs."""

    def end() -> None:
        process.kill()
        print(f"== {stage.name}: ended, as it takes {HANGS} times what it usually does")  # noqa: T201

    watch = threading.Timer(stage.minutes * 60 * HANGS, end)
    watch.daemon = True
    watch.start()
    try:
        yield
    finally:
        watch.cancel()


def report(outcomes: list[Outcome]) -> None:
    """A line for each stage, what else is to be known, and the sums."""
    lines = ["", "== stages"]
    names = [outcome.stage.name for outcome in outcomes]
    for each in outcomes:
        after = f" after {each.stage.beside}, beside which it ran" if each.stage.beside in names else ""
        lines.append(f"{'ok' if each.ok else 'FAILED':7}{each.stage.name:12}{each.seconds:7.1f} s{after}")
    if skipped := [line for each in outcomes for line in re.findall(r"^SKIPPED (.*)", each.output, re.MULTILINE)]:
        lines += ["== skipped", *skipped]
    if unsteady := [name for each in outcomes for name in each.unsteady]:
        lines += ["== unsteady: failed beside others and passed alone", *unsteady]
    passed, failed = len(unsteady), -len(unsteady)
    for each in outcomes:
        for count, kind in re.findall(r"(\d+) (passed|failed|error)", each.output.rstrip().rpartition("\n")[2]):
            passed += int(count) if kind == "passed" else 0
            failed += int(count) if kind != "passed" else 0
    lines.append(f"{passed} passed, {max(failed, sum(not each.ok for each in outcomes))} failed")
    print("\n".join(lines))  # noqa: T201


if __name__ == "__main__":
    sys.exit(main())
