"""Decides which tests belong to `./run test`, and to its options `--quick`, `--extended`, `--full` and `--bulk`."""

from functools import cache
from itertools import chain
from pathlib import Path
from typing import Literal, Self

import msgspec
import pytest

from tests import turns

PLAN_VARIABLE = "PACEKEEPER_TEST_PLAN"
QUICK_MARKERS = "not slow and not lab"
POSTPONED = "not run, because the time limit has passed"
Suite = Literal["standard", "extended", "full", "bulk"]

SLOW = (
    "conformance", "lab", "simulation", "bad_input", "differential", "property", "unit/cib/test_against_pacemaker.py",
    "unit/cib/test_power_cuts.py", "unit/console/test_command.py", "unit/console/test_drafts",
    "unit/console/test_hidden.py", "unit/console/test_keyboard.py", "unit/console/test_limits.py",
    "unit/console/test_history", "unit/console/test_concurrent_drafts.py", "unit/console/test_process.py",
    "unit/console/test_open_editors.py", "unit/console/test_two_users_in_browser.py",
    "unit/console/test_proxy.py", "unit/console/test_wizard_pages.py", "unit/crmd/monitoring/test_alert_examples.py",
    "unit/crmd/membership/test_rejoin_after_shutdown.py", "unit/crmd/daemon/test_chaos.py",
    "unit/crmd/daemon/test_daemon_crashes.py", "unit/crmd/membership/test_file_changes.py",
    "unit/crmd/transitions/test_live_migration.py", "unit/crmd/migration/test_legacy_files.py",
    "unit/crmd/clients/test_client_isolation.py", "unit/crmd/clients/test_private_attributes.py",
    "unit/crmd/clients/test_remote_users.py", "unit/crmd/fencing/test_single_fencing.py",
    "unit/crmd/transitions/test_shutdown_locks.py", "unit/crmsh/resources/test_agent_trial.py",
    "unit/crmsh/cluster/test_backups.py", "unit/crmsh/framework/test_cib_parse_count.py",
    "unit/crmsh/cluster/test_sbd.py", "unit/crmsh/framework/test_shell_completion.py",
    "unit/crmsh/tools/test_tool_server.py", "unit/crmsh/tools/test_tool_server_isolation.py",
    "unit/heartbeat/test_command.py", "unit/heartbeat/test_daemon.py", "unit/heartbeat/test_membership.py",
    "unit/heartbeat/test_two_nodes.py", "unit/manage/joining/test_listener.py", "unit/manage/test_command_links.py",
    "unit/lrmd/test_legacy_stonith_plugins.py", "unit/lrmd/test_daemon.py", "unit/lrmd/test_random_faults.py",
    "unit/options/test_effects.py", "unit/pengine/test_scaling.py", "unit/test_installation.py",
    "unit/test_import_cycles.py", "wire",
)  # fmt: skip
"""Tests that start many processes, try many inputs or simulate whole clusters. `--quick` omits them."""
STANDARD = (
    "bad_input/test_classic_files.py", "conformance/test_scheduler.py", "differential/test_transcripts.py",
    "lab/installation/test_install_to_failover.py", "lab/remote_nodes/test_bundles.py",
    "lab/remote_nodes/test_remote_nodes.py", "lab/stack/test_corosync_engine.py",
    "lab/upgrades/test_released_members.py", "property/cib/test_replication.py", "simulation/test_campaign.py",
    "simulation/test_invariants.py", "simulation/test_remote_nodes.py", "simulation/test_sweep_sample.py",
    "unit/console/test_keyboard.py", "wire",
)  # fmt: skip
"""The slow tests that `./run test` includes so that every layer is represented. `--extended` runs the others."""
MEDIUM = (
    "unit/crmsh/configuration/test_commit_dialogues.py",
    "unit/cib/test_posix_pattern.py", "unit/cib/test_upgrade.py", "unit/console/", "unit/crmsh/cluster/",
    "unit/crmd/membership/test_many_members.py", "unit/crmd/clients/",
    "unit/crmsh/configuration/test_constraint_retargeting.py", "unit/crmsh/configuration/test_editor_temp_files.py",
    "unit/crmsh/framework/test_help_texts.py",
    "unit/crmsh/configuration/test_inherited_values.py", "unit/crmsh/tools/test_report.py",
    "unit/crmsh/tools/test_tool_framework.py", "unit/crmsh/configuration/test_wizards.py",
    "unit/heartbeat/test_emergency_stop.py", "unit/manage/test_package_scripts.py", "unit/lrmd/test_agent_processes.py",
    "unit/lrmd/test_error_lines.py", "unit/manage/test_import_cman.py", "unit/manage/test_import_keepalived.py",
    "unit/manage/test_log_variants.py", "unit/ocf/test_agent.py", "unit/test_administration_pages.py",
    "unit/test_entry_points.py", "unit/test_manual_advanced_examples.py",
    "unit/manage/procedures/", "unit/manage/test_upgrade_check.py",
    "unit/stonith/test_fencer_properties.py", "unit/crmd/daemon/test_controller.py", "unit/crmd/transitions/",
)  # fmt: skip
"""Tests that `--quick` omits to stay under two minutes. `./run test` runs them in its slow stage."""
ALWAYS = ("lab/test_written_inputs.py",)
"""Tests that check the output of whichever tests ran before them."""
SEED_NAMES = {"BULK", "first_seed", "try_seeds"}
"""`--bulk` runs each test module that imports one of these names from tests/seeds.py."""


class Plan(msgspec.Struct, frozen=True):
    """The input of a stage's selection. The runner fixes it, because all workers must select the same tests."""

    suite: Suite
    finished: frozenset[str]
    """Tests that ran before the run was interrupted."""
    long_s: float
    last_passed: dict[str, float]
    last_skipped: dict[str, float]
    """The tests whose last run was a skip, with its time."""
    changed: list[str]
    turn: int
    only: frozenset[str] | None = None
    """The tests and files to repeat, instead of the suite's usual selection."""
    deadline: float | None = None
    """The time after which no test starts, in seconds since the epoch."""

    @classmethod
    @cache
    def read(cls, path: Path) -> Self:
        return msgspec.json.decode(path.read_bytes(), type=cls)


def is_quick(item: pytest.Item) -> bool:
    return not is_slow(item) and not _is_listed(item, MEDIUM)


def is_slow(item: pytest.Item) -> bool:
    """Return whether a test is slow, ignoring the marker that only moves a `MEDIUM` test to the slow stage."""
    marked = item.get_closest_marker("long") or any(not each.kwargs.get("medium") for each in item.iter_markers("slow"))
    return bool(marked) or _is_listed(item, SLOW) or "browser" in getattr(item, "fixturenames", ())


def omits_file(file: str, suite: Suite, *, quick: bool) -> bool:
    """Return whether the lists above exclude all tests of a file from a stage."""
    name = file.removeprefix("tests/")
    if quick:
        return name.startswith(SLOW + MEDIUM)
    return suite == "standard" and name.startswith(SLOW) and not name.startswith(STANDARD + ALWAYS)


def select(items: list[pytest.Item], plan: Plan) -> list[pytest.Item]:
    """Return the tests of the plan's suite."""
    items = [item for item in items if item.nodeid not in plan.finished]
    if plan.only is not None:
        return [item for item in items if {item.nodeid, item.nodeid.partition("::")[0]} & plan.only]
    if plan.suite == "bulk":
        return [item for item in items if _is_left_to_bulk(item) or _is_randomised(item)]
    if plan.suite == "full":
        return [item for item in items if not _is_left_to_bulk(item)]
    items = [item for item in items if _smallest_suite(item) == plan.suite or _is_listed(item, ALWAYS)]
    if plan.deadline:
        # The last tests may be postponed, so each turn begins elsewhere. The golden ratio spreads the turns evenly.
        first = int(len(items) * (plan.turn * 0.618 % 1))
        items = items[first:] + items[:first]
    long = {
        item: turns.Long(
            item.nodeid, marker.kwargs["seconds"], (item.nodeid.partition("::")[0], *marker.kwargs.get("watches", ()))
        )
        for item in items
        if (marker := item.get_closest_marker("long"))
    }
    # Skipped tests have their own queue. They have not passed, so in a common queue they would displace all others.
    skipped = [test for test in long.values() if test.name in plan.last_skipped]
    others = [test for test in long.values() if test.name not in plan.last_skipped]
    batch = turns.choose(others, plan.changed, plan.turn, plan.long_s, plan.last_passed)
    batch |= turns.choose(skipped, plan.changed, plan.turn, plan.long_s, plan.last_skipped)
    # A test with an unmatched path fails in its setup. It is selected out of turn, so that the next run reports it.
    return [item for item in items if item not in long or item.nodeid in batch or unmatched_watches(item)]


def unmatched_watches(item: pytest.Item) -> list[str]:
    """Return the prefixes in a test's `watches` that match no path in the checkout."""
    prefixes = [prefix for marker in item.iter_markers("long") for prefix in marker.kwargs.get("watches", ())]
    return [prefix for prefix in prefixes if not _matches_a_file(item.config.rootpath, prefix)]


@cache
def _matches_a_file(root: Path, prefix: str) -> bool:
    paths = chain(root.glob(f"{prefix}*"), root.glob(f"{prefix}*/**/*"))
    return any(path.is_file() and path.suffix != ".pyc" for path in paths)  # a renamed package leaves its bytecode


def _is_left_to_bulk(item: pytest.Item) -> bool:
    return bool(item.get_closest_marker("bulk") or item.get_closest_marker("emulated"))


def _is_randomised(item: pytest.Item) -> bool:
    return bool(item.get_closest_marker("hypothesis") or SEED_NAMES & vars(item.module).keys())


def _smallest_suite(item: pytest.Item) -> Suite:
    if item.get_closest_marker("emulated"):
        return "bulk"
    if item.get_closest_marker("long") or (is_slow(item) and not _is_listed(item, STANDARD)):
        return "extended"
    return "standard"


def _is_listed(item: pytest.Item, prefixes: tuple[str, ...]) -> bool:
    return item.nodeid.removeprefix("tests/").startswith(prefixes)
