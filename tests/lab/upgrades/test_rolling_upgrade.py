"""Upgrade and downgrade three nodes one at a time, while nodes and daemons fail."""

from pathlib import Path

import pytest

from lab.namespaces.lab import Lab, available
from tests.drivers.testbed.journal import double_starts, read
from tests.lab.conftest import KEYS, cib, ha_cf
from tests.lab.upgrades.test_released_members import Mixed, told

pytestmark = pytest.mark.lab

NAMES = ["node1", "node2", "node3"]


def settle(cluster: Mixed) -> None:
    """Until every node says that all are online and everything runs."""
    cluster.wait(
        "all are there, and everything runs",
        lambda: all(
            online == set(NAMES) and {"one", "two", "three", "four"} <= active.keys() and all(active.values())
            for _, online, active in map(cluster.sees, NAMES)
        ),
    )


def test_rolling_upgrade_and_downgrade_survive_faults(released_commands: Path) -> None:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(NAMES) as lab:
        today = lab["node1"].commands
        lab.write_cluster_files(ha_cf(NAMES), KEYS)
        lab.write_cib(cib(lab, fencing=True, first="node1"))
        cluster = Mixed(lab)
        with told(cluster):
            for node in lab.nodes.values():
                node.commands = released_commands
            lab.boot()
            lab.start()
            settle(cluster)

            change(cluster, "node1", today)
            lab.power_cut("node3")
            cluster.wait("the lost node was fenced", lambda: bool(lab.fencings))
            cluster.wait("it has power", lambda: lab["node3"].is_on)
            cluster.start("node3")
            settle(cluster)
            change(cluster, "node2", today)
            lab["node2"].kill_daemon("crmd")
            settle(cluster)
            change(cluster, "node3", today)
            cluster.run("node1", "crm configure property batch-limit=9")

            for name in NAMES:
                change(cluster, name, released_commands)
            assert "batch-limit" in cluster.run("node2", "cibadmin -Q")
            assert double_starts(read(lab.journal)) == []
            assert [name for *_, name in lab.fencings] == ["node3"]


def change(cluster: Mixed, name: str, commands: Path) -> None:
    """Stop a node, install another version, start it."""
    cluster.run(name, "heartbeat stop")
    cluster.lab[name].commands = commands
    cluster.run(name, "heartbeat start")
    settle(cluster)
