"""Runs sequences. A common prefix is simulated once, and the process then forks for each continuation."""

from __future__ import annotations

import gc
import os
import time
import traceback
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import cache, partial
from itertools import zip_longest
from pathlib import Path

from tests.drivers.sweep import record
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.epilogue import finish
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.outage_case import OutageCase
from tests.drivers.sweep.outage_setups import OutageSetup
from tests.drivers.sweep.plans import Sequence, shuffled
from tests.drivers.sweep.record import Result
from tests.drivers.sweep.setups import Setup
from tests.drivers.sweep.site import EndlessTransitions
from tests.drivers.sweep.status_rows import check_rows
from tests.drivers.sweep.steps import perform

_HARMS_WITHOUT_STOPS = (Harm.DOUBLE_START, Harm.DOUBLE_PROMOTION, Harm.EXCEPTION)
_WARM_UP = (
    "group idle maint nodemaint resume unmanage refresh-app resume restart move param agent swap passon standby rename",
    "remote idle crash cleanup-app erase-lrm restore stop group clone unwrap delete create fence confirm allrestart",
    "primitive idle dcloss nodestart nodestop nodedelete",
    "primitive idle relocate w-param",
    "remote fast link 30",
    "pair@corosync fast split 30",
)
"""These run before the first fork, so that the children inherit the lazily loaded modules and caches."""


class Runner:
    """Runs sequences with the real scheduler, or with a scheduler that omits stops."""

    def __init__(self, *, omit_stops: bool = False) -> None:
        self._omit_stops = omit_stops

    def run_one(self, sequence: Sequence) -> tuple[Result, list[str]]:
        """Run a sequence in this process, and return its result and trace."""
        if isinstance(sequence.setup, OutageSetup):
            outage = OutageCase(sequence.setup)
            outage.begin(sequence.steps[0])
            return _finish_outage(outage, sequence), outage.trace
        case = self._prepare(sequence.setup)
        is_complete = all(self._advance(case, step) for step in (*sequence.steps, None))
        return self._result(case, sequence, is_complete=is_complete), case.site.trace

    def run_all(self, sequences: list[Sequence], path: Path, jobs: int, seconds: float) -> None:
        """Run sequences in child processes, and append their results to a file. Start no batch after `seconds`."""
        deadline = time.monotonic() + seconds
        kinds = {type(each.setup) for each in sequences}
        for warm_up in map(Sequence.parse, _WARM_UP):
            if type(warm_up.setup) in kinds:
                Runner().run_one(warm_up)
        settled = cache(OutageCase)
        prepared = cache(self._prepare)
        running: set[int] = set()
        try:
            for batch in _batches(sequences):
                if len(running) >= jobs:
                    running.discard(os.wait()[0])
                if time.monotonic() >= deadline:
                    break
                if isinstance(setup := batch[0].setup, OutageSetup):
                    running.add(_fork(partial(_explore_durations, settled(setup), batch, path)))
                else:
                    running.add(_fork(partial(self._explore, prepared(setup), batch, 0, path)))
        finally:
            for pid in running:
                os.waitpid(pid, 0)

    def _prepare(self, setup: Setup) -> Case:
        case = Case(setup)
        if self._omit_stops:
            case.site.omit_stops()
        return case

    def _explore(self, case: Case, sequences: list[Sequence], depth: int, path: Path) -> None:
        """Continue sequences that are equal up to and including the step at index `depth`."""
        steps = sequences[0].steps
        step = steps[depth] if depth < len(steps) else None
        advanced = self._advance(case, step)
        if step is None or not advanced:
            record.append(path, (self._result(case, each, is_complete=advanced) for each in sequences))
            return
        *branches, last = _by_prefix(sequences, depth + 2).values()
        for branch in branches:
            os.waitpid(_fork(partial(self._explore, case, branch, depth + 1, path)), 0)
        self._explore(case, last, depth + 1, path)

    def _advance(self, case: Case, step: str | None) -> bool:
        """Perform a step, or the epilogue for None. Return whether it ran to its end."""
        try:
            if step is None:
                finish(case, expects_recovery=not self._omit_stops)
            elif not perform(case, step):
                return False
            check_rows(case)
            return True
        except EndlessTransitions:
            case.oracle.report(Harm.STUCK, "the scheduler runs without end")
        except Exception as error:
            case.site.log(traceback.format_exc())
            case.oracle.report(Harm.EXCEPTION, repr(error))
        return False

    def _result(self, case: Case, sequence: Sequence, *, is_complete: bool) -> Result:
        checked = _HARMS_WITHOUT_STOPS if self._omit_stops else tuple(Harm)
        failures = {harm: text for harm, text in case.oracle.failures.items() if harm in checked}
        return Result(str(sequence), failures, not (is_complete or failures), self._omit_stops)


def _explore_durations(case: OutageCase, sequences: list[Sequence], path: Path) -> None:
    """Simulate one fault once, and fork at each duration to end it."""

    def branch(sequence: Sequence) -> None:
        record.append(path, [_finish_outage(case, sequence)])

    case.begin(sequences[0].steps[0])
    for sequence in sorted(sequences, key=lambda each: each.duration_ms):
        with _reporting_exceptions(case):
            case.run_to(sequence.duration_ms)
        os.waitpid(_fork(partial(branch, sequence)), 0)


def _finish_outage(case: OutageCase, sequence: Sequence) -> Result:
    with _reporting_exceptions(case):
        case.run_to(sequence.duration_ms)
        case.finish()
    return Result(str(sequence), case.failures)


@contextmanager
def _reporting_exceptions(case: OutageCase) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        case.log(traceback.format_exc())
        case.report(Harm.EXCEPTION, repr(error))


def _by_prefix(sequences: Iterable[Sequence], length: int) -> dict[Sequence, list[Sequence]]:
    groups = defaultdict(list)
    for each in sequences:
        groups[Sequence(each.setup, each.steps[:length])].append(each)
    return groups


def _batches(sequences: list[Sequence]) -> list[list[Sequence]]:
    """Group sequences by setup and first step. The setups alternate, so that a partial run covers them evenly."""
    batches = _by_prefix(sequences, 1)
    by_setup = _by_prefix(sorted(batches, key=shuffled), 0)
    return [batches[prefix] for turn in zip_longest(*by_setup.values()) for prefix in turn if prefix is not None]


def _fork(work: Callable[[], None]) -> int:
    """Run a function in a child process, and return the child's ID."""
    if pid := os.fork():
        return pid
    try:
        gc.disable()  # A collection would copy every inherited page.
        work()
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(0)
