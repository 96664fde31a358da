"""Live migration without fencing, when the target is cut off and stops its resources before the guest arrives."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib, CleanupResource, ConfirmFenced
from lab.simulator.faults.remote_nodes import kill_both
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.hypervisor import ARRIVES, STAYS
from tests.simulation.remote_stage import constrain
from tests.simulation.test_remote_migration import operations, running_on
from tests.simulation.test_remote_nodes import MEMBERS
from tests.simulation.test_remote_prerequisites import ban

pytestmark = pytest.mark.simulation

SOURCES = ["a", "r1"]
LONGER_THAN_LEASE_MS = 19_000
NOT_LIVE = b'<nvpair id="vm-live" value="false"/>'


def depart(source, failure=""):
    stage = running_on(source, fencing=False)
    if failure:
        stage.all_machines[source].resources.faults["vm", "migrate_to"] = AgentFault(failure, 1)
    stage.clients.prefer("vm", "b")
    stage.run_until(lambda: operations(stage))
    return stage


def isolate_target(stage, detect_ms=0):
    stage.cut_messages = lambda sender, to: "b" in (sender, to)
    stage.install("b", lost=("a", "c"))
    stage.at(detect_ms, lambda: stage.install("a", "c", lost=("b",)))


def heal(stage):
    stage.cut_messages = lambda _sender, _to: False
    stage.install(*MEMBERS)
    stage.run(20_000)


@pytest.mark.parametrize("detect_ms", [0, 4000], ids=["noticed-before-the-arrival", "noticed-after-it"])
@pytest.mark.parametrize("failure", ["", ARRIVES])
@pytest.mark.parametrize("source", SOURCES)
def test_guest_is_not_started_until_the_isolated_target_returns(source, failure, detect_ms):
    stage = depart(source, failure)
    isolate_target(stage, detect_ms)

    stage.run(30_000)
    assert (stage.where("vm"), stage.started("vm")) == (["b"], 0)

    heal(stage)
    assert (len(stage.where("vm")), stage.violations) == (1, [])


@pytest.mark.parametrize("source", SOURCES)
def test_guest_is_not_started_if_its_stop_never_reached_the_target(source):
    stage = depart(source)
    stage.clients.ban("vm", "b")
    stage.run(1000)
    isolate_target(stage, detect_ms=4000)

    stage.run(30_000)

    assert (stage.where("vm"), stage.started("vm")) == (["b"], 0)


@pytest.mark.parametrize("source", SOURCES)
def test_guest_is_not_started_after_the_target_history_is_lost(source):
    stage = depart(source)
    isolate_target(stage)
    stage.run(10_000)
    stage.kill_controller("a")
    stage.kill_controller("c")

    stage.run(30_000)

    assert (stage.where("vm"), stage.started("vm")) == (["b"], 0)


@pytest.mark.parametrize("source", SOURCES)
def test_confirming_that_the_target_is_down_restarts_the_guest(source):
    stage = depart(source)
    isolate_target(stage)
    stage.run(10_000)
    stage.power_cut("b")
    assert "stonith_admin --confirm=b" in str(stage.state("a"))

    stage.ask("a", ConfirmFenced(1, "b"))
    stage.run(10_000)

    assert (len(stage.where("vm")), stage.violations) == (1, [])


@pytest.mark.parametrize("source", SOURCES)
def test_guest_is_not_started_after_a_refresh(source):
    stage = depart(source)
    isolate_target(stage)
    stage.run(10_000)

    stage.ask("a", CleanupResource(1, "vm", "", refresh=True))
    stage.run(30_000)

    assert (stage.where("vm"), stage.started("vm")) == (["b"], 0)


def test_guest_that_never_left_keeps_running():
    stage = depart("a", STAYS)
    stage.crash_and_view("b")

    stage.run(30_000)

    assert (stage.where("vm"), operations(stage)) == (["a"], ["migrate_to a"])


def test_source_that_loses_quorum_still_stops_the_guest():
    stage = depart("a", STAYS)
    stage.crash_and_view("b")
    stage.run(10_000)
    stage.crash_and_view("c")

    stage.run(10_000)

    assert stage.where("vm") == []


def test_source_that_shuts_down_records_the_guest_as_left_running():
    stage = depart("a", STAYS)
    stage.crash_and_view("b")
    stage.run(10_000)

    stage.stop_node("a")
    stage.run_until(lambda: not stage.machines["a"].powered)

    assert [each.rpartition(": ")[2] for each in stage.told("leave.running")] == ["vm"]


@pytest.mark.parametrize("is_stopping", [False, True])
def test_guest_fails_over_if_the_target_is_lost_after_the_migration(is_stopping):
    stage = depart("a")
    stage.run_until(lambda: "stop a" in operations(stage))
    if is_stopping:
        stage.results["b", "vm", "stop"] = (-1, 10_000)
        stage.ask("a", ApplyCib(1, (Request("modify", section="resources", xml=NOT_LIVE),)))
        stage.clients.prefer("vm", "a")
        stage.run_until(lambda: "stop b" in operations(stage))
        stage.run(3000)
    stage.crash_and_view("b")

    stage.run(10_000)

    assert len(stage.where("vm")) == 1


@pytest.mark.parametrize("refresh", [False, True])
@pytest.mark.parametrize("target", ["a", "c"])
def test_guest_that_arrives_from_an_unreachable_remote_node_is_not_started_twice(target, refresh):
    stage = running_on("r1", 12_000, fencing=False)
    stage.clients.prefer("vm", target)
    stage.run_until(lambda: operations(stage))
    kill_both(stage.all_machines["r1"])
    stage.run(10)  # The connection closes before the DC records the migration as pending.
    stage.cut_links("r1", *MEMBERS)
    stage.run(500)
    if refresh:
        stage.ask("a", CleanupResource(1, "vm", "", refresh=True))
    stage.run(13_000)
    stage.clients.prefer("vm", "b")

    stage.run(120_000)

    assert (stage.where("vm"), stage.violations) == (["b"], [])


def lose_remote_target(source, migration_ms=LONGER_THAN_LEASE_MS, *, fencing=False):
    """Return a cluster in which r2 became unreachable while the guest was migrating to it."""
    stage = running_on(source, migration_ms, fencing=fencing)
    stage.clients.prefer("vm", "r2")
    stage.run_until(lambda: operations(stage))
    stage.cut_links("r2", *MEMBERS)
    return stage


DISTURBANCES = {
    "none": lambda _stage: None,
    "refresh": lambda stage: stage.ask("a", CleanupResource(1, "vm", "", refresh=True)),
    "dc-restart": lambda stage: stage.kill_controller("a"),
    "ban": lambda stage: stage.clients.ban("vm", "r2"),
}


@pytest.mark.parametrize("disturbance", DISTURBANCES)
@pytest.mark.parametrize("source", SOURCES)
def test_guest_is_not_started_until_the_remote_target_returns(source, disturbance):
    stage = lose_remote_target(source)
    stage.run(LONGER_THAN_LEASE_MS + 500)
    DISTURBANCES[disturbance](stage)

    stage.run(60_000)
    assert stage.told("remote.empty")
    assert (stage.where("vm"), stage.started("vm")) == (["r2"], 0)

    stage.network.heal()
    stage.clients.prefer("vm", "b")
    stage.run(120_000)
    assert (stage.where("vm"), stage.violations) == (["b"], [])


def test_confirming_that_the_remote_target_is_down_restarts_the_guest():
    stage = lose_remote_target("a")
    stage.run(60_000)
    stage.power_cut("r2")
    assert "stonith_admin --confirm=r2" in str(stage.state("a"))

    stage.ask("a", ConfirmFenced(1, "r2"))
    stage.run(10_000)

    assert (len(stage.where("vm")), stage.violations) == (1, [])


def test_guest_fails_over_if_the_remote_target_is_lost_after_the_migration():
    stage = running_on("a", fencing=False)
    stage.clients.prefer("vm", "r2")
    stage.run_until(lambda: "stop a" in operations(stage))
    stage.power_cut("r2")

    stage.run(60_000)

    assert len(stage.where("vm")) == 1


@pytest.mark.parametrize("fencing", [False, True])
@pytest.mark.parametrize("source", SOURCES)
def test_refresh_does_not_start_a_guest_that_arrived_on_an_unreachable_remote_target(source, fencing):
    stage = lose_remote_target(source, 3000, fencing=fencing)
    stage.run(3500)

    DISTURBANCES["refresh"](stage)
    stage.run(60_000)

    assert (stage.started("vm"), stage.violations) == (int(fencing), [])


@pytest.mark.parametrize(("source", "target"), [("a", "b"), ("a", "r2"), ("r1", "b"), ("r1", "r2")])
def test_guest_is_restarted_when_the_target_returns_without_it(source, target):
    stage = running_on(source, fencing=False)
    if target in MEMBERS:  # A probe of a connection would cause another scheduler run.
        constrain(stage, ban("r1", target), ban("r2", target))
        stage.run(1000)
    stage.clients.prefer("vm", target)
    stage.run_until(lambda: stage.where("vm") == [target])
    crash = stage.crash_and_view if target in MEMBERS else stage.power_cut
    crash(target)
    stage.clients.ban("vm", target)
    stage.run(60_000)
    assert stage.where("vm") == []

    stage.boot(target)
    stage.run(10)
    heal(stage)
    stage.run(40_000)

    assert (stage.where("vm"), stage.violations) == ([source], [])
