"""Rotate keys and add nodes in a busy cluster without interrupting it."""

from __future__ import annotations

import re
import sys

import pytest

from lab.namespaces.node import Node
from tests.drivers.testbed.journal import read
from tests.lab.conftest import KEYS, ClusterMaker, ha_cf

pytestmark = pytest.mark.lab

ADD = """
import sys
from crmd.client import Client
from heartbeat.file_changes import AddNode
done = Client.connect().change_files(AddNode(sys.argv[1], (("eth0", sys.argv[2]),)))
print(*(each.node for each in done.members if each.taken.ok))
"""
BUSY = """n=0
while [ ! -e /run/enough ]; do n=$((n+1)); crm_attribute -t crm_config -n turn -v $n || exit 1; done
echo $n"""


def view(node: Node) -> tuple[str, str]:
    """Its number and its members."""
    status = node.run(["heartbeat", "status"], check=False).stdout
    found = re.search(r"^view (\d+): (.*)$", status, re.MULTILINE)
    return (found[1], found[2].replace(" (coordinator)", "")) if found else ("", "")


@pytest.mark.timeout(600)
@pytest.mark.long(seconds=40, watches=("heartbeat/",))
def test_key_rotation_and_node_addition_in_a_busy_cluster(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(3, fencing=False, start=False)
    lab, names = cluster.lab, cluster.names
    first, second, third = lab.nodes.values()
    links = "".join(f"ucast eth0 {node.address}\n" for node in lab.nodes.values())
    files = ha_cf(names).replace("bcast eth0\n", f"# one network\n{links}")
    lab.write_cluster_files(files, KEYS)
    lab.start()
    cluster.wait_running(on="node1")
    third.run(["heartbeat", "stop"])
    lab.wait_for("node3 is off", lambda: view(first)[1] == "node1, node2" == view(second)[1])
    cluster.wait_running(on="node1")
    before, journal = view(first), len([entry for entry in read(lab.journal) if "monitor" not in entry.what])

    busy = second.spawn(["sh", "-c", BUSY])
    rotated = first.run(["crm", "cluster", "rotate-key"])
    second.run(["touch", "/run/enough"])
    changes, _ = busy.communicate()
    assert busy.returncode == 0
    assert int(changes.split()[-1]) > 1, "the cluster was at work meanwhile"
    assert "node3 is offline and cannot rejoin with the old key" in rotated.stdout + rotated.stderr
    assert view(first) == view(second) == before, "nobody lost anybody"
    assert len([entry for entry in read(lab.journal) if "monitor" not in entry.what]) == journal, "nor a resource"
    keys = first.file("/etc/ha.d/authkeys").read_text()
    assert re.fullmatch(r"auth 2\n2 aes256-gcm ([0-9a-f]{64})\n", keys)
    secret = keys.split()[-1]
    assert second.file("/etc/ha.d/authkeys").read_text() == keys
    for node in (first, second):
        for place in ("var/log", "var/lib/pacekeeper", "run"):
            found = node.run(["grep", "-rls", secret, f"/{place}"], check=False).stdout
            assert found == "", "a key is in authkeys alone"

    third.start()  # with the old key
    lab.wait_for("strangers are told", lambda: "key 1, which is not in authkeys" in log(first))
    lab.wait_for("it stays alone", lambda: view(third)[1] == "node3")
    assert view(first) == before
    lab.write_node_files(third, files, keys)
    assert "key 2: added" in third.run(["heartbeat", "reload"]).stdout
    lab.wait_for("with the new one it is back", lambda: view(first)[1] == "node1, node2, node3" == view(third)[1])
    cluster.wait_running(on="node1")

    third.run(["heartbeat", "stop"])
    lab.wait_for("node3 is off again", lambda: view(first)[1] == "node1, node2" == view(second)[1])
    fourth = lab.add_node("node4")
    known = first.run([sys.executable, "-c", ADD, "node4", fourth.address]).stdout
    assert known == "node1 node2\n"
    added = first.file("/etc/ha.d/ha.cf").read_text()
    assert added == files.replace(links, f"{links}ucast eth0 {fourth.address}\n") + "node node4\n"
    lab.write_node_files(fourth, added, keys)
    fourth.boot()
    fourth.start()
    third.start()  # whose ha.cf knows nothing of the fourth
    everybody = "node1, node2, node3, node4"
    lab.wait_for("all are together", lambda: {view(node)[1] for node in lab.nodes.values()} == {everybody})


def log(node: Node) -> str:
    return node.file("/var/log/ha-log").read_text(errors="replace")
