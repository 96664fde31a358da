"""Watchdog fencing and configuration changes in partitions that votequorum makes quorate."""

import pytest

from heartbeat.config.corosync_conf import parse
from heartbeat.corosync.events import GroupDelivered, RingChanged
from heartbeat.corosync.messages import Process, RingId, Silent
from lab.simulator.checks.invariant import InvariantBroken
from lab.simulator.scenario import MARK
from lab.simulator.tiebreakers import ARBITER
from manage.drill.failover_forecast import Forecaster
from manage.drill.forecast_inputs import Evidence
from manage.drill.quorum import corosync_votes
from tests.simulation.scripted_ring import ScriptedRing
from tests.unit.heartbeat.corosync.test_quorum_settings import DEVICE, conf

pytestmark = pytest.mark.simulation


def test_the_survivors_outlast_the_wait_for_the_device():
    ring = ScriptedRing(3, watchdogs=True, device_votes=2)
    ring.machines["n3"].power_off("power cut")
    ring.isolate(["n1", "n2"], [ARBITER])
    ring.run(30_000)
    assert ring.world.reached["rings that waited for the device"]
    assert ring.powered == ["n1", "n2"]
    ring.network.heal()
    ring.until(lambda: ring.serving)


def test_the_last_node_keeps_its_service_while_the_device_votes_for_it():
    ring = ScriptedRing(3, watchdogs=True, device_votes=2)
    for name in ("n1", "n2"):
        ring.machines[name].power_off("power cut")
    ring.run(40_000)
    assert ring.serving == ["n3"]
    ring.isolate(["n3"], [ARBITER])
    ring.until(lambda: not ring.powered)


def test_the_half_that_the_device_chooses_takes_over():
    ring = ScriptedRing(4, watchdogs=True, device_votes=1)
    ring.isolate(["n3", "n4"], ["n1", "n2", ARBITER])
    ring.until(lambda: ring.serving in (["n1"], ["n2"]))
    assert ring.powered == ["n1", "n2"]


def test_a_minority_does_not_assume_that_the_majority_was_reset():
    ring = ScriptedRing(3, watchdogs=True, device_votes=2)
    ring.isolate(["n2", "n3"], ["n1", ARBITER])
    ring.run(50_000)
    assert ring.layer("n1").quorum.by_device
    assert (ring.powered, ring.serving) == (["n1", "n2", "n3"], [])


@pytest.mark.parametrize(("rule", "winners"), [("lowest", ["n1", "n2"]), ("highest", ["n3", "n4"])])
def test_the_half_that_wins_the_tie_stays_on(rule, winners):
    ring = ScriptedRing(4, watchdogs=True, auto_tie_breaker=True, tie_breaker=rule)
    ring.isolate(["n1", "n2"], ["n3", "n4"])
    ring.run(20_000)
    assert ring.powered == winners


def test_the_drill_predicts_which_half_takes_over():
    ring = ScriptedRing(4, watchdogs=True)
    for options, down in (("auto_tie_breaker=1", ["web"]), (f"{DEVICE} device.votes=1", [])):
        votes = corosync_votes(parse(conf(4, options)), list(ring.totem.ids.items()))
        drill = Forecaster(ring.dc().controller.core.document, Evidence(votes=votes), 0)
        assert (drill.predict_node_loss("n3", "n4").down, drill.predict_node_loss("n4").down) == (down, [])


def reunited_after_a_change_on_n1():
    """Return a pair at the moment when both nodes have installed their common view."""
    ring = ScriptedRing(2, device_votes=1)
    ring.machines["n2"].power_off("power cut")
    ring.until(lambda: ring.serving == ["n1"])
    ring.clients.write_mark(1)
    ring.until(lambda: ring.world.reached["acknowledged changes"] == 1)
    ring.machines["n2"].power_on()
    ring.until(lambda: ring.machines["n2"].messaging and ring.layer("n2").quorum.basis == "majority")
    return ring


@pytest.mark.parametrize(
    ("together_ms", "survivor", "lost", "writes"),
    [(0, "n2", "n1", False), (0, "n1", "n2", True), (5000, "n2", "n1", True)],
)
def test_a_half_writes_only_if_it_has_the_changes_of_the_other_half(together_ms, survivor, lost, writes):
    ring = reunited_after_a_change_on_n1()
    ring.run(together_ms)
    ring.machines[lost].power_off("power cut")
    ring.run(30_000)
    assert ring.serving == [survivor]
    assert ring.machines[survivor].controller.core.cluster_state().config_writes == writes
    ring.clients.write_mark(2)
    ring.run(3000)
    assert ring.world.reached["acknowledged changes"] == 1 + writes
    ring.machines[lost].power_on()
    ring.run(15_000)
    assert all(machine.disk.has_in_cib(f"{MARK}1") for machine in ring.machines.values())


def test_only_rings_that_deliver_extend_the_time_in_which_a_dropped_node_must_leave_its_view():
    ring = ScriptedRing(2, two_node=True)
    watch, bound_ms = ring.group_watch.nodes["n1"], ring.group_watch.dropped_ms
    given = watch.record_event
    watch.record_event = lambda event: isinstance(event, GroupDelivered) or given(event)
    watch.is_dropped(watch.view.number, "n2", ring.world.now)

    def form_rings(*delivered):
        for _ in range(4):
            for event in (RingChanged(RingId(99, 1), (1,)), *delivered):
                given(event)
            ring.run(bound_ms // 2)

    form_rings(GroupDelivered(Process(1, 1), Silent(())))
    with pytest.raises(InvariantBroken, match="bounded-exclusion"):
        form_rings()
