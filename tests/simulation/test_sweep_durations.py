"""The sweep of fault durations detects each kind of harm, and covers what its documentation states."""

import pytest

from lab.simulator.nodes.agents import AgentFault
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.outage_case import OutageCase
from tests.drivers.sweep.outage_faults import OUTAGES
from tests.drivers.sweep.outage_setups import LAYOUTS, OutageSetup
from tests.drivers.sweep.plans import Sequence, durations

pytestmark = pytest.mark.simulation


def pair(timeouts="fast"):
    return OutageCase(OutageSetup.parse("pair", timeouts))


def harms(case, fault, seconds):
    case.begin(fault)
    case.run_to(1000 * seconds)
    case.finish()
    return set(case.failures)


def test_devices_that_are_slower_than_power_timeout_leave_no_survivor():
    case = pair()
    case.cluster.power.latency_ms = (50_000, 50_000)
    assert harms(case, "split", 100) == {Harm.NO_SURVIVOR, Harm.REPEATED_RESET, Harm.STUCK}


def test_a_device_that_falsely_reports_off_causes_a_double_start():
    case = pair()
    case.cluster.power.wrongly_off.update(case.cluster.machines)
    assert Harm.DOUBLE_START in harms(case, "split", 20)


def test_a_stop_and_a_reset_during_a_brief_fault_are_needless():
    case = pair("patient")
    resources = case.cluster.machines["n2"].resources
    resources.faults |= {("app", action): AgentFault("fail", 1) for action in ("monitor", "stop")}
    assert harms(case, "split", 8) == {Harm.NEEDLESS_STOP, Harm.NEEDLESS_FENCING}


def test_every_fault_and_every_layout_gets_each_quarter_second():
    plan = set(map(str, durations()))
    lines = [f"pair fast {fault}" for fault in OUTAGES] + [f"{layout}@corosync patient switch" for layout in LAYOUTS]
    assert {f"{line} {quarters / 4:g}" for line in lines for quarters in range(1, 161)} <= plan


@pytest.mark.parametrize("text", ["pair fast switch", "pair fast switch -1", "pair fast fire 1", "four fast link 1"])
def test_an_invalid_sequence_is_rejected(text):
    with pytest.raises(ValueError, match="use one of"):
        Sequence.parse(text)
