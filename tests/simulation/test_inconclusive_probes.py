"""Inconclusive probes at the end of maintenance, for every kind of resource and node."""

import pytest

from lrmd.messages import OcfExit
from tests.drivers.sweep.agents import Agents
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.epilogue import finish
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.setups import IDLE, KINDS, Setup
from tests.drivers.sweep.steps import perform

pytestmark = pytest.mark.long(seconds=1, watches=("crmd/dc/probe_retries.py",))


@pytest.fixture
def broken(monkeypatch):
    """The nodes on which all agents fail. The oracle is not informed, so it permits no stop and no fencing."""
    nodes = set()
    run = Agents._perform  # noqa: SLF001

    def run_or_fail(agents, operation, fault):
        is_broken = agents._node in nodes and operation.resource and operation.agent.standard == "ocf"  # noqa: SLF001
        return OcfExit.GENERIC if is_broken else run(agents, operation, fault)

    monkeypatch.setattr(Agents, "_perform", run_or_fail)
    return nodes


def in_maintenance(kind):
    case = Case(Setup.parse(kind, IDLE))
    assert perform(case, "maint")
    return case


def resume(case, duration_ms):
    assert case.admin.crm("configure property maintenance-mode=false")
    case.site.run(duration_ms)
    assert any("repeating the probe" in line for line in case.site.trace)


def assert_unharmed(case):
    case.site.run(40_000)
    assert b"doubtful" not in case.site.console().core.document.to_bytes()
    finish(case, expects_recovery=True)
    assert not case.oracle.failures, "\n".join(case.site.trace)


@pytest.mark.parametrize("kind", [*KINDS, "group@two", "group@corosync"])
@pytest.mark.parametrize("is_everywhere", [False, True])
def test_a_brief_fault_stops_nothing(broken, kind, is_everywhere):
    case = in_maintenance(kind)
    broken.update(case.site.machines if is_everywhere else [case.host])
    resume(case, 12_000)
    broken.clear()
    assert_unharmed(case)


@pytest.mark.parametrize("kind", KINDS)
def test_a_lasting_fault_on_a_standby_node_stops_nothing(broken, kind):
    case = Case(Setup.parse(kind, IDLE))
    case.oracle.allow_evacuation(case.spare)
    assert case.admin.crm(f"node standby {case.spare}")
    case.site.settle()
    assert perform(case, "maint")
    broken.add(case.spare)
    resume(case, 90_000)
    broken.clear()
    assert_unharmed(case)


@pytest.mark.parametrize("kind", ["primitive", "remote", "guest"])
@pytest.mark.parametrize("duration_ms", [12_000, 60_000])
def test_a_service_that_was_moved_by_hand_does_not_start_twice(broken, kind, duration_ms):
    case = in_maintenance(kind)
    case.instance_on(case.host).node = case.spare
    broken.add(case.spare)
    resume(case, duration_ms)
    broken.clear()
    case.site.run(40_000)
    assert Harm.DOUBLE_START not in case.oracle.failures
    assert len(case.site.services.of("A")) == 1
