"""Tests live drills on real daemons: failover, client checks, preflight checks and rollback."""

from __future__ import annotations

import json
import os
import shlex
import signal
import subprocess
import sys

import pytest

from tests import manual
from tests.drivers.testbed.remote_nodes import add_machine
from tests.lab import debian_site
from tests.lab.conftest import ClusterMaker, TestCluster, ha_cf
from tests.lab.remote_nodes import test_bundles

WATCHED = (
    "docs/user/drill.md",
    "manage/drill/live",
    "crmd/running_drill_record.py",
    "crmd/dc/abandoned_drills.py",
    "crmd/daemon/drill_rollback.py",
)
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=60, watches=WATCHED)]

ADDRESS = "172.16.20.50"
SHOP = f"""
primitive address ocf:pacekeeper:IPaddr2 ip={ADDRESS} cidr_netmask=24
primitive httpd ocf:pacekeeper:anything binfile={sys.executable} cmdline_options="-m http.server -d /var/www 8080" \\
    port=8080
group shop address httpd
location shop-home shop 100: node1
"""


def shop(make_cluster: ClusterMaker, count: int = 3) -> TestCluster:
    """With a web server that prefers node1, and commands through the cluster."""
    cluster = make_cluster(count)
    cluster.lab["node2"].run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=SHOP)
    crm(cluster, "cluster rotate-key")
    cluster.lab.wait_for("the page", lambda: "port 8080" in crm(cluster, "cluster drill --move node1 --dry-run"))
    cluster.lab.wait_for("it answers", lambda: "did not" not in crm(cluster, "cluster drill --move node1 --dry-run"))
    return cluster


def crm(cluster: TestCluster, line: str, on: str = "node2", code: int = 0) -> str:
    done = cluster.lab[on].run(["sh", "-c", f"crm {line} 2>&1"], check=False)
    assert done.returncode == code, done.stdout
    return done.stdout


def configuration(cluster: TestCluster, on: str = "node2") -> str:
    return cluster.lab[on].run(["cibadmin", "-Q", "-o", "configuration"]).stdout


def begin(cluster: TestCluster, line: str, until: str, on: str = "node2") -> subprocess.Popen[str]:
    """A drill that has told of a step."""
    drill = cluster.lab[on].spawn(["crm", "cluster", "drill", "-y", *shlex.split(line)])
    said = ""
    while until not in said:
        said += (more := drill.stderr.readline())
        assert more, said
    return drill


def send(cluster: TestCluster, number: int, on: str = "node2") -> None:
    processes = cluster.lab[on].processes()
    pid = min(pid for pid, words in processes if "drill" in words and "nsenter" not in words[0])
    os.kill(pid, number)


def half_way(cluster: TestCluster, kind: str, node: str, on: str = "node2") -> subprocess.Popen[str]:
    """A drill that waits for an answer which does not come while the node is in standby."""
    drill = begin(
        cluster,
        f"--{kind} {node} --ask '! crm_standby -G -q -N {node} | grep -q yes'",
        f"putting {node} in standby",
        on,
    )
    cluster.lab.wait_for("the standby", lambda: 'value="yes"' in configuration(cluster, on), 60)
    return drill


def incidents(cluster: TestCluster, on: str = "node2") -> list[dict]:
    return json.loads(cluster.lab[on].run(["crm", "history", "incidents", "--json"]).stdout)["incidents"]


def check_passed(cluster: TestCluster, drill: subprocess.Popen[str], kind: str) -> None:
    out, err = drill.communicate()
    told = json.loads(out)
    (kept,) = cluster.lab["node2"].file("/var/lib/pacekeeper/drills").glob(f"*-{kind}-node1.txt")
    assert kept.read_text().startswith(f"Drill --{kind} node1: passed\n"), err
    assert (drill.returncode, told["verdict"]) == (0, "passed"), err
    row = next(each for each in told["services"] if each["service"] == "shop")
    assert row["before"] == row["at_end"] == ["node1"] != row["without"] == row["foretold"]
    (client,) = told["clients"]
    assert client["asked"] == f"{ADDRESS} port 8080"
    assert min(row["away"]["at_most_ms"], row["away_on_return"]["at_most_ms"], client["times"] - 1) > 0
    # A move in good order may fall between two questions; what waits for a lost node can't.
    assert kind != "reset" or client["away"]["at_most_ms"] >= 1000
    assert told["unasked"]["service"] == "no IP address was found in its parameters"
    assert {
        (each["steps"][0]["text"], each.get("is_planned"))
        for each in incidents(cluster)
        if each["steps"][0]["at"] >= told["began"]
    } == {(f"drill --{kind} node1 by root", True)}


@pytest.mark.both_engines
@pytest.mark.parametrize("kind", ["move", "stop", "reset"])
def test_failover_and_failback_match_the_prediction(make_cluster: ClusterMaker, kind: str) -> None:
    cluster = shop(make_cluster)
    before = configuration(cluster)
    drill = begin(cluster, f"--{kind} node1 --json", "without node1")
    if kind == "reset":
        cluster.lab["node1"].start()  # these machines start nothing when they boot
    check_passed(cluster, drill, kind)
    assert [each[1:] for each in cluster.lab.fencings] == [("reboot", "node1")] * (kind == "reset")
    assert configuration(cluster) == before
    assert "2 (2 planned)" in crm(cluster, "history availability shop")


def drilled(cluster: TestCluster, line: str, on: str) -> dict[str, dict]:
    """The services of a drill that has passed."""
    done = cluster.lab[on].run(["crm", "cluster", "drill", "-y", "--json", *line.split()], check=False)
    assert done.stdout and json.loads(done.stdout)["verdict"] == "passed", done.stdout + done.stderr  # noqa: PT018
    return {each["service"]: each for each in json.loads(done.stdout)["services"]}


def test_remote_node_supports_only_the_move_drill(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    lab = cluster.lab
    lab.write_cluster_files(ha_cf(cluster.names), f"auth 1\n1 aes256-gcm {'5a' * 32}\n")
    machine = add_machine(lab, "far")
    machine.boot()
    lab.start(cluster.names)
    machine.start()
    cluster.wait_running(on="node2")
    crm(cluster, "resource param power set pcmk_host_list 'node1 node2 far'")
    lines = f"{machine.lines()}location there service 1000: far\n"
    lab["node2"].run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=lines)
    cluster.wait("it runs there", lambda seen: seen.idle and seen.placements.get("two") == "far", on="node2")
    before = configuration(cluster)
    assert "only --move is supported" in crm(cluster, "cluster drill -y --reset far", code=1)
    row = drilled(cluster, "--move far", "node2")["service"]
    assert (row["before"], row["foretold"], row["without"], row["at_end"]) == (["far"], ["node1"], ["node1"], ["far"])
    assert (configuration(cluster), lab.fencings) == (before, [])


def test_bundle_failover_and_live_migration_match_the_prediction(make_cluster: ClusterMaker) -> None:
    cluster = test_bundles.with_podman(make_cluster)
    node = cluster.lab["node2"]
    lines = "primitive vm ocf:pacekeeper:Dummy meta allow-migrate=true\nlocation vm-home vm 100: node1\n"
    test_bundles.configure(node, test_bundles.PLAIN + lines + "location b-home b 1000: node1\n")
    assert test_bundles.wait_for_roles(cluster, node, "Started") == ["node1"]
    assert "never started or promoted on the failover node: b-podman-0 on node2" in crm(cluster, "cluster drill node1")
    rows = drilled(cluster, "--move node1", "node2")
    assert rows["vm"]["foretold"] == rows["vm"]["without"] == ["node2"]
    assert rows["vm"]["foretold_away_ms"] == rows["vm"]["away"]["at_most_ms"] == 0
    assert rows["b"]["foretold"] == rows["b"]["without"] == ["b-0"]
    assert "b to b-0 on node2" in crm(cluster, "cluster drill node1")
    cluster.lab.power_cut("node1")
    cluster.lab.wait_for("the takeover", lambda: test_bundles.replicas(node) == [("Started", "node2")])


def test_preflight_checks_reject_unsafe_drills(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(3)
    before = configuration(cluster)
    assert "or use -y" in crm(cluster, "cluster drill --move node1", code=1)
    assert "node2 is the local node" in crm(cluster, "cluster drill -y --reset node2", code=1)
    assert "cannot run commands on node1" in crm(cluster, "cluster drill -y --stop node1", code=1)
    assert "'false' already fails" in crm(cluster, "cluster drill -y --move node1 --ask three=false", code=1)
    assert configuration(cluster) == before
    crm(cluster, "-w configure location only three rule -inf: '#uname' ne node1")
    assert "three would stay down" in crm(cluster, "-F cluster drill --move node1", code=1)
    crm(cluster, "-w configure delete only")
    crm(cluster, "-F -w configure primitive broken stonith:fence_lab socket=/run/none pcmk_host_list=node3", code=1)
    assert "fencing device broken" in crm(cluster, "cluster drill -y --move node1", code=1)
    cluster.lab["node3"].stop()
    assert "node3 is not online" in crm(cluster, "cluster drill -y --move node1", code=1)
    assert "drill" not in configuration(cluster)


def test_failed_start_or_interrupt_causes_rollback(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    crm(cluster, "-w node online node1")
    before = configuration(cluster)
    drill = half_way(cluster, "move", "node1")
    assert "Try again when the drill has finished" in crm(cluster, "cluster drill -y --move node2", code=1)
    send(cluster, signal.SIGHUP)
    send(cluster, signal.SIGINT)
    assert "cancelled by the user" in drill.communicate()[0]
    assert (drill.returncode, configuration(cluster)) == (1, before)

    (cluster.lab.directory / "faults" / "two.start.node2").write_text("1\n")
    said = crm(cluster, "cluster drill -y --move node1", code=1)
    assert "FAILED\n  start of two failed on node2" in said
    assert "services down without node1: service" in said
    assert configuration(cluster) == before
    assert "node1" in cluster.wait_running(on="node2").placements["two"]
    assert not all(each.get("is_planned") for each in incidents(cluster))


@pytest.mark.parametrize("kind", ["move", "stop"])
def test_dc_rolls_back_when_the_command_is_killed(make_cluster: ClusterMaker, kind: str) -> None:
    cluster = make_cluster(2)
    crm(cluster, "cluster rotate-key")
    before = configuration(cluster)
    drill = half_way(cluster, kind, "node1")
    send(cluster, signal.SIGKILL)
    drill.communicate()
    cluster.lab.wait_for("the undoing", lambda: configuration(cluster) == before, 120)
    cluster.wait("the way back", lambda seen: seen.idle and "node1" in seen.placements.get("two", ()), on="node2")
    assert all(each.get("is_planned") for each in incidents(cluster) if "service" in each.get("services", ()))


@pytest.mark.parametrize("with_command", [True, False])
def test_drill_is_rolled_back_after_the_dc_fails(make_cluster: ClusterMaker, with_command: bool) -> None:
    cluster = make_cluster(3)
    dc = crm(cluster, "cluster status").partition("coordinator: ")[2].split()[0]
    target, other = (name for name in cluster.names if name != dc)
    origin, before = dc if with_command else other, configuration(cluster)
    drill = half_way(cluster, "move", target, origin)
    cluster.lab.power_cut(dc)
    out, _ = drill.communicate()
    assert with_command or f"{dc} went offline during the drill" in out
    cluster.lab.wait_for("the undoing", lambda: configuration(cluster, other) == before, 120)
    cluster.wait_running(on=other)
    assert not all(each.get("is_planned") for each in incidents(cluster, other))


def test_manual_procedure_works_with_systemd() -> None:
    with debian_site.cluster(packages=("openssh-server",)) as site:
        site.configure("primitive web ocf:pacekeeper:Dummy\nlocation home web 100: node1")
        site.says("crm_resource --locate -r web", "node1")
        site.settle()
        blocks = (
            manual.block("drill.md", "Preview the drill"),
            manual.block("drill.md", "Put the node in standby"),
            manual.block("drill.md", "Stop the node's cluster software"),
            manual.block("drill.md", "Fence the node"),
        )
        tried, *steps = (each.replacing({"n1": "node1"}).text for each in blocks)
        assert "web      node1  node2" in site.do(tried, "node2")
        for step in steps:
            if "--reset" in step:
                site.do("systemctl disable heartbeat", "node1")
                site.allow_ssh()
            assert "node1: passed" in site.typed(f"PAGER=cat {step}", "node2", ["node1"])
        assert site.do("systemctl is-active heartbeat", "node1") == "active\n"
        assert site.where("web") == ["node1"]

        # Without the command it is the DC that starts the node.
        site.do(
            "crm cluster drill -y --reset node1 >log 2>&1 & until grep -q standby log; do sleep 0.1; done; kill -9 $!",
            "node2",
        )
        site.says("journalctl -u heartbeat", "'crm cluster start node1'", "was rolled back", on="node2")
        site.wait("the way back", lambda: site.where("web", "node2") == ["node1"])
        assert "drill" not in site.do("crm configure show", "node2")
