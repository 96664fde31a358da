"""A start whose agent never ran blocks nothing, but a missing agent never proves that a started service has stopped."""
# ruff: noqa: SLF001 - the simulated agents have no files

import pytest

from crmd.messages import CleanupResource
from lab.simulator.nodes.agents import SimulatedResources
from lrmd.events import AgentNotRun
from lrmd.messages import OcfExit, OperationStatus
from tests.unit.crmd.stack import dummy, group
from tests.unit.crmd.transitions.test_claim_ledger import ask, claimed
from tests.unit.crmd.transitions.test_missing_secrets import standby
from tests.unit.crmd.transitions.test_probe_retries import HOME, fenced, running
from tests.unit.lrmd.test_executor import WALL, Node, operation

N2_IS_NEXT = HOME + '<rsc_location id="next" rsc="service" node="n2" score="5"/>'
MISSING = (OcfExit.NOT_INSTALLED, OperationStatus.NOT_INSTALLED)
NOT_EXECUTABLE = (OcfExit.PERMISSION, OperationStatus.ERROR)


@pytest.fixture
def unusable(monkeypatch):
    """By node, the reason why the agent of db cannot be executed."""
    nodes = {}
    spawn = SimulatedResources.spawn

    def try_spawn(agents, run_id, requested, report):
        if requested.resource == "db" and (error := nodes.get(agents._machine.name)):
            report(AgentNotRun(run_id, *error, "no agent", WALL))
        else:
            spawn(agents, run_id, requested, report)

    monkeypatch.setattr(SimulatedResources, "spawn", try_spawn)
    return nodes


@pytest.mark.parametrize("error", [MISSING, NOT_EXECUTABLE])
@pytest.mark.parametrize("stonith", [True, False])
def test_the_service_moves_on_without_a_command_or_a_fencing(unusable, stonith, error):
    cluster = running(group("service", dummy("db")), N2_IS_NEXT, stonith=stonith)
    unusable["n2"] = error
    standby(cluster, "n3", "on")
    cluster.kill_controller("n1")
    cluster.run(3000)
    assert any(text.endswith("db_start_0 on n2") for text in cluster.told("order"))
    assert (cluster.where("db"), claimed(cluster), fenced(cluster)) == (["n1"], [("n1", "db")], [])


def test_a_cleanup_is_enough_if_no_stop_follows_the_start(unusable):
    block = '<op id="s" name="start" interval="0" on-fail="block"/>'
    cluster = running(group("service", dummy("db", op=block)), N2_IS_NEXT)
    unusable["n2"] = MISSING
    standby(cluster, "n3", "on")
    assert cluster.where("db") == []
    ask(cluster, CleanupResource(2, "db"))
    assert cluster.where("db") == ["n1"]


def test_a_running_service_keeps_its_claim_without_its_agent(unusable):
    cluster = running(stonith=False)
    unusable["n3"] = MISSING
    standby(cluster, "n3", "on")
    ask(cluster, CleanupResource(2, "db"))
    cluster.run(60_000)
    assert cluster.where("db") == ["n3"]


def test_a_stop_needs_its_agent_if_an_earlier_start_ran():
    node = Node.ready()
    node.order(operation("db", "start"))
    node.end("db", 1)
    for run_id, action in enumerate(("start", "stop"), 2):
        node.order(operation("db", action))
        node.give(AgentNotRun(run_id, *MISSING, "no agent", WALL))
    assert node.told()[-1] == "db stop NOT_INSTALLED 5"
    assert node.executor.active_order == ("db",)
