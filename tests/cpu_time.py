"""Measures the CPU time of each test, including the processes that it starts."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from tests.results import CPU_SECONDS

PLUGIN = "cpu-time"


class Meter:
    """The pytest plugin that adds the CPU time to each test's last report."""

    def __init__(self) -> None:
        self._cgroup: Path | None = None
        self._start = 0.0

    @contextmanager
    def in_cgroup(self, parent: Path) -> Iterator[None]:
        """Measure with a new cgroup. Otherwise lab nodes are not counted, because no parent waits for their daemons."""
        cgroup = parent / f"pacekeeper-tests-{os.getpid()}"
        with suppress(OSError):  # the hierarchy may be read-only
            cgroup.mkdir(exist_ok=True)
            (cgroup / "cgroup.procs").write_text("0")
            self._cgroup = cgroup
        try:
            yield
        finally:
            self._cgroup = None
            with suppress(OSError):
                (parent / "cgroup.procs").write_text("0")
                cgroup.rmdir()

    def pytest_runtest_logstart(self) -> None:
        self._start = self._seconds()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo) -> None:
        if call.when == "teardown":
            item.user_properties.append((CPU_SECONDS, round(self._seconds() - self._start, 3)))

    def _seconds(self) -> float:
        if self._cgroup is None:
            return sum(os.times()[:4])
        counters = dict(map(str.split, (self._cgroup / "cpu.stat").read_text().splitlines()))
        return int(counters["usage_usec"]) / 1e6
