"""The fencing history and the DC's log name the user, program and node that made a request."""

import pytest

from crmd.events import ClientAsked
from crmd.messages import CleanupResource, ClientRequest, Fence, FenceHistory, FenceRecords
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import three

ANNA = "stonith_admin.1234 (anna on {})"


def asked(cluster: Stage, node: str, request: ClientRequest, asker: str) -> None:
    cluster.give(node, ClientAsked(1, request, "", "stonith_admin", asker))


@pytest.mark.parametrize("as_dc", [True, False])
def test_fencing_requester_is_recorded_on_every_node(*, as_dc: bool) -> None:
    cluster = three(stonith=True)
    others = [name for name in cluster.names if name != cluster.acting_dc()]
    asker, victim = (cluster.acting_dc() if as_dc else others[0]), others[1]
    asked(cluster, asker, Fence(1, victim, "off", 10_000), ANNA.format(asker))
    cluster.run_until(lambda: bool(cluster.fence_log))
    cluster.settle()
    for node in cluster.names:
        if node == victim:
            continue
        cluster.answers.clear()
        cluster.ask(node, FenceHistory(7))
        cluster.run(100)
        (records,) = [reply for _, _, reply in cluster.answers if isinstance(reply, FenceRecords)]
        assert [record.client for record in records.records if record.target == victim] == [ANNA.format(asker)]


def test_dc_logs_the_cleanup_requester() -> None:
    cluster = three()
    (other, _) = (name for name in cluster.names if name != cluster.acting_dc())
    asked(cluster, other, CleanupResource(1, "a"), f"crm.7 (anna on {other})")
    cluster.run(500)
    assert cluster.told("cleanup") == [
        f"{cluster.acting_dc()}: cleaning up a on all nodes, requested by crm.7 (anna on {other})"
    ]
