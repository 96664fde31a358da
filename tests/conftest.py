"""Settings for all tests: selection, signal handling for child processes, and independence from machine speed."""

import gc
import os
import signal
import time
from collections import deque
from copy import deepcopy
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from cib.tree.xml import serialise
from manage.configuration.editing.working_copy import WorkingCopy
from tests import cpu_time, results, selection
from tests.run import HANGS, TEST_HANGS_S
from tests.seeds import BULK

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    # Background jobs ignore SIGINT, and the tests' child processes would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
    # nohup does the same with SIGHUP. A handler protects this process and is not inherited.
    signal.signal(signal.SIGHUP, lambda _number, _frame: None)

settings.register_profile(
    "pacekeeper",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    derandomize=not BULK,
    print_blob=True,  # allows a failed random example to be replayed
)
settings.load_profile("pacekeeper")
if not BULK:
    # Hypothesis parses all imported sources for constants to use as examples, and has no setting for that. It takes
    # many seconds, and makes a test's examples depend on which other tests were collected.
    providers.is_local_module_file = lambda _path: False

COPIES_LOOKED_AT = 20
"""The number of most recent working copies that are checked after each test."""


def pytest_configure(config: pytest.Config) -> None:
    gc.set_threshold(500_000)  # until the tests are collected, nearly all objects stay alive
    if _is_plain_run(config):
        config.option.markexpr = selection.QUICK_MARKERS
    if (path := os.environ.get(results.FILE_VARIABLE)) and not hasattr(config, "workerinput"):
        config.pluginmanager.register(results.Recorder(Path(path)))
    if path:
        config.pluginmanager.register(cpu_time.Meter(), cpu_time.PLUGIN)


def _is_plain_run(config: pytest.Config) -> bool:
    """Return whether the command names neither paths nor markers. Selecting all tests would then take many hours."""
    has_paths = config.args_source == config.ArgsSource.ARGS
    return not has_paths and config.getoption("markexpr") in ("", selection.QUICK_MARKERS)


def pytest_report_header(config: pytest.Config) -> list[str]:
    return ["selected: the quick tests; name a path or use ./run test to run others"] if _is_plain_run(config) else []


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo) -> None:
    if call.excinfo is not None and not results.is_retryable(call.excinfo.value, call.when):
        item.user_properties.append(results.NO_RETRY)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import a test file from which the stage selects nothing."""
    if not collection_path.name.startswith("test_"):
        return None
    file = os.path.relpath(collection_path, config.rootpath)
    if config.getoption("markexpr") == selection.QUICK_MARKERS:
        return selection.omits_file(file, "standard", quick=True) or None
    if plan := os.environ.get(selection.PLAN_VARIABLE):
        return selection.omits_file(file, selection.Plan.read(Path(plan)).suite, quick=False) or None
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]):
    """Add markers before pytest selects by marker, then apply the selection of `./run test`."""
    for item in items:
        if not selection.is_quick(item):
            item.add_marker(pytest.mark.slow(medium=not selection.is_slow(item)))
        if (long := item.get_closest_marker("long")) and (timeout := config.getoption("timeout")):
            item.add_marker(pytest.mark.timeout(max(timeout, TEST_HANGS_S, HANGS * long.kwargs["seconds"])))
    yield
    if plan := os.environ.get(selection.PLAN_VARIABLE):
        items[:] = selection.select(items, selection.Plan.read(Path(plan)))
    items.sort(key=lambda item: not item.get_closest_marker("long"))  # started last, one would leave processors idle


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    unmatched = selection.unmatched_watches(item)
    assert not unmatched, f"these paths in the test's `watches` match no file: {', '.join(unmatched)}"
    plan = os.environ.get(selection.PLAN_VARIABLE)
    if plan and (deadline := selection.Plan.read(Path(plan)).deadline) and time.time() > deadline:
        pytest.skip(selection.POSTPONED)


def pytest_collection_finish() -> None:
    """Exclude the loaded modules and collected tests from garbage collection, to save time."""
    gc.freeze()
    gc.set_threshold(20_000)


@pytest.fixture(autouse=True)
def _journals_are_whole():
    """Fail if an edit bypassed a working copy's journal. Such an edit would be neither committed nor undone."""
    made, begin = deque(maxlen=COPIES_LOOKED_AT), WorkingCopy.__init__

    def noting(copy, cib, *arguments, **keywords):
        begin(copy, cib, *arguments, **keywords)
        made.append((copy, deepcopy(cib), deepcopy(copy.cib)))

    WorkingCopy.__init__ = noting
    yield
    WorkingCopy.__init__ = begin
    for copy, was, copied in list(made):
        assert serialise(copy.base) == serialise(was), "the base of a working copy was changed"
        taken_back = copy.document.undo_for_redo(0)
        assert serialise(copy.cib) == serialise(copied), "a working copy was changed behind its journal"
        copy.document.reverse(taken_back)  # the copy may belong to a fixture with a wider scope
