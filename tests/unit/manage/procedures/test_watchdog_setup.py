"""`crm cluster init sbd -S` restarts one node at a time, and relies only on armed watchdogs."""

import pytest

from cib.configuration import cluster_options
from heartbeat.file_changes import NodeSnapshot, ReloadResult, WatchdogNow
from tests.unit.manage.procedures.fake_sbd import FakeSbd


@pytest.mark.parametrize("broken", ["", "n3"])
def test_watchdog_fencing_needs_every_watchdog(make_nodes, broken):
    def snapshot(node, request):
        is_armed = node != broken and node in nodes.ran("restart heartbeat")
        watchdog = WatchdogNow(4000 * is_armed, 4000, 0, is_wanted=False, is_promised=False)
        return ReloadResult(request.number, ok=True, now=NodeSnapshot("1", 0, (), (), watchdog=watchdog))

    nodes = FakeSbd(make_nodes(names=("n1", "n2", "n3"))).nodes
    nodes.cluster.take_files = snapshot
    nodes.on("restart heartbeat", lambda call: nodes.stop(call.node) or nodes.start(call.node))
    ran = nodes.crm("cluster init sbd -F -S")
    assert nodes.ran("restart heartbeat") == ["n2", "n3", "n1"], ran.err
    assert ran.failed == bool(broken), ran.err
    assert bool(cluster_options(nodes.context().backend.parsed()).watchdog_timeout_ms) != ran.failed
