"""A pytest plugin that runs as many lab tests at once as the CPUs can serve, the longest first.

Lab tests mostly wait, but their need for CPU time varies widely. A fixed number of workers would either leave the CPUs
idle or make nodes miss their deadlines. Each worker therefore waits for free CPU time before a group of tests.
"""

import fcntl
import os
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
import xdist

from tests import cpu_time, results
from tests.drivers.testbed.systemd_node import own_cgroup

BUSY_MAX = 0.9
"""A further group starts only while less than this share of the CPU time is in use."""
SAMPLE_S = 3
OWN_GROUP_S = 15
"""A test that takes this long is a group of its own. The shorter tests of a file form one group."""
ORDINARY_S = 3
"""The assumed duration of a test without the marker `long`."""

_GROUP = pytest.StashKey[str]()
_ADMISSION = pytest.StashKey[ExitStack]()


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Collect in one worker at a time, so that only the first compiles the tests."""
    with _locked(_run_directory() / "collection.lock"):
        return (yield)


def _run_directory() -> Path:
    return Path(os.environ[results.FILE_VARIABLE]).parent


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]):
    yield
    groups = defaultdict(list)
    for item in items:
        groups[_group_name(item)].append(item)
    items.clear()
    for number, group in enumerate(sorted(groups.values(), key=lambda group: -sum(map(_seconds, group)))):
        for item in group:
            item.stash[_GROUP] = str(number)
            item.add_marker(pytest.mark.xdist_group(str(number)))
        items.extend(group)


def _group_name(item: pytest.Item) -> str:
    fixtures = item._fixtureinfo.name2fixturedefs.values()  # noqa: SLF001 - pytest has no public access to the scopes
    if any(definitions[-1].scope == "module" for definitions in fixtures):
        return f"{item.path} with shared fixtures"
    return item.nodeid if _seconds(item) >= OWN_GROUP_S else str(item.path)


def _seconds(item: pytest.Item) -> float:
    marker = item.get_closest_marker("long")
    return marker.kwargs["seconds"] if marker else ORDINARY_S


@pytest.hookimpl(wrapper=True)
def pytest_runtestloop(session: pytest.Session):
    with ExitStack() as stack:
        if not xdist.is_xdist_controller(session) and (cgroup := own_cgroup()):
            stack.enter_context(session.config.pluginmanager.get_plugin(cpu_time.PLUGIN).in_cgroup(cgroup))
        return (yield)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None):
    """Wait before the first test of a group. The wait counts towards neither its duration nor its timeout."""
    stash = item.session.stash
    if _ADMISSION not in stash:
        stash[_ADMISSION] = ExitStack()
        stash[_ADMISSION].enter_context(admitted(_run_directory(), os.cpu_count() or 1))
    try:
        return (yield)
    finally:
        if nextitem is None or nextitem.stash[_GROUP] != item.stash[_GROUP]:
            stash[_ADMISSION].close()
            del stash[_ADMISSION]


@contextmanager
def admitted(directory: Path, cpus: int) -> Iterator[None]:
    """Wait until CPU time is free. One group per CPU may always run, so that a busy machine still makes progress."""
    with ExitStack() as running:
        with _locked(directory / "admission.lock"):  # each sample then includes the load of the previous admission
            while len(busy := [path for path in directory.glob("*.slot") if _is_locked(path)]) >= cpus:
                if busy_share() < BUSY_MAX:
                    break
            slots = (directory / f"{number}.slot" for number in range(len(busy) + 1))
            running.enter_context(_locked(next(path for path in slots if path not in busy)))
        yield


def busy_share() -> float:
    """Sample the share of CPU time in use. Time at low priority counts as free, because lab tests can take it."""
    before = _cpu_ticks()
    time.sleep(SAMPLE_S)
    ticks = [now - then for now, then in zip(_cpu_ticks(), before, strict=True)]
    _user, nice, _system, idle, iowait, *_others = ticks
    return 1 - (nice + idle + iowait) / sum(ticks)


def _cpu_ticks() -> list[int]:
    """Return the time of all CPUs in each state. Source: proc_stat(5)."""
    return [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]


@contextmanager
def _locked(path: Path, flags: int = 0) -> Iterator[None]:
    with path.open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX | flags)
        try:
            yield
        finally:
            fcntl.flock(file, fcntl.LOCK_UN)  # a forked child may still have the file open


def _is_locked(path: Path) -> bool:
    try:
        with _locked(path, fcntl.LOCK_NB):
            return False
    except BlockingIOError:
        return True
