"""The operation timings of a node do not grow with the number of resources that it has ever run."""

import asyncio

from cib.document import Document
from cib.typed_views.change_events import OperationRecorded
from crmd.events import CibReplaced, StateChanged
from crmd.incidents.operation_timings import Starts, Timed
from crmd.incidents.storage import IncidentFiles
from crmd.incidents.tracker import PRUNE_ABOVE, IncidentTracker
from crmd.messages import ClusterState
from pengine.causes.incident_events import Result
from pengine.wire import Seen
from tests.unit.crmsh.samples import TWO_NODES

STARTED = OperationRecorded("alpha", "vip", "vip_last_0", "start", 0, "", "", "", 0, 0, 8, 9, "")
WITH_A_REPLICA = TWO_NODES.replace('<lrm_resource id="web"', '<lrm_resource id="shop-podman-0"')


def test_timings_of_deleted_resources_are_dropped(tmp_path):
    files = IncidentFiles(tmp_path)
    names = ["db", "shop-podman-0", *(f"deleted{number}" for number in range(PRUNE_ABOVE))]
    files.keep_starts(Starts(1, [Timed(name, "alpha", "start", 5, 100) for name in names]))

    async def look(request):
        return Seen(results=(Result(9000, STARTED),))

    async def record_a_start():
        tracker = IncidentTracker("alpha", 1000, files, look, print, print)
        state = ClusterState(0, "alpha", "alpha", "S_IDLE", 1, ("alpha",), True, "", True, (0, 5, 2))
        tracker.observe(
            None, [StateChanged(state), CibReplaced((0, 5, 2))], Document.from_bytes(WITH_A_REPLICA.encode()), 0
        )
        running = asyncio.create_task(tracker.run())
        async with asyncio.timeout(30):
            # The tracker writes the file in a thread and signals nothing, so there is no event to wait for.
            while not running.done() and files.starts().operations[-1].resource != "vip":  # noqa: ASYNC110
                await asyncio.sleep(0.01)
        running.cancel()

    asyncio.run(record_a_start())
    assert [each.resource for each in files.starts().operations] == ["db", "shop-podman-0", "vip"]
