"""A DC that cannot fetch the newest CIB must not confirm its own older one."""

import pytest

from lab.simulator.scenario import MARK
from tests.simulation.scripted_ring import ScriptedRing

pytestmark = pytest.mark.simulation


def fetching_from_n2():
    """Return a pair in which n1, the DC, has just asked for a change that n2 acknowledged alone."""
    ring = ScriptedRing(2, device_votes=1)
    first, second = ring.machines.values()
    first.power_off("power cut")
    ring.run(15_000)
    ring.clients.write_mark(1)
    ring.until(lambda: ring.world.reached["acknowledged changes"] == 1)
    second.power_off("power cut")
    first.power_on()
    ring.run(15_000)
    second.power_on()
    ring.world.reached.clear()
    ring.until(lambda: ring.world.reached["CIBs taken from another node"])
    return ring


@pytest.mark.parametrize("fault", ["power cut", "stall", "crash"])
def test_an_acknowledged_change_survives_a_failed_fetch(fault):
    ring = fetching_from_n2()
    holder = ring.machines["n2"]
    if fault == "power cut":
        holder.power_off(fault)
        ring.world.after(12_000, holder.power_on)
    elif fault == "stall":
        holder.controller.stall()
        ring.world.after(7_000, holder.controller.go_on)
    else:
        holder.controller.die("SIGKILL")
    ring.run(40_000)
    assert all(machine.disk.has_in_cib(f"{MARK}1") for machine in ring.machines.values())
    assert all(machine.controller.core.cluster_state().config_writes for machine in ring.machines.values())


def test_a_dc_that_gives_up_on_the_newest_cib_does_not_confirm_its_own():
    ring = fetching_from_n2()
    dc = ring.machines["n1"]
    stamp = dc.disk.cib[1].stamp
    dc.controller.core._dc.coordinator.fetch_failed("it cannot be read")  # noqa: SLF001
    ring.machines["n2"].power_off("power cut")
    ring.run(30_000)
    assert dc.disk.cib[1].stamp == stamp
