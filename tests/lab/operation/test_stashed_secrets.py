"""After a password is stashed, it remains only in the documented files."""

from __future__ import annotations

import bz2

import pytest

from lab.namespaces.node import Node
from tests.lab.conftest import ClusterMaker

pytestmark = [pytest.mark.lab]
PASSWORD = b"wort-das-keiner-kennt"


def holders(node: Node) -> set[str]:
    """The files of the node that have the password."""
    directories, found = node.directories(), set()
    for top in (directories.state, directories.run, directories.log, directories.config):
        for path in (each for each in top.rglob("*") if each.is_file()):
            try:
                data = path.read_bytes()
            except FileNotFoundError:
                continue  # the daemons are at work
            if PASSWORD in (bz2.decompress(data) if path.suffix == ".bz2" else data):
                found.add(str(path.relative_to(top)))
    return found


def test_stashed_value_remains_only_in_the_documented_files(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(1).lab
    node = lab["node1"]
    node.run(["crm", "-w", "configure", "primitive", "d", "ocf:heartbeat:Dummy", "params", f"fake={PASSWORD.decode()}"])
    node.run(["crm", "-w", "resource", "stop", "d"])
    node.run(["crm", "-w", "resource", "start", "d"])
    assert {"cib", "pengine", "lrmd"} <= {name.partition("/")[0] for name in holders(node)}
    said = node.run(["crm", "-w", "resource", "secret", "d", "stash", "fake"]).stderr
    assert "from /run/pacekeeper/lrmd too, run 'crm resource restart d' and 'crm resource refresh d'" in said
    node.run(["crm", "-w", "resource", "restart", "d"])
    node.run(["crm", "-w", "resource", "refresh", "d"])
    lab.wait_for("only what needs the password has it", lambda: holders(node) == {"secrets/d/fake", "lrmd/values-d"})
    assert 'value="lrm://"' in node.run(["cibadmin", "-Q", "-o", "resources"]).stdout
    node.run(["crm", "-w", "resource", "secret", "d", "delete", "fake"])
