"""If the heartbeat daemon dies and fencing is disabled, resources fail over only after the node has stopped them."""

import os
import signal

import pytest

from tests.lab.conftest import KEYS, RESOURCES, ClusterMaker, ha_cf

pytestmark = pytest.mark.lab

STOP_S = 2.5
"""Longer than deadtime."""


@pytest.mark.both_engines(seconds=15)
def test_failover_waits_for_stops_that_take_longer_than_deadtime(make_cluster: ClusterMaker) -> None:
    """That nothing was active twice is what the cluster's maker checks at the end."""
    cluster = make_cluster(2, fencing=False, start=False)
    for node in cluster.lab.nodes.values():
        agent = node.file("/usr/lib/ocf/resource.d/lab/Logged")
        slow = agent.read_text().replace("    journal stop-begin\n", f"    journal stop-begin\n    sleep {STOP_S}\n")
        assert "sleep 2.5" in slow
        agent.write_text(slow)
    cluster.lab.write_cluster_files(ha_cf(cluster.names, extra="debug 1\n"), KEYS)
    cluster.lab.start()
    cluster.wait_running(on="node2")
    log = cluster.lab["node1"].file("/var/log/ha-log")
    cluster.lab.wait_for("last words are ready", lambda: "last_will.ready" in log.read_text(errors="replace"))
    cluster.lab["node1"].kill_daemon("heartbeat")
    cluster.wait(
        "everything runs on node2",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
    )
    peer_log = cluster.lab["node2"].file("/var/log/ha-log").read_text(errors="replace")
    assert "All resources on node1 have stopped" in peer_log


@pytest.mark.long(seconds=40, watches=("heartbeat/last_words.py", "heartbeat/daemon/crash_cleanup.py"))
@pytest.mark.both_engines(seconds=45)
def test_after_exit_stops_the_services_and_informs_the_peer(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, fencing=False, start=False)
    cluster.lab.write_cluster_files(ha_cf(cluster.names, extra="stop-grace 20\n"), KEYS)
    cluster.lab.start()
    cluster.wait_running(on="node2")
    node = cluster.lab["node1"]
    speakers = [pid for pid, command in node.processes() if any(word.endswith("last_words.py") for word in command)]
    daemons = [*speakers, *(node.daemon_pids(name)[0] for name in ("heartbeat", "lrmd", "crmd"))]
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for pid in daemons:
            os.kill(pid, number)
    cluster.lab.wait_for("heartbeat has ended", lambda: not node.daemon_pids("heartbeat"))

    node.run(["heartbeat", "after-exit"])

    cluster.wait(
        "everything runs on node2",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
    )
    peer_log = cluster.lab["node2"].file("/var/log/ha-log").read_text(errors="replace")
    assert "All resources on node1 have stopped" in peer_log
