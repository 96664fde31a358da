"""Test failures that are specific to the Corosync stack. Tests for both stacks are marked `both_engines`."""

import base64
import os
import re
import sys
from pathlib import Path

import msgspec
import pytest

from heartbeat.messages import STACK_NAMES, Status, StatusQuery
from ipc.transport.blocking_client import BlockingConnection
from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import KEYS, RESOURCES, ha_cf

pytestmark = pytest.mark.lab
SHELL = ("heartbeat/corosync/", "heartbeat/daemon/corosync_stack.py", "heartbeat/network/corosync_links.py")
CONF = "/etc/corosync/corosync.conf"
START = [sys.executable, "-Ic", "from heartbeat.corosync import service_control; service_control.start()"]
MB = 1_000_000


@pytest.fixture
def make(make_cluster):
    return lambda *count, **how: make_cluster(*count, engine="corosync", **how)


def status(node):
    with BlockingConnection(node.directories().heartbeat_socket) as connection:
        connection.send(msgspec.msgpack.encode(StatusQuery()))
        return msgspec.msgpack.decode(connection.receive(), type=Status)


def members(node):
    view = status(node).view
    return view.names if view else ()


def log(node):
    return node.file("/var/log/ha-log").read_text(errors="replace")


def edit(node, old, new):
    text = node.file(CONF).read_text()
    assert old in text
    node.file(CONF).write_text(text.replace(old, new))


def wait_moved_from_node1(cluster, since):
    cluster.wait(
        "the others run everything",
        lambda seen: seen.idle and all(seen.placements.get(name) in ("node2", "node3") for name in RESOURCES),
        on="node2",
        since=since,
    )


def wait_whole(cluster):
    nodes, names = cluster.lab.nodes.values(), tuple(cluster.names)
    cluster.lab.wait_for("all are in one view", lambda: all(members(node) == names for node in nodes))
    cluster.wait_running(on="node1", since=boottime_ms())


@pytest.mark.long(seconds=12, watches=(*SHELL, "heartbeat/preflight_checks.py", "heartbeat/command.py"))
def test_startup_errors_name_their_cause(make):
    node = make(1, fencing=False, start=False).lab["node1"]
    good = node.file(CONF).read_text()

    def refusal(old, new, action="start"):
        edit(node, old, new)
        done = node.run(["heartbeat", action], check=False)
        node.file(CONF).write_text(good)
        assert done.returncode
        assert list(node.processes()) == []
        return done.stderr

    assert "expected a nodelist entry that contains 'name: node1'" in refusal("name: node1", "name: other")
    assert "votequorum is not enabled" in refusal("provider: corosync_votequorum", "")
    assert "is not closed" in refusal("system {", "system {\nmore {", "check")
    assert "/etc/corosync/none" in refusal("version: 2", "version: 2\nkeyfile: /etc/corosync/none")
    node.run(["mkdir", "/run/corosync.pid"])
    assert re.search("Corosync failed to start.*lock file", refusal("", ""))
    node.run(["rmdir", "/run/corosync.pid"])
    assert "for engine corosync is valid" in node.run(["heartbeat", "check"]).stdout
    edit(node, "name: node1", "name: other")
    node.run(START)
    assert "Corosync identifies this node as other" in node.run(["heartbeat", "start"], check=False).stderr
    node.reboot()
    node.run(["sh", "-c", "rm /usr/lib/*/libcpg.so.4*"])
    assert "a Corosync 3 library is missing (libcpg.so.4" in refusal("", "")


@pytest.mark.long(seconds=15, watches=SHELL)
def test_changes_to_corosync_links_timeouts_and_nodes_are_applied(make):
    cluster = make(2, start=False)
    lab = cluster.lab
    one, two = lab["node1"], lab["node2"]
    for number, node in enumerate((one, two), 1):
        node.run(["ip", "address", "add", f"fd00::{number}/64", "dev", "eth0", "nodad"])
        for each in (one, two):
            edit(node, f"ring0_addr: {each.address}", f"ring0_addr: {each.name}")
        edit(node, "nodeid: 1\n", "nodeid: 1\nring1_addr: fd00::1\n")
        edit(node, "nodeid: 2\n", "nodeid: 2\nring1_addr: fd00::2\n")
    lab.start()
    cluster.wait_running(on="node1")

    def heard():
        return {link.name: link.peers_heard for link in status(one).links}

    lab.wait_for("both links", lambda: heard() == {f"ring0 {one.address}": ("node2",), "ring1 fd00::1": ("node2",)})
    streams = ["ss", "--no-header", "--tcp", "state", "established", "dport", "694"]
    lab.wait_for("a stream beside each", lambda: len(one.run(streams).stdout.splitlines()) == 2)
    before = status(one)
    assert (before.engine, before.commands) == ("corosync", "unencrypted")
    assert "cannot stop Corosync while" in one.run([*START[:2], START[2].replace("start", "stop")], check=False).stderr

    rules = "add table inet f\nadd chain inet f in { type filter hook input priority 0; }\n"
    two.run(["nft", "-f", "-"], stdin=f"{rules}add rule inet f in ip6 saddr fd00::1 drop\n")
    lab.wait_for("one link is down", lambda: heard()["ring1 fd00::1"] == ())
    lab.wait_for("its stream is closed", lambda: len(one.run(streams).stdout.splitlines()) == 1)

    for node in (one, two):
        edit(node, "token: 1000", "token: 2000")
        edit(node, "two_node: 1", "")
        third = "name: n3\nnodeid: 3\nring0_addr: 172.16.20.99\nring1_addr: fd00::3"
        edit(node, "nodelist {", f"nodelist {{\nnode {{\n{third}\n}}")
    one.run(["/usr/sbin/corosync-cfgtool", "-R"])
    lab.wait_for("the reload", lambda: "reloaded: nodes n3, node1, node2; deadtime 5830 ms" in log(two))
    assert status(one).view == before.view


@pytest.mark.long(seconds=12, watches=SHELL)
@pytest.mark.parametrize("cipher", ["aes256", "none"])
def test_remote_commands_require_corosync_encryption(make, cipher):
    lab = make(1, fencing=False, start=False).lab
    lab.corosync.totem = f"crypto_cipher: {cipher}\ncrypto_hash: sha256"
    lab.write_cluster_files(ha_cf(["node1"]), f"auth 1\n1 aes256-gcm {os.urandom(32).hex()}\n")
    lab.start()
    assert status(lab["node1"]).commands == ("unencrypted" if cipher == "none" else "on")


@pytest.mark.long(seconds=15, watches=SHELL)
def test_paused_daemon_is_evicted_and_rejoins_as_a_new_incarnation(make):
    cluster = make(3)
    lab, node = cluster.lab, cluster.lab["node1"]
    lab.fencing_refused = "it is to come back"
    life = status(node).generation
    node.pause("heartbeat")
    lab.wait_for("the others go on", lambda: members(lab["node2"]) == ("node2", "node3"))
    assert "only Corosync runs on node1" in lab["node2"].run(["heartbeat", "status"]).stdout
    node.resume("heartbeat")
    lab.wait_for("it lives anew", lambda: status(node).generation > life and len(members(node)) == 3)
    assert "node.paused" in log(node)
    assert len(starts(read(lab.journal), "one")) == 1


@pytest.mark.long(seconds=20, watches=SHELL)
def test_paused_corosync_ends_the_nodes_incarnation(make):
    """Woken, it says that the others have left, while they were together all the time."""
    cluster = make(3)
    lab, node = cluster.lab, cluster.lab["node1"]
    lab.fencing_refused = "it is to come back"
    life = status(node).generation
    node.pause("corosync")
    lab.wait_for("the others go on", lambda: members(lab["node2"]) == ("node2", "node3"))
    lab.wait_for("it has no view", lambda: status(node).view is None)
    assert "Corosync has not answered for" in log(node)
    node.resume("corosync")
    lab.wait_for("it is back", lambda: all(len(members(each)) == 3 for each in lab.nodes.values()))
    assert status(node).generation > life
    assert len(starts(read(lab.journal), "one")) == 1
    lab.fencing_refused = ""
    cluster.wait_running(on="node2", since=boottime_ms())


@pytest.mark.long(seconds=15, watches=SHELL)
def test_node_with_a_killed_daemon_is_fenced_although_corosync_runs(make):
    cluster = make(3)
    lab, cause = cluster.lab, boottime_ms()
    lab.fencing_refused = "not yet"
    lab["node1"].kill_daemon("heartbeat")
    lab.wait_for("its fencing is tried", lambda: lab.fencing_requests > 0)
    assert "only Corosync runs on node1" in lab["node2"].run(["heartbeat", "status"]).stdout
    assert len(starts(read(lab.journal), "one")) == 1
    lab.fencing_refused = ""
    wait_moved_from_node1(cluster, cause)
    assert [name for _, _, name in lab.fencings] == ["node1"]


@pytest.mark.long(seconds=15, watches=SHELL)
@pytest.mark.parametrize("fencing", [True, False])
def test_resources_fail_over_when_corosync_dies(make, fencing):
    cluster = make(2, fencing=fencing, start=False)
    lab, node = cluster.lab, cluster.lab["node1"]
    lab.write_cluster_files(ha_cf(cluster.names, extra="stop-grace 5\n"), KEYS)
    lab.start()
    cluster.wait_running(on="node2")
    cause = boottime_ms()
    node.kill_daemon("corosync")
    wait_moved_from_node1(cluster, cause)
    assert "Corosync has exited" in log(node)
    assert [name for _, _, name in lab.fencings] == ["node1"] * fencing
    node.start()
    wait_whole(cluster)


@pytest.mark.long(seconds=15, watches=(*SHELL, "heartbeat/daemon/reload.py"))
def test_keys_and_ha_cf_are_reloaded_online(make):
    cluster = make(2)
    one, two = cluster.lab.nodes.values()
    view = status(one).view
    one.run(["crm", "cluster", "rotate-key"])
    assert "a-secret-of-the-lab" not in two.file("/etc/ha.d/authkeys").read_text()
    assert status(two).commands == "on"
    two.run(["sh", "-c", "echo remote-commands off >>/etc/ha.d/ha.cf"])
    assert "remote-commands: off" in two.run(["heartbeat", "reload"]).stdout
    assert (status(two).commands, status(two).view) == ("off", view)


def through_corosync(node):
    said = node.run(["/usr/sbin/corosync-cmapctl", "-m", "stats", "stats.knet."]).stdout.splitlines()
    return sum(int(line.split()[-1]) for line in said if ".rx_data_bytes" in line and ".node3." not in line)


@pytest.mark.long(seconds=25, watches=SHELL)
@pytest.mark.parametrize("port", ["open", "closed"])
def test_large_cib_does_not_change_the_membership(make, port):
    cluster = make(3, start=False)
    lab = cluster.lab
    lab.corosync.token_ms = 3000
    lab.write_cluster_files(ha_cf(cluster.names), KEYS)
    rules = "add table inet f\nadd chain inet f in { type filter hook input priority 0; }\n"
    for node in lab.nodes.values() if port == "closed" else ():
        node.run(["nft", "-f", "-"], stdin=f"{rules}add rule inet f in tcp dport 694 drop\n")
    lab.start()
    wait_whole(cluster)
    view, before = status(lab["node3"]).view, through_corosync(lab["node3"])
    values = [base64.b64encode(os.urandom(7500)).decode() for _ in range(500)]
    pairs = "".join(f'<nvpair id="v{at}" name="v{at}" value="{value}"/>' for at, value in enumerate(values))
    large = f'<cluster_property_set id="large">{pairs}</cluster_property_set>'
    lab["node1"].run(["cibadmin", "--create", "--scope", "crm_config", "--xml-pipe"], stdin=large)
    for node in lab.nodes.values():
        lab.wait_for(f"{node.name} has it", lambda node=node: values[-1] in node.run(["cibadmin", "-Q"]).stdout)
    carried = through_corosync(lab["node3"]) - before
    assert carried > 3 * MB if port == "closed" else carried < MB
    assert [status(node).view for node in lab.nodes.values()] == [view] * 3


def test_messages_rejected_by_a_full_corosync_queue_are_resent_in_order(make):
    node = make(1, start=False).lab["node1"]
    node.run(START)
    program = Path(__file__).parent.with_name("crowded_group.py").read_text()
    assert node.run([sys.executable, "-I", "-"], stdin=program).stdout.splitlines() == ["try again", "all in order"]


@pytest.mark.long(
    seconds=15, watches=(*SHELL, "heartbeat/network/stack_mismatch_detection.py", "heartbeat/daemon/base_daemon.py")
)
@pytest.mark.parametrize(("engine", "other"), [("corosync", "heartbeat"), ("heartbeat", "corosync")])
def test_joining_node_with_a_different_stack_is_reported_and_stops(make_cluster, engine, other):
    """The one that is there has quorum alone, as the new one would."""
    cluster = make_cluster(2, fencing=False, start=False, engine="heartbeat")
    lab, there, new = cluster.lab, cluster.lab["node1"], cluster.lab["node2"]
    for node, own, initdead in ((there, engine, 1), (new, other, 15)):
        lab.engine = own
        lab.corosync.quorum = "two_node: 1" + "\nwait_for_all: 0" * (node is there)
        lab.write_node_files(node, ha_cf(cluster.names, initdead=initdead), KEYS)
    there.start()
    cluster.wait_running(on="node1")
    new.run(["heartbeat", "start"], check=False)
    lab.wait_for("it stops", lambda: not new.daemon_pids("heartbeat"))
    assert f"node1 runs on {STACK_NAMES[engine]}, and node2 on {STACK_NAMES[other]}. Stopping this node" in log(new)
    assert f"node2 runs on {STACK_NAMES[other]}, and node1 on {STACK_NAMES[engine]}" in log(there)
    assert status(there).quorum.quorate

    lab.engine = engine
    lab.write_node_files(new, ha_cf(cluster.names), KEYS)
    assert f"this node last ran on {STACK_NAMES[other]}" in new.run(["heartbeat", "start"], check=False).stderr
