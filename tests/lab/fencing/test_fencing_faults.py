"""When fencing goes wrong, the cluster logs the cause and recovers without running a resource twice."""

from collections.abc import Callable
from typing import NamedTuple

import pytest

from lab.namespaces.lab import Lab
from lab.probe import boottime_ms
from tests.lab.conftest import RESOURCES, ClusterMaker

pytestmark = pytest.mark.lab


class Fault(NamedTuple):
    """What is wrong with the device, and what happens on the node that asks it."""

    cause: str
    """A part of the line that tells it."""
    refusals: tuple[str, ...] = ()
    hangs: bool = False
    """The device does not answer the first request."""
    delay_s: float = 0.0
    late_s: float = 0.0
    dies: str = ""
    """A daemon, once the device has been asked; where its answer is late, once it has acted."""
    resets: int = 1
    """How many may be needed: what a device did without an answer counts for nothing."""


BACK = '<rsc_location id="back" rsc="three" node="node2" score="100"/>'
FAULTS = (
    Fault("by power: fence_lab: error the switch is busy", refusals=("the switch is busy",), delay_s=1.0),
    Fault("by power: no answer within 10 s", hangs=True),
    Fault("the executor that ran the agent died", late_s=1.0, dies="lrmd", resets=2),
    Fault("crmd ended", delay_s=1.0, dies="crmd", resets=2),
)


@pytest.mark.both_engines(seconds=50)
def test_cluster_recovers_from_faults_during_fencing(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    lab = cluster.lab
    lab["node1"].run(["cibadmin", "-C", "-o", "constraints", "-X", BACK])
    # whoever was asked and has not answered may act so long
    lab["node1"].run(["crm", "configure", "property", "stonith-timeout=10s"])
    since = boottime_ms()
    for fault in FAULTS:
        cluster.wait(
            "three runs on node2",
            lambda seen: seen.idle and seen.placements.get("three") == "node2",
            on="node1",
            since=since,
        )
        lab.fencing_fails_first = list(fault.refusals)
        lab.fencing_hangs_first = int(fault.hangs)
        lab.fencing_delay_s, lab.fencing_late_s = fault.delay_s, fault.late_s
        requests, resets, since = lab.fencing_requests, len(lab.fencings), boottime_ms()
        told = len(log(lab))
        lab.power_cut("node2")
        if fault.dies:
            at_it: Callable[[], bool] = lambda: lab.fencing_requests > requests  # noqa: B023, E731
            acted: Callable[[], bool] = lambda: len(lab.fencings) > resets  # noqa: B023, E731
            lab.wait_for("the device is at it", acted if fault.late_s else at_it)
            lab["node1"].kill_daemon(fault.dies)
        cluster.wait(
            "node1 runs everything",
            lambda seen: seen.idle and {seen.placements.get(name) for name in RESOURCES} == {"node1"},
            on="node1",
            since=since,
        )
        assert fault.cause in log(lab)[told:]
        assert 1 <= len(lab.fencings) - resets <= fault.resets, fault
        since = boottime_ms()
        lab.start(["node2"])


def test_node_falsely_reported_as_fenced_resets_itself_and_its_resources_fail_over(
    make_cluster: ClusterMaker,
) -> None:
    """The order of the two events is checked in tests/unit/crmd/fencing/test_false_fencing_success.py."""
    cluster = make_cluster(2)
    lab, since = cluster.lab, boottime_ms()
    lab.fencing_lies_first = 1
    lab.note_own_end("node2")
    lab["node1"].run(["crm", "--force", "node", "fence", "node2"])
    cluster.wait(
        "node1 runs everything",
        lambda seen: seen.idle and {seen.placements.get(name) for name in RESOURCES} == {"node1"},
        on="node1",
        since=since,
    )
    assert lab.fencings == []
    assert "reported this node as fenced, but it is still running" in log(lab, "node2")


def log(lab: Lab, node: str = "node1") -> str:
    return lab[node].file("/var/log/ha-log").read_text(errors="replace")
