"""A remote node keeps its transient attributes as long as the resources that set them keep running."""

import pytest

from crmd.messages import UpdateAttribute
from tests.simulation.remote_stage import assert_undisturbed, cluster

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize(("node", "runs_db"), [("r1", True), ("r2", False)])
def test_a_promotion_score_survives_killed_daemons_if_the_resource_does(node, runs_db):
    stage = cluster()
    stage.ask("a", UpdateAttribute(1, node, "master-db", "5", "reboot"))
    stage.run_until(lambda: b"master-db" in stage.controller("a").document.to_bytes())
    machine = stage.remotes[node]

    machine.executor.die("SIGKILL")
    machine.messaging.die("SIGKILL")
    machine.start_messaging()
    stage.run(15_000)

    assert len(stage.told("remote.joined")) == 3
    assert (b"master-db" in stage.controller("a").document.to_bytes()) == runs_db
    assert_undisturbed(stage)
