"""A cluster with the timeouts of `crm cluster init` tolerates brief faults and a node that boots late."""

import time

import pytest

from heartbeat.config.initial_timeouts import TOLERATED_FAULT_MS
from lab.namespaces.lab import Lab, available
from tests.drivers.testbed.journal import read
from tests.lab.plain_site import PlainSite, join_line

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(available()), reason="needs root and namespaces")]
FAULT_S = TOLERATED_FAULT_MS / 1000
AFTERMATH_S = 20
"""Longer than either stack takes to declare a node lost."""


@pytest.mark.long(seconds=235, watches=("heartbeat/config/initial_timeouts.py",))
@pytest.mark.both_engines(seconds=255)
def test_brief_faults_and_a_late_node_cause_no_fencing() -> None:
    with Lab.create(["n1", "n2", "n3"]) as lab:
        site = PlainSite(lab)
        lab.boot()
        assert "--fast-failover" in site.transcript(
            f"crm cluster init -y --engine {lab.engine}; crm cluster add --withdraw"
        )
        for name in site.names[1:]:
            site.do(f"{join_line(site.do('crm cluster add'))} -y", name)
        site.wait_online()
        site.add_power_switch()
        site.do(f"crm -F -w configure primitive db ocf:lab:Logged lab={lab.directory}")
        before = read(lab.journal)

        lab["n1"].pause()
        time.sleep(FAULT_S)
        lab["n1"].resume()
        time.sleep(AFTERMATH_S)
        for _ in range(3):
            with lab.switch_outage(hides_fence_devices=False):
                time.sleep(FAULT_S)
            time.sleep(3)
        time.sleep(AFTERMATH_S)
        assert read(lab.journal) == before

        for name in site.names:
            lab.power_cut(name)
        lab.boot()
        lab.start(["n1", "n2"])
        time.sleep(120)
        assert "waiting for n3 to start" in site.ask("crm status")
        lab.start(["n3"])
        site.wait_online()
        assert not lab.fencings
