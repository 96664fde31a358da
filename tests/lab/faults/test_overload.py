"""Nodes with a tenth of a core slow down, but keep their DC and finish their work."""

import time
from contextlib import ExitStack

import pytest

from bench import many
from bench.pacekeeper_cluster import LOG, Ours
from lab.namespaces.lab import Lab
from tests.drivers.testbed.cpu_limit import cpu_hierarchy, cpu_limit
from tests.lab.conftest import KEYS

pytestmark = [pytest.mark.lab, pytest.mark.skipif(cpu_hierarchy() is None, reason="no cgroup can limit CPU time")]


@pytest.mark.long(seconds=160, watches=("crmd/member/election.py", "crmd/daemon/event_loop.py"))
def test_slow_nodes_start_a_thousand_resources_in_one_term():
    with Lab.create(["node1", "node2"]) as lab, ExitStack() as limits:
        cluster = Ours(lab)
        links = "".join(f"ucast eth0 {node.address}\n" for node in lab.nodes.values())
        lab.write_cluster_files(f"logfile {LOG}\nkeepalive 200ms\ndeadtime 3\nnode node1 node2\n{links}", KEYS)
        many.start_empty(cluster)

        def disturbances():
            logs = "".join(node.file(LOG).read_text() for node in lab.nodes.values())
            return [
                logs.count(f"[{event}") for event in ("dc.elected", "view.installed", "process.died", "action.lost")
            ]

        before = disturbances()
        dc = lab[cluster.coordinator("node1")]
        dc.pause("crmd")
        time.sleep(5)  # one stall beyond deadtime, however fast this machine is
        dc.resume("crmd")
        for node in lab.nodes.values():
            limits.enter_context(cpu_limit(node, 0.1))
        many.start_time_ms(cluster, 1000)
        assert disturbances() == before
