"""Records the result of each test, from which tests/run.py retries, resumes and counts."""

import subprocess
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Literal

import msgspec
import pytest

from lab.namespaces.node import WaitTimeout

FILE_VARIABLE = "PACEKEEPER_TEST_RESULTS"
NO_RETRY = ("retry", False)
"""The entry of a test's `user_properties` that makes a failure final."""
CPU_SECONDS = "cpu_seconds"
"""The name of the entry that has the test's CPU time."""


class Result(msgspec.Struct, frozen=True):
    """The combined result of a test's setup, call and teardown."""

    test: str
    outcome: Literal["passed", "failed", "skipped"]
    at: float
    seconds: float = 0.0
    retryable: bool = False
    long: bool = False
    error: str = ""
    """The traceback of a failure. It names the random seed, which an interrupted run would otherwise lose."""
    skip_message: str = ""
    cpu_seconds: float = 0.0
    """The CPU time of the test and its child processes."""


def read(path: Path) -> dict[str, Result]:
    """Return the last result of each test. Ignores a line that an interrupted run left incomplete."""
    found = {}
    for line in path.read_bytes().splitlines() if path.exists() else ():
        with suppress(msgspec.DecodeError):
            result = msgspec.json.decode(line, type=Result)
            found[result.test] = result
    return found


def append(path: Path, results: Iterable[Result]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab") as stream:
        stream.writelines(b"\n" + msgspec.json.encode(result) for result in results)


def is_retryable(error: BaseException, phase: str) -> bool:
    """Return whether the original error is a timeout or a setup error. A failed assertion is neither."""
    if error.__cause__ is not None and is_retryable(error.__cause__, "call"):
        return True  # a timeout that was raised again with diagnostics
    if _follows_assertion(error):
        return False
    if isinstance(error, pytest.fail.Exception):
        return str(error).startswith("Timeout ")  # pytest-timeout has no exception class of its own
    return phase == "setup" or isinstance(error, TimeoutError | subprocess.TimeoutExpired | WaitTimeout)


def _follows_assertion(error: BaseException | None) -> bool:
    return error is not None and (isinstance(error, AssertionError) or _follows_assertion(error.__context__))


class Recorder:
    """The pytest plugin that appends each result to a file as soon as the test has ended."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._reports = defaultdict(list)

    def pytest_collectreport(self, report):
        if not report.passed:
            append(self._path, [Result(report.nodeid, report.outcome, time.time(), skip_message=_skip_message(report))])

    def pytest_runtest_logreport(self, report):
        self._reports[report.nodeid].append(report)
        if report.when in ("setup", "call"):
            return
        reports = self._reports.pop(report.nodeid)
        outcome = min((each.outcome for each in reports), key=("failed", "skipped", "passed").index)
        crashed = report.when != "teardown"
        retryable = outcome == "failed" and not crashed and NO_RETRY not in map(tuple, report.user_properties)
        seconds = sum(each.duration for each in reports)
        error = "\n".join(each.longreprtext for each in reports if each.failed).encode(errors="replace").decode()
        is_long = "long" in report.keywords
        message = "".join(map(_skip_message, reports))
        cpu_seconds = sum(value for name, value in report.user_properties if name == CPU_SECONDS)
        result = Result(report.nodeid, outcome, time.time(), seconds, retryable, is_long, error, message, cpu_seconds)
        append(self._path, [result])


def _skip_message(report) -> str:
    if not report.skipped:
        return ""
    return report.wasxfail if hasattr(report, "wasxfail") else report.longrepr[2].removeprefix("Skipped: ")
