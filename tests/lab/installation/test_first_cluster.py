"""Create a cluster with `init` and `join`, then replace, readdress and remove nodes."""

from __future__ import annotations

import shutil
from functools import partial

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.node import INTERFACE, Node
from manage.nodes.joining.token import FINGERPRINT_BYTES, JoinToken

pytestmark = pytest.mark.lab

FIREWALL = """
add table inet firewall
add chain inet firewall in { type filter hook input priority 0; }
add rule inet firewall in udp dport 694 drop
add rule inet firewall in tcp dport 694 drop
"""
NEW_ADDRESS = "172.16.20.77"


def crm(node: Node, line: str, fails: int = 0) -> str:
    """What a line of the shell answers, or complains of where it has to fail."""
    done = node.run(["sh", "-c", f"crm {line}"], check=False)
    assert done.returncode == fails, done.stdout + done.stderr
    return done.stderr if fails else done.stdout


def invited(node: Node, line: str) -> str:
    """The line that a command prints for the next machine, without `crm`."""
    return crm(node, line).strip().removeprefix("crm ")


def with_other(line: str, *, fingerprint: bytes = b"", secret: bytes = b"") -> str:
    """An invitation whose token was made up in part."""
    words = line.split()
    token = JoinToken.parse(words[-1])
    words[-1] = JoinToken(fingerprint or token.fingerprint, secret or token.secret).text
    return " ".join(words)


def is_online(node: Node, names: str) -> bool:
    return f"Online: [ {names} ]" in node.run(["crm_mon", "-1"], check=False).stdout


@pytest.mark.long(seconds=65, watches=("manage/nodes/joining/", "packages/"))
def test_init_join_replace_readdress_and_remove_nodes() -> None:
    with Lab.create(["node1", "node2", "node3"]) as lab:
        lab.boot()
        first, second, third = lab.nodes.values()
        line = invited(first, "cluster init -y --fast-failover -n shop")
        assert "a cluster is already running on this machine" in crm(first, "cluster init -y -F", fails=1)

        # What is wrong is named, and nothing is changed.
        second.run(["nft", "-f", "-"], stdin=FIREWALL)
        said = crm(second, line, fails=1)
        assert "packets from node1 do not reach node2 on UDP port 694" in said
        assert "open UDP port 694 in the firewall of node2" in said
        second.run(["nft", "delete", "table", "inet", "firewall"])
        strange = with_other(line, fingerprint=bytes(FINGERPRINT_BYTES))
        assert "did not issue this token" in crm(second, strange, fails=1)
        assert "the token is wrong" in crm(second, with_other(line, secret=b"a mere guess"), fails=1)
        assert not second.file("/etc/ha.d/ha.cf").exists()
        assert "node2" not in first.file("/etc/ha.d/ha.cf").read_text()

        crm(second, line)
        assert "the token was already used or has expired" in crm(third, line, fails=1)
        crm(first, "configure property stonith-enabled=false")
        crm(first, "-w configure primitive page ocf:pacekeeper:Dummy")
        crm(third, invited(second, "cluster add node3"))
        assert is_online(first, "node1 node2 node3")
        assert all(line.startswith("OK ") for line in crm(third, "cluster check").splitlines())

        # A machine breaks, and a new one of its name takes its place.
        third.kill()
        for directory in ("/etc/ha.d", "/var/lib/pacekeeper"):
            shutil.rmtree(third.file(directory))
        lab.wait_for("node3 is lost", partial(is_online, first, "node1 node2"))
        third.boot()
        line = invited(first, "cluster add")
        assert "permanently powered off, confirm at the prompt or use -y" in crm(third, line, fails=1)
        crm(third, f"{line} -y")
        assert is_online(first, "node1 node2 node3")

        # A node moves to another address, and nobody misses it.
        dc = first.run(["crmadmin", "-D"]).stdout
        move = f"ip address del {second.address}/16 dev {INTERFACE}; ip address add {NEW_ADDRESS}/16 dev {INTERFACE}"
        second.run(["sh", "-c", move])
        crm(first, f"cluster address {second.address} {NEW_ADDRESS}")
        assert f"ucast {INTERFACE} {NEW_ADDRESS}" in third.file("/etc/ha.d/ha.cf").read_text()
        assert (
            f"the name node2 resolves to {second.address}" in first.run(["crm", "cluster", "check"], check=False).stdout
        )

        crm(third, "cluster leave -y")
        assert is_online(first, "node1 node2")
        assert first.run(["crmadmin", "-D"]).stdout == dc
        assert "page\t(ocf:pacekeeper:Dummy):\t Started" in first.run(["crm_mon", "-1"]).stdout
        assert not third.file("/etc/ha.d/ha.cf").exists()
        assert "node3" not in second.file("/etc/ha.d/ha.cf").read_text()

        # Another node can be told to go as well, and needs nobody there.
        crm(first, "cluster remove -F node2")
        assert is_online(first, "node1")
        assert "page\t(ocf:pacekeeper:Dummy):\t Started node1" in first.run(["crm_mon", "-1"]).stdout
        lab.wait_for("node2 can't come back", lambda: not second.file("/etc/ha.d/ha.cf").exists())
        assert second.run(["heartbeat", "status"], check=False).returncode == 3
