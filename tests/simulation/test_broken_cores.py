"""The simulator detects each deliberately broken core within a few seeds."""

import pytest

from lab.simulator.scenario import FIRST_OF_TWO, FIRST_WITH_MISBEHAVIOUR, FIRST_WITH_ROUTINES, FIRST_WITH_WATCHDOGS
from tests.drivers.simulator.runner import run_seed
from tests.simulation.broken_cores import agents_and_devices, arbiter, general, migration, watchdog
from tests.simulation.patching import NothingToReplace, replaced

pytestmark = pytest.mark.simulation

CORES = general.CORES | agents_and_devices.CORES | watchdog.CORES | arbiter.CORES | migration.CORES

CAUGHT_BY: dict[str, tuple[int, ...]] = {
    "no_quorum_check": (3, 4, 5),
    "start_before_fencing_is_confirmed": (1, 4, 6),
    "a_silent_node_counts_as_down": (1, 4, 6),
    "acknowledge_before_fsync": (0, 1, 2),
    "reused_generation": (0, 1, 2),
    "vote_before_fsync": (0, 1, 2),
    "stale_orders_accepted": (13320768444,),
    "operations_in_flight_forgotten": (0, 2, 3),
    "results_lost": (0, 1, 2),
    "patches_without_a_version_check": (4, 5, 0),
    "the_dcs_own_cib_always_wins": (20, 22),
    "actions_do_not_wait_for_their_inputs": (0, 1, 2),
    "leftovers_not_awaited": (17, 33),
    "pending_operations_ignored_by_scheduler": (0, 1, 6),
    "reboot_unfences_the_node": (FIRST_WITH_MISBEHAVIOUR + 412, FIRST_WITH_MISBEHAVIOUR + 1075),
    "fencing_levels_are_case_sensitive": (FIRST_WITH_MISBEHAVIOUR + 81, FIRST_WITH_MISBEHAVIOUR + 132),
    "stop_uses_current_parameters": (FIRST_WITH_MISBEHAVIOUR + 3, FIRST_WITH_MISBEHAVIOUR + 7),
    "reserved_exit_code_loses_the_result": (FIRST_WITH_MISBEHAVIOUR + 71, FIRST_WITH_MISBEHAVIOUR + 81),
    "stop_ignores_a_busy_resource": (FIRST_WITH_MISBEHAVIOUR + 5, FIRST_WITH_MISBEHAVIOUR + 62),
    "failover_before_the_watchdog_fires": (FIRST_WITH_WATCHDOGS + 1, FIRST_WITH_WATCHDOGS + 2),
    "isolated_node_feeds_its_watchdog": (FIRST_WITH_WATCHDOGS + 4,),
    "arbiter_grants_every_vote": (FIRST_OF_TWO + 2,),
    "unreachable_arbiter_is_ignored": (FIRST_OF_TWO + 5,),
    "migration_target_is_ignored": (FIRST_WITH_ROUTINES + 1000, FIRST_WITH_ROUTINES + 1001),
}
"""Seeds that were found to catch a defect. One is enough; the others stand by for when the generator changes."""

FURTHER = range(100, 140)
"""Tried after those: every change of a core changes what a seed means, and a defect has to show in some seed soon."""


def test_every_broken_core_has_its_seeds() -> None:
    assert set(CAUGHT_BY) == set(CORES)


def test_a_replacement_must_match_an_existing_function() -> None:
    """The code moves on; a broken core that replaces what is gone, or is called in another way, has to say so."""
    with (
        pytest.raises(NothingToReplace, match="does not define the function gone"),
        replaced((general, "gone", lambda: None)),
    ):
        pass
    with pytest.raises(NothingToReplace, match="different signature"), replaced((general, "replaced", lambda: None)):
        pass


@pytest.mark.parametrize("name", CORES)
def test_a_broken_core_violates_an_invariant(name: str) -> None:
    modules = (
        (agents_and_devices, FIRST_WITH_MISBEHAVIOUR),
        (watchdog, FIRST_WITH_WATCHDOGS),
        (arbiter, FIRST_OF_TWO),
        (migration, FIRST_WITH_ROUTINES),
    )
    first = next((seed for module, seed in modules if name in module.CORES), 0)
    for seed in (*CAUGHT_BY[name], *(first + one for one in FURTHER)):
        with CORES[name]():
            result = run_seed(seed)
        if result.promise:
            return
    pytest.fail(f"{name} violated no invariant in the seeds {CAUGHT_BY[name]} and {FURTHER}")


@pytest.mark.parametrize("seed", sorted({seeds[0] for seeds in CAUGHT_BY.values()}))
def test_the_real_core_passes_the_same_seed(seed: int) -> None:
    result = run_seed(seed)
    assert not result.broken, result.broken
