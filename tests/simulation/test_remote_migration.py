"""Live migration to and from remote nodes, while connections move or fail."""

import pytest

from cib.property_requests import set_property
from crmd.messages import ApplyCib
from crmd.recorded.cib_view import CibView
from lab.simulator.scenario import primitive
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation.remote_stage import constrain, location
from tests.simulation.test_remote_nodes import MEMBERS, REMOTES, cib, fenced

pytestmark = pytest.mark.simulation

LIVE = '<meta_attributes id="vm-meta"><nvpair id="vm-live" name="allow-migrate" value="true"/></meta_attributes>'
ROUTES = [("a", "r1"), ("r1", "a"), ("r1", "r2"), ("r2", "r1")]


def running_on(source, migration_ms=3000, *, fencing=True):
    """Return a cluster in which `vm` runs on `source`, and member c holds both connections."""
    homes = {"vm": source, "r1": "c", "r2": "c"}
    places = "".join(f'<rsc_location id="{r}-home" rsc="{r}" node="{n}" score="100"/>' for r, n in homes.items())
    text = cib(REMOTES, fencing=fencing).replace(
        "</resources><constraints>", f"{primitive('vm', LIVE)}</resources><constraints>{places}"
    )
    stage = Stage(*MEMBERS, cib=text, remotes=REMOTES)
    stage.boot(*MEMBERS, *REMOTES)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: stage.where("vm") == [source])
    stage.settle()
    stage.tempo.agents["migrate_to"] = (migration_ms, migration_ms)
    stage.trace.clear()
    return stage


def operations(stage):
    lines = [line.split() for line in stage.trace if " agent " in line and " vm " in line]
    return [f"{words[3]} {words[1]}" for words in lines if words[3] != "monitor"]


def migrating(source, target, migration_ms=3000):
    stage = running_on(source, migration_ms)
    stage.clients.prefer("vm", target)
    stage.run_until(lambda: operations(stage))
    stage.run(100)
    return stage


def assert_migrated_live(stage, source, target):
    stage.run(12_000)
    story = "\n".join(line for line in stage.trace if " fsa: " not in line)
    assert operations(stage) == [f"migrate_to {source}", f"migrate_from {target}", f"stop {source}"], story
    assert (stage.where("vm"), stage.violations, stage.started("db")) == ([target], [], 0), story
    assert set(fenced(stage)) <= {"c"}, story
    assert stage.is_settled(), story


EVENTS = {
    "unrelated-change": lambda stage: stage.ask("a", ApplyCib(1, (set_property("cluster-delay", "55s"),))),
    "connection-moves": lambda stage: stage.clients.prefer("r1", "b"),
    "controller-dies": lambda stage: stage.kill_controller("c"),
    "member-lost": lambda stage: stage.crash_and_view("c"),
    "link-cut": lambda stage: stage.cut_links("r1", "c"),
}


@pytest.mark.parametrize("event", EVENTS)
@pytest.mark.parametrize(("source", "target"), ROUTES)
def test_a_migration_survives_a_harmless_event(source, target, event):
    stage = migrating(source, target)
    EVENTS[event](stage)
    assert_migrated_live(stage, source, target)


@pytest.mark.parametrize("step", ["monitor", "migrate_to", "migrate_from"])
@pytest.mark.parametrize("connection", REMOTES)
def test_a_migration_can_begin_while_a_connection_moves(connection, step):
    stage = running_on("r1")
    stage.notes.clear()
    stage.clients.prefer(connection, "b")
    stage.run_until(lambda: any(f"{connection}_{step}_0" in each for each in stage.told("order")))
    stage.clients.prefer("vm", "r2")
    assert_migrated_live(stage, "r1", "r2")


@pytest.mark.parametrize("event", ["controller-dies", "unrelated-change"])
def test_an_unreachable_source_is_fenced_before_the_target_is_checked(event):
    stage = migrating("r1", "b", migration_ms=6000)
    stage.fence_ms = 9000
    stage.cut_links("r1")
    EVENTS[event](stage)
    stage.run_until(lambda: stage.where("vm") == ["b"])
    stage.clients.prefer("vm", "a")

    stage.run(30_000)

    assert (stage.where("vm"), stage.violations, fenced(stage)) == (["a"], [], ["r1"])


def test_an_unreachable_target_is_fenced_before_the_guest_is_restarted():
    stage = migrating("a", "r1")
    stage.fence_ms = 9000
    stage.cut_links("r1")
    stage.kill_controller("c")

    stage.run(30_000)

    assert (stage.where("vm"), stage.violations, fenced(stage)) == (["a"], [], ["r1"])


def test_an_abandoned_migration_is_removed_from_the_history_of_a_remote_source():
    stage = migrating("r1", "b")
    stage.results["b", "vm", "stop"] = (-1, 1000)
    stage.clients.prefer("vm", "a")
    constrain(stage, location("vm", "b", "-INFINITY"))

    stage.run_until(lambda: stage.where("vm") == ["a"])

    history = CibView(stage.controller(stage.acting_dc())).history("r1", "vm")
    assert [each.operation for each in history if not each.interval_ms] == ["stop"]


def test_a_target_that_was_stopped_without_quorum_is_checked_again():
    stage = migrating("r1", "b", migration_ms=6000)
    stage.cut_links("r1")
    for name in MEMBERS:
        stage.install(name, lost=tuple(other for other in MEMBERS if other != name))
    stage.run_until(lambda: stage.where("vm") == ["b"])
    stage.install(*MEMBERS)
    stage.run(1000)
    stage.clients.prefer("vm", "a")

    stage.run(30_000)

    assert (stage.where("vm"), stage.violations) == (["a"], [])


def test_a_stalled_source_does_not_begin_a_migration_that_the_dc_gave_up():
    stage = running_on("r1", fencing=False)
    daemon = stage.remotes["r1"].daemon
    daemon.stall()
    stage.clients.prefer("vm", "b")
    stage.run_until(lambda: any("vm_migrate_to_0" in each for each in stage.told("order")))
    stage.run(7000)
    stage.clients.prefer("vm", "r1")
    stage.run(1000)

    daemon.go_on()
    stage.run(30_000)

    assert "migrate_to r1" not in operations(stage)
    assert (stage.where("vm"), stage.violations) == (["r1"], [])


def test_a_dropped_request_is_planned_again_if_the_owner_is_still_connected():
    stage = running_on("r1")
    daemon = stage.remotes["r1"].daemon
    daemon.stall()
    stage.clients.prefer("vm", "b")
    stage.run(2200)

    daemon.go_on()

    assert_migrated_live(stage, "r1", "b")
    assert (len(stage.told("owner.delayed")), stage.told("remote.sought")) == (1, [])
