"""Without a fence device, an isolated node is reset by its watchdog before its resources fail over."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read
from tests.lab.conftest import KEYS, RESOURCES, ClusterMaker, TestCluster, cib, ha_cf

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(not Path("/dev/fuse").exists(), reason="no FUSE on this machine"),
]
DEVICE = Path(__file__).parent.with_name("watchdog_device.py")
WATCHDOG_S = 4
"""Its time is deadtime."""


@contextmanager
def three_nodes(make_cluster: ClusterMaker) -> Iterator[TestCluster]:
    cluster = make_cluster(3, start=False)
    lab = cluster.lab
    files = ha_cf(cluster.names, extra="watchdog /run/watchdog\n").replace("deadtime 1\n", f"deadtime {WATCHDOG_S}\n")
    lab.write_cluster_files(files, KEYS)
    document = cib(lab, fencing=True, first="node1")
    begin, end = document.index('<primitive id="power"'), document.index('<group id="service"')
    option = '<nvpair id="opt-watchdog" name="stonith-watchdog-timeout" value="-1"/></cluster_property_set>'
    lab.write_cib((document[:begin] + document[end:]).replace("</cluster_property_set>", option))
    with ExitStack() as stack:
        for node in lab.nodes.values():
            node.run(["touch", "/run/watchdog"])
            device = stack.enter_context(node.spawn([sys.executable, str(DEVICE), "/run/watchdog", str(lab.journal)]))
            stack.callback(device.kill)
            assert device.stdout is not None
            _ready(device)
        lab.start()
        cluster.wait_running(on="node1")
        yield cluster


def _ready(device: subprocess.Popen[str]) -> None:
    """The node's programs find it when it is mounted, which its first answer follows."""
    assert device.stdout is not None
    assert device.stdout.readline() == "ready\n", device.stderr and device.stderr.read()


def power_off(cluster: TestCluster, node: str) -> float:
    """When the node was reset, in seconds since the boot of the machine."""
    (entry,) = [entry for entry in read(cluster.lab.journal) if entry.what == "power-off" and entry.node == node]
    return entry.at


@pytest.mark.both_engines(seconds=35)
def test_isolated_node_is_reset_before_its_resources_fail_over(make_cluster: ClusterMaker) -> None:
    with three_nodes(make_cluster) as cluster:
        lab = cluster.lab
        status = lab["node1"].run(["heartbeat", "status"]).stdout
        assert "watchdog: /run/watchdog is armed, and resets this node when the node is cut off" in status
        since = boottime_ms()
        for other in ("node2", "node3"):
            lab.cut("node1", other)
        cluster.wait(
            "the others run everything",
            lambda seen: all(seen.placements.get(name) in ("node2", "node3") for name in RESOURCES) and seen.idle,
            on="node2",
            since=since,
        )
        off = power_off(cluster, "node1")
        started = [entry.at for entry in read(lab.journal) if entry.what == "start-begin" and entry.node != "node1"]
        assert min(at for at in started if at > since / 1000) > off
        history = lab["node2"].run(["stonith_admin", "-H", "node1"]).stdout
        assert "watchdog" in history, history
        assert not lab["node1"].is_on
