"""A node whose peer cannot be fenced still restarts its own resources."""

import pytest

from lab.probe import boottime_ms
from tests.drivers.testbed.journal import double_starts, read, starts
from tests.lab.conftest import ClusterMaker

pytestmark = pytest.mark.lab


def test_a_crashed_group_restarts_in_place_while_fencing_fails(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    lab = cluster.lab
    lab["node1"].run(["crm", "configure", "location", "back", "three", "100:", "node2"])
    before = cluster.wait(
        "three runs on node2", lambda seen: seen.idle and seen.placements.get("three") == "node2", on="node1"
    )
    assert before.placements["one"] == "node1"

    def new_starts(resource: str) -> list[str]:
        return starts(read(lab.journal)[mark:], resource)

    mark = len(read(lab.journal))
    lab.fencing_refused = "the switch does not answer"
    lab.power_cut("node2")
    lab.wait_for("a fencing attempt has failed", lambda: lab.fencing_requests > 0)
    lab["node1"].run(["rm", "/run/Logged-one"])
    lab.wait_for("the group has restarted", lambda: bool(new_starts("two")))
    assert [new_starts(name) for name in ("one", "two", "three")] == [["node1"], ["node1"], []]
    assert not lab.fencings

    since = boottime_ms()
    lab["node1"].run(["stonith_admin", "--confirm=node2"])
    cluster.wait_running(on="node1", since=since)
    assert new_starts("three") == ["node1"]
    assert double_starts(read(lab.journal)) == []
