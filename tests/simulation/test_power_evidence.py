"""Whole clusters act on the power status: they bar wrong devices, and do not wait for a node that is down."""

import pytest

from crmd.events import FromHeartbeat
from crmd.messages import CheckFencing, Fence
from heartbeat.events import ControllerSaid
from heartbeat.messages import MemberDown, ViewInstalled
from tests.drivers.sweep.outage_case import OutageCase
from tests.drivers.sweep.outage_setups import OutageSetup

pytestmark = pytest.mark.simulation


class Case(OutageCase):
    """A cluster with the default timeouts, whose nodes stay off once they have lost power."""

    def __init__(self, layout):
        super().__init__(OutageSetup.parse(layout, "patient"))
        self.cluster.boot_later = lambda *_: None
        self.active = self.cluster.machines[self.setup.active]
        self.passive = self.cluster.machines[self.setup.passive]

    def after(self, duration_ms):
        """Run, and return the trace of that time."""
        self.trace.clear()
        self._run(duration_ms)
        return "\n".join(self.trace)

    def fence_test(self):
        self.cluster.clients.ask(lambda number: CheckFencing(number, self.passive.name), at=self.passive)
        return self.after(3000)


@pytest.mark.parametrize("layout", ["pair", "pair-dc", "three", "arbiter"])
def test_a_node_that_is_switched_off_fails_over_in_four_seconds(layout):
    case = Case(layout)
    case.active.power_off("by hand")
    trace = case.after(4000)
    assert "start of app" in trace, trace


def test_a_pair_keeps_its_quorum_while_it_asks_the_arbiter():
    case = Case("arbiter")
    case.cluster.network.slow(case.active.name, 400)
    case.passive.power_off("by hand")
    trace = case.after(6000)
    assert "was fenced" in trace, trace
    assert "stop of app" not in trace, trace
    assert "quorum.changed" not in trace, trace


def test_the_controller_learns_when_a_node_that_is_off_was_last_heard():
    case = Case("pair")
    dispatch, views, began = case.passive.controller.dispatch, [], case.cluster.world.now

    def record(event):
        if isinstance(event, FromHeartbeat) and isinstance(event.message, ViewInstalled):
            views.append(event.message)
        dispatch(event)

    case.passive.controller.dispatch = record
    case.active.power_off("by hand")
    case.after(4000)
    assert [0 <= began - view.heard_at <= 500 for view in views] == [True]


@pytest.mark.parametrize("layout", ["pair-dc", "three"])
def test_a_fenced_dc_is_replaced_at_once(layout):
    case = Case(layout)
    dc = case.active.controller_state().dc
    other = next(each for each in case.cluster.machines.values() if each.name != dc)
    case.cluster.clients.ask(lambda number: Fence(number, dc, "off"), at=other)
    trace = case.after(6000)
    assert other.controller_state().dc not in ("", dc), trace
    assert trace.count("fence.asked") <= 2, trace


def test_a_member_that_is_heard_again_is_not_dropped():
    case = Case("three")
    case.active.pause()
    case.after(3000)
    case.active.resume()
    case.after(100)
    case.passive.messaging.dispatch(ControllerSaid(MemberDown(case.active.messaging.core.me)))
    case.active.pause()
    case.after(3000)
    case.cluster.machines["n3"].power_off("by hand")
    assert "n2 is lost" not in case.after(4000)


@pytest.mark.parametrize("layout", ["pair", "three", "pair@corosync"])
def test_a_device_that_failed_its_test_confirms_no_fencing(layout):
    case = Case(layout)
    case.cluster.power.wrongly_off.add("n2")
    case.fence_test()
    notice = "The fence device bmc-n2 is not used to fence n2, because it reported n2 as off while n2 was running."
    assert any(each.startswith(notice) for each in case.passive.controller_state().advice)
    case.active.pause()
    trace = case.after(90_000)
    assert "could not be fenced: bmc-n2 is not used" in trace, trace
    assert case.failures == {}, trace


@pytest.mark.parametrize("layout", ["pair", "pair@corosync"])
def test_a_bar_outlasts_the_only_controller_that_knows_it(layout):
    case = Case(layout)
    case.cluster.power.wrongly_off.add("n2")
    assert "fence.barred" in case.after(63_000)
    case.active.pause()
    case.after(30_000)
    case.passive.controller.die("killed")
    trace = case.after(90_000)
    assert "could not be fenced: bmc-n2 is not used" in trace, trace
    assert case.failures == {}, trace


@pytest.mark.parametrize("layout", ["pair", "pair@corosync"])
def test_a_bar_outlasts_a_reboot(layout):
    case = Case(layout)
    case.cluster.power.wrongly_off.add("n2")
    assert "fence.barred" in case.after(63_000)
    case.active.pause()
    case.passive.power_off("by hand")
    case.passive.power_on()
    case.after(10_000)
    assert [bar[:2] for bar in case.passive.controller.core.keepalive().barred] == [("bmc-n2", "n2")]


@pytest.mark.parametrize("layout", ["pair", "three", "pair@corosync"])
def test_a_bmc_that_fails_just_before_a_partition_causes_no_double_start(layout):
    case = Case(layout)
    case.cluster.power.wrongly_off.add("n2")
    for name in set(case.setup.members) - {"n2"}:
        case.cluster.network.cut("n2", name)
        case.cluster.network.cut(name, "n2")
    trace = case.after(40_000)
    assert "reports it as off" in trace, trace
    assert "app" in case.passive.resources.active, trace
    assert case.failures == {}, trace


def test_a_stalled_ring_starts_the_queries():
    case = Case("pair@corosync")
    case.active.power_off("by hand")
    assert "fence.found_off" in case.after(9000)


def test_a_poll_does_not_delay_a_shutdown():
    case = Case("pair")
    case.cluster.power.status_ms = (15_000, 15_000)
    while not any(each.operation.action == "status" for each in case.passive.resources.executions.values()):
        case.after(500)
    case.passive.stop_messaging()
    assert "[n1/heartbeat] node.exit" in case.after(5000)
