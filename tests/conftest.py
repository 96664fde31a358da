"""For all tests: no result depends on how fast this machine is, and what the processes inherit that tests start."""

import gc
import os
import signal
from collections import deque
from copy import deepcopy
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from cib.tree.xml import serialise
from manage.configuration.working_copy import WorkingCopy
from tests import turns
from tests.run import HANGS, TEST_HANGS_S
from tests.seeds import FULL

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    # A shell has what it runs in the background ignore Ctrl-C, and so would all that is started here.
    signal.signal(signal.SIGINT, signal.default_int_handler)
if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
    # So does nohup with the end of the terminal. A handler is not inherited, and this process still lives on.
    signal.signal(signal.SIGHUP, lambda _number, _frame: None)

settings.register_profile(
    "pacekeeper",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    derandomize=not FULL,
    print_blob=True,  # fresh examples that fail can be repeated from what is printed
)
settings.load_profile("pacekeeper")

HERE = Path(__file__).parent
COPIES_LOOKED_AT = 20
"""The last ones of a test."""
SLOW = (
    "bad_input", "differential", "property", "unit/cib/test_against_pacemaker.py", "unit/cib/test_power_cuts.py",
    "unit/console/test_command.py", "unit/console/test_drafts", "unit/console/test_hidden.py",
    "unit/console/test_keyboard.py", "unit/console/test_limits.py", "unit/console/test_past",
    "unit/console/test_process.py", "unit/console/test_proxy.py", "unit/console/test_wizard_pages.py",
    "unit/crmd/test_alert_examples.py", "unit/crmd/test_back_from_a_stop.py", "unit/crmd/test_chaos.py",
    "unit/crmd/test_daemon_deaths.py", "unit/crmd/test_file_changes.py", "unit/crmd/test_journeys.py",
    "unit/crmd/test_legacy_files.py", "unit/crmd/test_nobody_shuts_out_others.py",
    "unit/crmd/test_private_attributes.py", "unit/crmd/test_remote_users.py", "unit/crmd/test_resets.py",
    "unit/crmd/test_shutdown_locks.py", "unit/crmsh/test_agent_trial.py", "unit/crmsh/test_backups.py",
    "unit/crmsh/test_one_document.py", "unit/crmsh/test_sbd.py", "unit/crmsh/test_shell_completion.py",
    "unit/crmsh/test_warm.py", "unit/crmsh/test_warm_tools.py", "unit/heartbeat/test_command.py",
    "unit/heartbeat/test_daemon.py", "unit/heartbeat/test_membership.py", "unit/heartbeat/test_two_nodes.py",
    "unit/host/joining/test_listener.py", "unit/host/test_placing.py", "unit/lrmd/test_classic_plugins.py",
    "unit/lrmd/test_daemon.py", "unit/lrmd/test_random_lives.py", "unit/options/test_effects.py",
    "unit/pengine/test_growth.py", "unit/test_installation.py", "unit/test_no_circles.py", "wire",
)  # fmt: skip
"""What starts many processes, tries many inputs or plays whole clusters: `./run test --quick` leaves it out."""


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark what is slow by its place, or for its browser; and what `./run test` leaves to other runs."""
    for item in items:
        if item.path.relative_to(HERE).as_posix().startswith(SLOW) or "browser" in getattr(item, "fixturenames", ()):
            item.add_marker(pytest.mark.slow)
    long = {item: marker.kwargs for item in items if (marker := item.get_closest_marker("long"))}
    for item, said in long.items():
        item.add_marker(pytest.mark.slow)
        if item.config.getoption("timeout"):
            item.add_marker(pytest.mark.timeout(max(TEST_HANGS_S, HANGS * said["seconds"])))
    items.sort(key=lambda item: item not in long)  # begun last, one would leave the other processors idle
    if seconds := os.environ.get("PACEKEEPER_TEST_TURNS"):
        _leave_to_other_runs(items, long, int(seconds))


def pytest_collection_finish() -> None:
    """All modules and ten thousand tests stay to the end: the collector need not look through them again and again."""
    gc.freeze()
    gc.set_threshold(20_000)


def _leave_to_other_runs(items, long, seconds):
    tests = [
        turns.Long(item.nodeid, said["seconds"], (item.nodeid.partition("::")[0], *said.get("watches", ())))
        for item, said in long.items()
        if not item.get_closest_marker("emulated")
    ]
    chosen = turns.choose(tests, turns.changed_paths(HERE.parent), turns.turn(HERE.parent), seconds) if tests else set()
    for item in items:
        if item.get_closest_marker("emulated"):
            item.add_marker(pytest.mark.skip(reason="emulated machines are for --full"))
        elif item in long and item.nodeid not in chosen:
            item.add_marker(pytest.mark.skip(reason="takes long, and it is not its turn; --full has it"))


@pytest.fixture(autouse=True)
def _journals_are_whole():
    """What is done to a working copy behind its journal would not be committed, nor taken back."""
    made, begin = deque(maxlen=COPIES_LOOKED_AT), WorkingCopy.__init__

    def noting(copy, cib, *arguments, **keywords):
        begin(copy, cib, *arguments, **keywords)
        made.append((copy, deepcopy(cib), deepcopy(copy.cib)))

    WorkingCopy.__init__ = noting
    yield
    WorkingCopy.__init__ = begin
    for copy, was, copied in list(made):
        assert serialise(copy.base) == serialise(was), "the base of a working copy was changed"
        taken_back = copy.document.take_back(0)
        assert serialise(copy.cib) == serialise(copied), "a working copy was changed behind its journal"
        copy.document.reverse(taken_back)  # it may belong to a fixture that lives on
