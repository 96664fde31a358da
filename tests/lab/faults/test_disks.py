"""Test nodes whose disk is full, is read-only or holds an outdated CIB."""

import pytest

from lab.namespaces.node import Node
from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import RESOURCES, ClusterMaker, TestCluster, cib

pytestmark = pytest.mark.lab

STATE = "/var/lib/pacekeeper"


def show(node: Node) -> str:
    return node.run(["crm", "configure", "show"]).stdout


def on_a_small_disk(cluster: TestCluster, node: Node) -> None:
    """Its state directory is a file system of its own, with its first configuration on it."""
    node.run(["mount", "-t", "tmpfs", "-o", "size=2m,mode=750", "small", STATE])
    node.run(["mkdir", f"{STATE}/cib"])
    node.run(["tee", f"{STATE}/cib/cib.xml"], stdin=cib(cluster.lab, fencing=True, first="node1"))


def fill(node: Node, directory: str) -> None:
    """Not a byte is left."""
    node.run(["sh", "-c", f"cat /dev/zero >{directory}/filler"], check=False)
    node.run(["sh", "-c", f"n=0; while n=$((n+1)); [ $n -lt 600 ] && echo x >{directory}/filler.$n; do :; done"])
    probe = node.run(["sh", "-c", f"for n in 1 2 3; do echo x >{directory}/probe.$n; done"], check=False)
    assert probe.stderr.count("I/O error") == 3


def test_full_disk_rejects_changes_until_space_is_freed_and_stops_no_resource(
    make_cluster: ClusterMaker,
) -> None:
    cluster = make_cluster(2, start=False)
    node, other = cluster.lab["node1"], cluster.lab["node2"]
    on_a_small_disk(cluster, node)
    cluster.lab.start()
    cluster.wait_running(on="node1")
    fill(node, STATE)
    said: list[str] = []

    def is_refused() -> bool:
        """The first change is kept: there is room for it in the journal."""
        change = ["crm", "configure", "node", "node1", "attributes", f"note={len(said)}"]
        done = other.run(change, check=False)
        said.append(done.stderr + done.stdout)
        return done.returncode == 1

    cluster.lab.wait_for("a change is refused", is_refused)
    told = said[-1]
    assert "was applied but is not on enough disks, so a crash may lose it" in told
    assert "2 of the nodes node1, node2 must store the change" in told
    assert "these cannot: node1 (No space left on device)" in told
    node.run(["sh", "-c", f"rm {STATE}/filler* {STATE}/probe*"])
    change = ["crm", "configure", "property", "batch-limit=8"]
    cluster.lab.wait_for("changes are taken", lambda: other.run(change, check=False).returncode == 0)
    assert "batch-limit=8" in show(node)
    assert cluster.lab.fencings == []
    assert {name: len(starts(read(cluster.lab.journal), name)) for name in RESOURCES} == dict.fromkeys(RESOURCES, 1)


def test_read_only_filesystem_rejects_changes_until_it_is_writable(
    make_cluster: ClusterMaker,
) -> None:
    cluster = make_cluster(2, start=False)
    node, other = cluster.lab["node1"], cluster.lab["node2"]
    on_a_small_disk(cluster, node)
    cluster.lab.start()
    cluster.wait_running(on="node1")
    node.run(["mount", "-o", "remount,ro", STATE])
    refused = other.run(["crm", "configure", "property", "batch-limit=7"], check=False)
    assert refused.returncode == 1
    assert "these cannot: node1 (Read-only file system)" in refused.stderr + refused.stdout
    again = node.run(["crm", "configure", "property", "batch-limit=9"], check=False)
    assert "the configuration was not changed" in again.stderr + again.stdout
    node.run(["mount", "-o", "remount,rw", STATE])
    change = ["crm", "configure", "property", "batch-limit=8"]
    cluster.lab.wait_for("changes are taken", lambda: other.run(change, check=False).returncode == 0)
    written = ["grep", "-c", 'name="batch-limit" value="8"', f"{STATE}/cib/cib.xml"]
    cluster.lab.wait_for("it is on the disk", lambda: node.run(written, check=False).returncode == 0)
    assert cluster.lab.fencings == []
    assert {name: len(starts(read(cluster.lab.journal), name)) for name in RESOURCES} == dict.fromkeys(RESOURCES, 1)


def test_resources_fail_over_to_a_node_with_a_full_disk(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    node = cluster.lab["node1"]
    on_a_small_disk(cluster, node)
    cluster.lab.start()
    cluster.wait_running(on="node1")
    fill(node, STATE)
    cause = boottime_ms()
    cluster.lab.power_cut("node2")
    cluster.wait(
        "node1 runs everything",
        lambda seen: seen.idle and all(seen.placements.get(name) == "node1" for name in RESOURCES),
        on="node1",
        since=cause,
    )


def test_full_log_disk_does_not_affect_the_cluster(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    node = cluster.lab["node1"]
    node.run(["mount", "-t", "tmpfs", "-o", "size=64k", "small", "/var/log"])
    cluster.lab.start()
    cluster.wait_running(on="node1")
    fill(node, "/var/log")
    before = {daemon: node.daemon_pids(daemon) for daemon in ("heartbeat", "crmd", "lrmd")}
    for mode in ("on", "off"):
        cause = boottime_ms()
        node.run(["crm_attribute", "-N", "node1", "-n", "standby", "-v", mode])
        home = "node2" if mode == "on" else "node1"
        cluster.wait(
            f"the group is on {home}",
            lambda seen, home=home: seen.idle and seen.placements.get("two") == home,  # type: ignore[misc]
            on="node2",
            since=cause,
        )
    assert {daemon: node.daemon_pids(daemon) for daemon in before} == before
    node.run(["sh", "-c", "rm /var/log/filler* /var/log/probe*"])
    cluster.lab.power_cut("node2")
    log = ["grep", "-c", "node2 was fenced", "/var/log/ha-log"]
    cluster.lab.wait_for("the log goes on", lambda: node.run(log, check=False).stdout.strip() not in ("", "0"))


@pytest.mark.long(seconds=26, watches=("crmd/dc/newest_cib_selection.py",))
def test_newer_cib_wins_even_if_the_outdated_node_starts_first(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cluster.lab["node1"].stop()
    cluster.lab["node2"].run(["crm", "configure", "property", "batch-limit=7"])
    cluster.lab.power_cut("node2")
    cluster.lab["node2"].boot()
    cause = boottime_ms()
    cluster.lab["node1"].start()
    cluster.wait("node1 is alone", lambda seen: seen.members == ("node1",), on="node1", since=cause)
    refused = cluster.lab["node1"].run(["crm", "configure", "property", "batch-limit=5"], check=False)
    assert refused.returncode != 0
    # node1 reports its membership only after initdead, and then fences node2. The reset would interrupt a start.
    cluster.lab.wait_for("the startup fencing", lambda: cluster.lab.fencings and cluster.lab["node2"].is_on)
    cause = boottime_ms()
    cluster.lab["node2"].start()
    cluster.wait("both", lambda seen: len(seen.members) == 2 and seen.idle, on="node1", since=cause)
    cluster.wait_running(on="node1", since=boottime_ms())
    for name in cluster.names:
        assert "batch-limit=7" in show(cluster.lab[name])
    assert set(RESOURCES) <= set(cluster.wait_running(on="node2", since=boottime_ms()).placements)
