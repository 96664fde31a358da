"""A guest node migrates live while the state of a resource inside it is unknown."""

import pytest

from crmd.messages import CleanupResource
from lab.simulator.scenario import GUEST, LAUNCHER
from tests.simulation.test_remote_nodes import MEMBERS, running

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("delay_ms", [0, 2, 5, 20, 50])
def test_a_refresh_together_with_a_live_migration_restarts_nothing(delay_ms):
    stage = running((GUEST, "r2"), live=True)
    target = next(each for each in MEMBERS if each not in stage.where(LAUNCHER))

    stage.clients.prefer(LAUNCHER, target)
    stage.run(delay_ms)
    stage.ask("a", CleanupResource(1, "db", "", refresh=True))
    stage.run(5000)

    assert (stage.where(LAUNCHER), stage.where("db"), stage.violations) == ([target], [GUEST], [])
    assert (stage.started(LAUNCHER), stage.started("db")) == (1, 1)
