"""Health and drills report what real Redis containers, remote nodes, guests and hanging nodes actually do."""

import json
import re
from pathlib import Path

import pytest

from tests.drivers.testbed.remote_nodes import add_machine
from tests.lab import containers
from tests.lab.conftest import ClusterMaker, TestCluster, ha_cf
from tests.lab.health.test_drill_accuracy import AGENTS, OCF
from tests.lab.health.test_live_drill import begin, crm
from tests.lab.remote_nodes.test_bundles import wait_for_roles

WATCHED = (
    "manage/resources/replication",
    "manage/drill/live",
    "manage/nodes/remote_execution/node_inspection.py",
    "crmd/daemon/health_inspection_runner.py",
)
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=150, watches=WATCHED)]

PROGRAMS = ("/bin/bash", "/usr/bin/redis-server", "/usr/bin/redis-cli", "/usr/bin/getent")
REDIS_CONF = "requirepass secret\nmasterauth secret\ndir /tmp\nrepl-diskless-sync-delay 0\nrepl-timeout 600\n"
CACHES = """op_defaults timeout=180s
rsc_defaults resource-stickiness=1000
primitive cache ocf:heartbeat:redis op monitor interval=31s role=Promoted op monitor interval=30s role=Unpromoted
bundle caches podman image=localhost/redis:7 replicas=2 promoted-max=1 \
network ip-range-start=172.16.20.131 host-netmask=16 port-mapping id=caches-port port=6379 \
primitive cache meta notify=true
location first caches 10: node1
location second caches 10: far
"""
KINDS = """op_defaults timeout=180s
primitive copy ocf:pacekeeper:Dummy
clone copies copy
primitive db ocf:pacekeeper:Stateful
clone dbs db meta promotable=true
location primary dbs role=Promoted 1000: guest1
location inside service 1000: guest1
location vm-home vm 100: node1
"""
INSPECT_GUEST = """from manage.nodes.remote_execution.node_inspection import inspect_node
from manage.cib_backend import LiveBackend
print(inspect_node(LiveBackend().parsed(), "guest1", "replication", b'{"socket": "/none", "config": "/none"}').out)"""


def members(make_cluster: ClusterMaker) -> TestCluster:
    """Return two members that are not started yet, with a deadtime that tolerates a loaded machine."""
    cluster = make_cluster(2, start=False)
    settings = ha_cf(cluster.names, initdead=120).replace("deadtime 1\n", "deadtime 15\n")
    cluster.lab.write_cluster_files(settings, f"auth 1\n1 aes256-gcm {'5a' * 32}\n")
    return cluster


def load(cluster: TestCluster, lines: str) -> None:
    cluster.lab["node2"].run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=lines)


def forced(cluster: TestCluster, node: str) -> dict:
    """Check that a drill is refused, run the command that the refusal prints, and return the report."""
    refusal = crm(cluster, f"cluster drill --move {node} -y --json", code=1)
    assert "without evidence that it is in sync" in refusal
    (command,) = re.findall(r"run '(.*)'", refusal)
    done = cluster.lab["node2"].run(["sh", "-c", command], check=False)
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    assert done.returncode == (report["verdict"] == "failed")
    return report


def with_redis(make_cluster: ClusterMaker) -> tuple[TestCluster, str, str]:
    """Return a cluster with a Redis bundle on node1 and a remote node, and the hosts of its primary and standby."""
    containers.require_podman()
    if not all(Path(each).exists() for each in PROGRAMS):
        pytest.skip("redis is not installed")
    cluster = members(make_cluster)
    lab, observer = cluster.lab, cluster.lab["node2"]
    machine = add_machine(lab, "far")
    machine.boot()
    lab.start(cluster.names)
    files = {name[1:]: Path(name).read_bytes() for name in PROGRAMS} | containers.libraries(*PROGRAMS)
    files["etc/passwd"] = b"root:x:0:0::/:/bin/sh\nredis:x:999:999::/:/bin/false\n"
    image = containers.busybox({"etc/redis/redis.conf": REDIS_CONF}, files)
    for each in lab.nodes.values():
        containers.set_up(each)
        containers.add_image(each, "localhost/redis:7", image)
    machine.start()
    cluster.wait_running(on="node2")
    crm(cluster, "resource param power set pcmk_host_list 'node1 node2 far'")
    load(cluster, machine.lines())
    load(cluster, CACHES)
    primary, standby = wait_for_roles(cluster, observer, "Promoted", "Unpromoted")
    assert {primary, standby} == {"node1", "far"}
    return cluster, primary, standby


def test_redis_in_a_bundle_is_checked_from_a_node_that_hosts_no_replica(make_cluster: ClusterMaker) -> None:
    cluster, primary, standby = with_redis(make_cluster)
    lab, observer = cluster.lab, cluster.lab["node2"]

    def redis(host: str, command: str) -> str:
        line = f"podman exec -e REDISCLI_AUTH=secret $(podman ps -q) redis-cli {command}"
        return lab[host].run(["sh", "-c", line]).stdout.strip()

    def health() -> str:
        return observer.run(["crm", "cluster", "health", "--all"], check=False).stdout

    def wait_for_replication() -> None:
        lab.wait_for(
            "replication",
            lambda: "cache is replicated" in (seen := health()) and "cannot be promoted yet" not in seen,
            300,
        )

    wait_for_replication()
    lab[standby].run(
        ["nft", "add table ip cut; add chain ip cut relayed { type filter hook forward priority -1; policy drop; }"]
    )
    redis(primary, "set orders 3")
    assert "bytes behind the primary" in health()
    redis(standby, "client kill type master")
    assert re.search(rf"CRITICAL +cache is not replicated .*host {standby}.*link to the primary is down", health())
    assert "NOT in sync" in crm(cluster, f"cluster drill {primary}")
    assert "is not in sync" in crm(cluster, f"cluster drill --move {primary} --force", code=1)

    lab[standby].run(["nft", "delete table ip cut"])
    wait_for_replication()
    report = crm(cluster, f"cluster drill --move {primary} -y")
    assert f"{primary}: passed\n" in report
    assert "replicas are in sync (cache)" in report
    assert "caches: 172.16.20.131 or 172.16.20.132 port 6379" in report
    assert [redis(host, "get orders") for host in (standby, "node2")] == ["3", "3"]


def test_a_forced_drill_fails_if_an_empty_container_is_promoted(make_cluster: ClusterMaker) -> None:
    cluster, primary, standby = with_redis(make_cluster)
    load(
        cluster, f"location never caches role=Promoted -inf: {standby}\nlocation spare caches role=Promoted 1: node2\n"
    )
    report = forced(cluster, primary)
    assert "cache may have lost data" in str(report["troubles"]), report


def test_a_guest_is_drilled_and_a_stop_that_ends_in_fencing_fails(make_cluster: ClusterMaker) -> None:
    cluster = members(make_cluster)
    lab = cluster.lab
    guest = add_machine(lab, "guest1")
    lab.start(cluster.names)
    cluster.wait_running(on="node2")
    for name in cluster.names:
        lab[name].run(["install", "/dev/stdin", f"{OCF}/Guest"], stdin=(AGENTS / "Guest").read_text())
    python = f"{guest.node.commands}/python"
    launcher = f"primitive vm ocf:lab:Guest params lab={lab.directory} guest=guest1 python={python}"
    load(cluster, f"{guest.entry()}\n{launcher} meta remote-node=guest1 remote-addr=10.99.0.2\n{KINDS}")
    lab.wait_for("the promotion", lambda: "Promoted: [ guest1 ]" in crm(cluster, "status"), 300)
    # Only node1 has a route to the guest.
    assert "/none: No such file" in lab["node2"].run([python, "-I", "-c", INSPECT_GUEST]).stdout
    refusal = crm(cluster, "cluster drill -y --reset guest1", code=1)
    assert ("only --move" in refusal, "testing the fencing devices" in refusal) == (True, False)
    report = forced(cluster, "guest1")
    assert (report["verdict"], len(report["unverified"])) == ("passed", 1), report
    rows = {each["service"]: each for each in report["services"]}
    assert rows["service"]["before"] == rows["service"]["at_end"] == ["guest1"] != rows["service"]["without"]
    assert (rows["copies"]["foretold"], sorted(rows["copies"]["without"])) == (None, ["node1", "node2"])

    crm(cluster, "-w resource stop vm dbs")
    hanging = "#!/bin/sh\n[ $1 != stop ] || [ ! -e /run/hang ] || { touch /run/hangs; sleep 600; }\n"
    hanging += "case $1 in start) touch /run/up ;; stop) rm -f /run/up ;; monitor) [ -e /run/up ] || exit 7 ;; esac\n"
    for name in cluster.names:
        lab[name].run(["install", "/dev/stdin", f"{OCF}/Hanging"], stdin=hanging)
    load(cluster, "primitive slow ocf:lab:Hanging\nlocation slow-home slow 100: node1\n")
    lab["node1"].run(["touch", "/run/hang"])
    drill = begin(cluster, "--stop node1", "stopping the cluster software on node1")
    lab.wait_for("the stop", lambda: not lab["node1"].run(["test", "-e", "/run/hangs"], check=False).returncode, 300)
    lab["node1"].pause()
    assert any("node1 was fenced, which was not planned" in line for line in drill.stderr)
    lab["node1"].start()
    assert (drill.communicate()[0].splitlines()[0], drill.returncode) == ("Drill --stop node1: FAILED", 1)
