"""One user cannot lock out the others, and the audit log attributes each change to its user."""

import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from crmd.serving.client_quotas import CONNECTIONS_MAX
from lab.namespaces.node import Node
from tests.lab.conftest import ClusterMaker
from tests.lab.operation.test_remote_clients import said

pytestmark = pytest.mark.lab

READER = 54321
"""A user of the cluster's group whom no machine has."""
HOLD = f"""
import os, signal, socket
os.chdir("/run/pacekeeper")
os.setgroups([])
os.setgid(os.stat("crmd.socket").st_gid)
os.setuid({READER})
held = []
for _ in range({CONNECTIONS_MAX + 3}):
    held.append(socket.socket(socket.AF_UNIX))
    held[-1].connect("crmd.socket")
print("held by", os.getpid(), flush=True)
signal.pause()
"""


@contextmanager
def all_connections_held(node: Node) -> Iterator[None]:
    """The reader has opened more connections than there are, and says nothing on any."""
    holder: subprocess.Popen[str] = node.spawn([sys.executable, "-c", HOLD])
    try:
        assert holder.stdout is not None
        held, _, number = holder.stdout.readline().rpartition(" ")
        assert held == "held by", holder.communicate()[1]
        try:
            yield
        finally:
            node.run(["kill", number.strip()])
    finally:
        holder.communicate(timeout=60)


def log_of(node: Node, event: str) -> list[str]:
    """The lines of this event."""
    text = node.file("/var/log/ha-log").read_text(errors="replace")
    return [line for line in text.splitlines() if f"[{event} " in line]


def test_connection_exhaustion_blocks_neither_root_nor_agents(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(2).lab
    node = lab["node1"]
    if node.directories().crmd_socket.stat().st_gid == 0:
        pytest.skip("this machine has no group haclient")
    with all_connections_held(node):
        for _ in range(10):
            assert "Online: [ node1 node2 ]" in said(node, "crm_mon -1")
        said(node, "crm node standby node2 && crm node online node2")
        said(node, "crm_attribute -N node1 -n asked -v yes -l reboot")
        # Its agent sets a score with a tool of its own before anything can be promoted.
        said(node, "crm configure primitive two-roles ocf:pacekeeper:Stateful op monitor interval=10s role=Promoted")
        said(node, "crm configure clone roles two-roles meta promotable=true")
        lab.wait_for("the agents' scores are there", lambda: "Promoted: [ " in said(node, "crm_mon -1"))
    (line,) = log_of(node, "tool.no_room")
    assert re.search(rf"uid{READER}: .* door=crmd.socket uid={READER} pid=\d+ program=", line)


def test_log_and_history_record_the_user(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(2).lab
    first, second = lab["node1"], lab["node2"]
    said(second, "crm resource move three node1")
    assert 'update-user="root"' in said(first, "cibadmin -Q -n -A /cib")
    said(second, "crm node attribute node1 set colour blue")
    said(second, "crm resource cleanup three")
    said(second, "CIB_user=nobody-here crm_attribute -t crm_config -n colour -v blue")
    said(first, "stonith_admin --fence node2")
    who = r"stonith_admin\.\d+ \(root on node1\)"
    assert re.search(rf"of node2 successful: .*client={who}, origin=", said(first, "stonith_admin --history node2"))
    (asked,) = log_of(first, "tool.asked")
    assert re.search(rf"notice: {who} asks to fence node2 \(off\) \[tool.asked user=root door=crmd.socket ", asked)
    changes = log_of(second, "tool.changed")
    for deed in (
        r"crm\.\d+ \(root on node2\): change the CIB: .*rsc_location",
        r"crm\.\d+ \(root on node2\): .*(attribute colour|nvpair)",
        r"crm\.\d+ \(root on node2\): clean up failures of three on all nodes",
        r"crm_attribute\.\d+ \(root for nobody-here on node2\): ",
    ):
        assert any(re.search(deed, line) for line in changes), (deed, changes)
