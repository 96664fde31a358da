"""Test everyday administration: stopping and starting nodes, rotating logs and moving resources."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lab.namespaces.node import Node
from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import RESOURCES, ClusterMaker

pytestmark = pytest.mark.lab

LOG = "/var/log/ha-log"


def test_all_nodes_can_be_stopped_at_the_same_moment_and_started_again(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    nodes = list(cluster.lab.nodes.values())
    with ThreadPoolExecutor(len(nodes)) as pool:
        for stopped in [pool.submit(node.stop, 45.0) for node in nodes]:
            stopped.result()
    for node in nodes:
        cluster.lab.wait_for("what has ended is gone", lambda node=node: not list(node.processes()))
        assert node.run(["find", "/run", "-name", "Logged-*"]).stdout == ""
    assert cluster.lab.fencings == []
    cause = boottime_ms()
    cluster.lab.start()
    cluster.wait_running(on="node1", since=cause)
    assert all(len(starts(read(cluster.lab.journal), name)) >= 2 for name in RESOURCES)
    assert cluster.lab.fencings == []


@pytest.mark.long(seconds=17, watches=("crmd/status_warnings.py",))
def test_lone_node_reports_its_stack_and_dc(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    node = cluster.lab["node1"]
    node.start()
    cluster.wait("node1 has a DC", lambda seen: seen.members == ("node1",), on="node1")
    shown = ""

    def has_dc() -> bool:
        nonlocal shown
        shown = node.run(["crm_mon", "-1"], check=False).stdout
        return "Current DC: node1" in shown

    cluster.lab.wait_for("crm_mon shows the DC", has_dc)
    assert "Stack: pacekeeper" in shown
    assert "unknown" not in shown


def test_no_daemon_keeps_a_rotated_log_open(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node = cluster.lab["node1"]
    log = node.file(LOG)
    node.run(["mv", LOG, f"{LOG}.1"])
    assert holders(node, ".1")
    os.kill(node.daemon_pids("heartbeat")[0], signal.SIGHUP)
    cluster.lab.wait_for("all write to the new file", lambda: not holders(node, ".1"))
    assert {daemon for daemon in ("heartbeat", "crmd", "lrmd", "pengine") if node.daemon_pids(daemon)} == set(
        holders(node, "ha-log")
    ) & {"heartbeat", "crmd", "lrmd", "pengine"}
    node.run(["crm", "configure", "property", "batch-limit=9"])
    killed = node.kill_daemon("lrmd")
    cluster.lab.wait_for("another lrmd runs", lambda: node.daemon_pids("lrmd") not in ([], [killed]))
    cluster.lab.wait_for("both processes wrote", lambda: {"lrmd ended", "the local executor died"} <= told(log))
    cluster.wait_running(on="node2", since=boottime_ms())


FAILCOUNT = ["crm", "resource", "failcount", "picky"]


def told(log: Path) -> set[str]:
    """Which of the sentences of interest are in the log."""
    text = log.read_text(errors="replace") if log.exists() else ""
    return {words for words in ("lrmd ended", "the local executor died") if words in text}


def holders(node: Node, suffix: str) -> list[str]:
    """The node's processes that have the log of this name open, by their module or command."""
    found = []
    for pid, command in node.processes():
        try:
            opened = [os.readlink(entry) for entry in Path(f"/proc/{pid}/fd").iterdir()]
        except OSError:
            continue
        if any("ha-log" in path and path.endswith(suffix) for path in opened):
            found.append(command[command.index("-m") + 1] if "-m" in command else command[0])
    return found


def test_failed_move_and_fail_count_reset_are_reported_correctly(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node = cluster.lab["node1"]
    agent = cluster.lab["node2"].file("/usr/lib/ocf/resource.d/lab/Logged")
    agent.write_text(agent.read_text().replace("\n", '\n[ "$OCF_RESOURCE_INSTANCE-$1" = picky-start ] && exit 1\n', 1))
    both = "Online: [ node1 node2 ]"
    cluster.lab.wait_for("both are there", lambda: both in node.run(["crm_mon", "-1"]).stdout)
    picky = f"primitive picky ocf:lab:Logged params lab={cluster.lab.directory} op monitor interval=1s"
    node.run(["crm", "-w", "configure"], stdin=f"{picky}\nlocation here picky 50: node1\ncommit\n")
    failed = node.run(["crm", "resource", "move", "picky", "node2"], check=False)
    assert failed.returncode == 1
    assert "'picky' was not moved to node2: 'picky' runs on node1; the constraint was removed" in failed.stderr
    node.run(["rm", "/run/Logged-picky"])
    cluster.lab.wait_for("the failure counts", lambda: "monitor_1000" in node.run([*FAILCOUNT, "show"]).stdout)
    node.run([*FAILCOUNT, "set", "node1", "0"])
    assert node.run([*FAILCOUNT, "show", "node1"]).stdout.endswith("fail-count-picky value=0\n")


def test_move_keeps_its_constraint_only_if_needed_and_hb_commands_move_resources(
    make_cluster: ClusterMaker,
) -> None:
    cluster = make_cluster(2)
    node = cluster.lab["node1"]
    here = node.run(["crm", "resource", "locate", "three"]).stdout.split()[-1]
    there = "node2" if here == "node1" else "node1"
    said = node.run(["crm", "resource", "move", "three", there]).stderr
    assert f"'three' runs on {there} and stays there: the constraint was removed" in said
    assert "cli-prefer" not in node.run(["crm", "configure", "show"]).stdout
    assert there in node.run(["crm", "resource", "locate", "three"]).stdout
    said = node.run(["crm", "resource", "move", "service", "node2"]).stderr
    assert "the constraint was kept, because the resource would move again without it" in said
    assert "cli-prefer-service" in node.run(["crm", "configure", "show"]).stdout
    node.run(["crm", "-w", "resource", "clear", "service"])
    assert "node1" in node.run(["crm", "resource", "locate", "one"]).stdout
    assert node.run(["cl_status", "rscstatus"]).stdout in ("local\n", "all\n")
    for command, share, place in (("hb_standby", "local", "node2"), ("hb_takeover", "failback", "node1")):
        node.run([command, share])
        node.run(["crm", "-w", "cluster", "wait_for_startup"])
        assert place in node.run(["crm", "resource", "locate", "one"]).stdout
