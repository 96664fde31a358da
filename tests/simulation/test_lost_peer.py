"""With fencing, the lone node of a pair acknowledges no configuration change until its peer is fenced or back."""

from dataclasses import replace

import pytest

from cib.configuration import LAST_NODE_ID
from cib.property_requests import set_property
from cib.replication.dry_run import try_writes
from cib.requests import Request, Write
from cib.schema import validate
from cib.status import set_transient_attribute
from crmd.messages import ApplyCib, CibApplied, ConfirmFenced
from ipc import exit_codes
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from tests.unit.crmd.stack import STACK, cib, everything_runs_once, running_cluster, two

pytestmark = pytest.mark.simulation

PAIR = ("n1", "n2")
STACKS = {
    "native": {},
    "arbiter": {"third_party": "arbiter"},
    "two_node": {"corosync": CorosyncConf((1, 2), two_node=True)},
    "quorum device": {"corosync": CorosyncConf((1, 2), device_votes=1)},
}


def start_pair(stack):
    scenario = Scenario(1, PAIR, fencing=True, faults=(), **STACKS[stack])
    if scenario.corosync is None:
        cluster = SimulatedCluster(World(1), scenario)
    else:
        cluster = CorosyncCluster(World(1), replace(scenario, deadtime_ms=scenario.corosync.timeouts.deadtime_ms))
    cluster.start()
    cluster.world.run(20_000)
    return cluster


def cut(cluster):
    cluster.network.cut("n1", "n2")
    cluster.network.cut("n2", "n1")


def submit(cluster, node, name):
    """Submit a change on a node. The result is a list that receives the reply and the number of fencings until then."""
    replies = []
    cluster.clients.ask(
        lambda number: ApplyCib(number, (set_property(name, "yes"),)),
        lambda reply: replies.append((reply, cluster.world.reached["fencings"])),
        cluster.machines[node],
    )
    return replies


@pytest.mark.parametrize("is_detected", [False, True])
@pytest.mark.parametrize("stack", STACKS)
def test_only_the_survivor_of_a_partition_acknowledges_its_change(stack, is_detected):
    cluster = start_pair(stack)
    world, machines = cluster.world, cluster.machines
    cut(cluster)
    while is_detected and not any(each.controller_state().members == (name,) for name, each in machines.items()):
        assert world.step(60_000)
    replies = {node: submit(cluster, node, f"note-{node}") for node in PAIR}
    world.run(world.now + 35_000)
    done = [(node, fencings) for node in PAIR for reply, fencings in replies[node] if isinstance(reply, CibApplied)]
    ((survivor, fencings),) = done
    assert fencings == 1
    cluster.network.heal()
    world.run(world.now + 30_000)
    assert all(each.disk.has_in_cib(f"cib-bootstrap-options-note-{survivor}") for each in machines.values())


def test_a_node_that_is_cut_off_before_it_has_the_newest_cib_does_not_replace_it():
    cluster = start_pair("native")
    world, (returning, staying) = cluster.world, cluster.machines.values()
    returning.power_off("power cut")
    replies = submit(cluster, "n2", "note")
    while not (
        returning.controller is not None
        and returning.controller_state()
        and returning.controller_state().members == PAIR
    ):
        assert world.step(90_000)
        if replies and not returning.powered:
            returning.power_on()
    assert isinstance(replies[0][0], CibApplied)
    cut(cluster)
    while staying.powered:  # Without a lease, the node with the lower name waits less.
        assert world.step(200_000)
    world.run(world.now + 10_000)
    outdated = submit(cluster, "n1", "other")
    world.run(world.now + 1000)
    assert outdated[0][0].rc == exit_codes.QUORUM
    cluster.network.heal()
    world.run(world.now + 30_000)
    assert all(each.disk.has_in_cib("cib-bootstrap-options-note") for each in (staying, returning))


def alone(*, large=False):
    """Return a pair in which n1 has lost n2 and cannot fence it."""
    stage = running_cluster(*PAIR, cib=cib(*STACK, stonith=True), large=large)
    stage.fence_ok = False
    stage.crash_and_view("n2")
    stage.run(2000)
    return stage


def change(stage, name="note", *, force=False):
    """Submit a change on n1, and return a function that returns its reply or None."""
    number = stage.now
    stage.ask("n1", ApplyCib(number, (set_property(name, "yes"),), force))
    stage.run(500)
    return lambda: next((reply for _, _, reply in stage.answers if reply.id == number), None)


def confirm(stage):
    stage.invariants.resources.down("n2")
    stage.ask("n1", ConfirmFenced(1, "n2"))
    stage.run(2000)


def has_note(stage):
    return b'name="note"' in stage.controller("n1").document.to_compact_bytes()


@pytest.mark.parametrize("large", [False, True])
def test_a_change_waits_unapplied_until_the_peer_is_confirmed_as_down(large):
    stage = alone(large=large)
    reply = change(stage)
    stage.run(10_000)
    assert (reply(), has_note(stage)) == (None, False)
    confirm(stage)
    assert isinstance(reply(), CibApplied)
    assert has_note(stage)


def test_a_change_waits_until_the_peer_is_back():
    stage = alone()
    reply = change(stage)
    stage.boot("n2")
    stage.run(20)
    stage.install(*PAIR)
    stage.run(2000)
    assert reply().kept_on == 2


def test_a_change_that_has_waited_too_long_is_rejected_and_never_applied():
    stage = alone()
    reply = change(stage)
    stage.run(30_000)
    assert reply().rc == exit_codes.QUORUM
    assert all(hint in reply().text for hint in ("crm -F", "cibadmin --force", "stonith_admin --confirm=n2"))
    confirm(stage)
    assert isinstance(change(stage, "later")(), CibApplied)
    assert not has_note(stage)


@pytest.mark.parametrize("n1_is_dc", [False, True])
def test_a_change_from_before_the_loss_is_detected_has_an_unknown_outcome(n1_is_dc):
    stage = running_cluster(*PAIR, cib=cib(*STACK, stonith=True))
    if (stage.acting_dc() == "n1") != n1_is_dc:
        stage.kill_controller(stage.acting_dc())
        stage.run(3000)
    assert (stage.acting_dc() == "n1") == n1_is_dc
    stage.fence_ok = False
    stage.crash_and_view("n2")
    reply = change(stage)
    stage.run(30_000)
    assert reply().rc == exit_codes.TIMEOUT
    assert "stonith_admin --confirm=n2" in reply().text


def test_a_forced_change_overtakes_a_waiting_one_and_its_unforced_repetition_waits():
    stage = alone()
    waiting = change(stage, "other")
    assert change(stage, force=True)().kept_on == 1
    repeated = change(stage)
    assert (waiting(), repeated()) == (None, None)
    stage.fence_ok = True
    stage.run(10_000)
    assert isinstance(waiting(), CibApplied)
    assert isinstance(repeated(), CibApplied)


def test_a_forced_change_from_before_the_loss_is_detected_does_not_wait():
    stage = two(stonith=True)
    stage.fence_ok = False
    stage.crash_and_view("n2")
    reply = change(stage, force=True)
    stage.run(1500)
    assert isinstance(reply(), CibApplied)


def test_disabling_fencing_by_force_releases_the_waiting_changes():
    stage = alone()
    waiting = change(stage)
    stage.invariants.resources.down("n2")
    disable = Request("modify", "crm_config", xml=b'<nvpair id="o1" value="false"/>')
    stage.ask("n1", ApplyCib(1, (disable,), force=True))
    stage.run(500)
    assert isinstance(waiting(), CibApplied)


def test_status_updates_and_dry_runs_do_not_wait():
    stage = alone()
    change(stage)
    stage.ask(
        "n1", ApplyCib(1, (set_transient_attribute(stage.controller("n1").document.root.get("dc-uuid"), "a", "1"),))
    )
    stage.run(10)
    assert isinstance(stage.answers[-1][2], CibApplied)
    write = Write((set_property("note", "yes"),))
    document, _ = try_writes(stage.controller("n1").write_conditions(), [write], "", validate)
    assert b'name="note"' in document.to_compact_bytes()


def test_the_controllers_own_changes_do_not_delay_the_fencing():
    stage = alone()
    stage.ask("n1", ApplyCib(1, (Request("delete", xpath=f"//nvpair[@name='{LAST_NODE_ID}']"),), force=True))
    stage.fence_ok = True
    stage.run(5000)
    everything_runs_once(stage)
    assert stage.told("cib.refused") == []


def test_a_waiting_change_does_not_delay_the_failover():
    def failover_ms(*, with_change):
        stage = two(stonith=True)
        stage.crash_and_view("n2")
        stage.run(1100)
        if with_change:
            stage.ask("n1", ApplyCib(1, (set_property("note", "yes"),)))
        return stage.run_until(lambda: all(stage.where(name) == ["n1"] for name in "abc"))

    assert failover_ms(with_change=True) <= failover_ms(with_change=False) + 50


def test_no_change_waits_after_a_clean_shutdown_or_without_fencing():
    stopped, unfenced = two(stonith=True), two()
    stopped.stop_node("n2")
    unfenced.crash_and_view("n2")
    for stage in (stopped, unfenced):
        stage.run(3000)
        assert isinstance(change(stage)(), CibApplied)
        assert stage.fence_log == []


def test_a_restarted_controller_knows_that_the_peer_was_fenced():
    stage = alone()
    confirm(stage)
    stage.kill_controller("n1")
    stage.run(3000)
    assert isinstance(change(stage)(), CibApplied)


@pytest.mark.parametrize("has_cib", [False, True])
def test_a_peer_that_is_lost_during_its_join_counts_as_down_unless_it_may_have_the_cib(has_cib):
    stage = alone()
    confirm(stage)
    stage.boot("n2")
    stage.run(20)
    stage.install(*PAIR)
    stage.run_until(
        lambda: (
            has_cib == (stage.controller("n2").document.version == stage.controller("n1").document.version)
            and stage.state("n1").members == PAIR
        )
    )
    stage.cut_messages = lambda _sender, _to: True
    stage.crash_and_view("n2")
    stage.run(3000)
    reply = change(stage)
    assert (reply() is None) == has_cib
    confirm(stage)
    assert isinstance(reply(), CibApplied)
