"""Requests, patches, crashes and hangs of the scheduler process, with real and faulty workers."""

import asyncio
import sys
from pathlib import Path

import pytest

from cib.document import Document
from cib.operations import apply_requests
from cib.patches.patch import Patch
from cib.requests import Request
from cib.typed_views.empty_cib import empty_document
from crmd.daemon.scheduler_process import SchedulerProcess
from crmd.events import Scheduled, ScheduleFailed, ToPolicyEngine
from ipc.log.record import Note

ROOT = Path(__file__).parents[4]
REAL = [
    sys.executable,
    "-c",
    f"import sys; sys.path.insert(0, {str(ROOT)!r}); from pengine.__main__ import main; main()",
]
NODES = b'<nodes><node id="n1" uname="n1"/></nodes>'
STATE = b'<status><node_state id="n1" uname="n1" in_ccm="1" crmd="1" join="member" expected="member"/></status>'
DUMMY = b'<resources><primitive id="%s" class="ocf" provider="heartbeat" type="Dummy"/></resources>'
NO_FENCING = (
    b'<crm_config><cluster_property_set id="cib-bootstrap-options">'
    b'<nvpair id="s" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>'
)


def with_a_node() -> Document:
    document = empty_document()
    requests = [
        Request("modify", section=section, xml=xml, allow_create=True)
        for section, xml in (("crm_config", NO_FENCING), ("nodes", NODES), ("status", STATE))
    ]
    document.root.set("have-quorum", "1")
    apply_requests(document, requests)
    return document


class Bench:
    """A worker and what it said."""

    def __init__(self, command: list[str], work_limit_s: float = 60.0) -> None:
        self.document = with_a_node()
        self.said: list[Scheduled | ScheduleFailed] = []
        self.notes: list[Note] = []
        self._heard = asyncio.Event()
        self.worker = SchedulerProcess(
            self.document.to_compact_bytes, self._hear, self.notes.append, command, work_limit_s=work_limit_s
        )
        self.task = asyncio.create_task(self.worker.run())

    def _hear(self, event: Scheduled | ScheduleFailed) -> None:
        self.said.append(event)
        self._heard.set()

    async def ask(self, request: int) -> Scheduled | ScheduleFailed:
        self._heard.clear()
        self.worker.schedule(self.question(request))
        async with asyncio.timeout(120):
            await self._heard.wait()
        return self.said[-1]

    def question(self, request: int) -> ToPolicyEngine:
        document = self.document
        return ToPolicyEngine(request, 1_700_000_000, document.version, document.configuration_digest())

    async def close(self) -> None:
        self.task.cancel()
        await asyncio.gather(self.task, return_exceptions=True)

    def change(self, request: Request) -> Patch:
        patch = apply_requests(self.document, [request]).patch
        assert patch is not None
        return patch


def operations(event: Scheduled | ScheduleFailed) -> list[str]:
    assert isinstance(event, Scheduled)
    actions = [action for synapse in event.graph.synapses for action in synapse.actions]
    return sorted(action.task_key for action in actions if action.kind == "rsc_op")


def test_worker_schedules_the_cib_and_applies_patches() -> None:
    async def scenario() -> None:
        bench = Bench(REAL)
        assert operations(await bench.ask(1)) == []
        bench.worker.patched(bench.change(Request("modify", section="resources", xml=DUMMY % b"a")))
        assert operations(await bench.ask(2)) == ["a_monitor_0", "a_monitor_10000", "a_start_0"]
        bench.change(Request("modify", section="resources", xml=DUMMY % b"b"))
        bench.worker.replaced()
        tasks = ("monitor_0", "monitor_10000", "start_0")
        assert operations(await bench.ask(3)) == [f"{name}_{task}" for name in "ab" for task in tasks]
        assert bench.notes == []
        await bench.close()

    asyncio.run(scenario())


def test_lost_patch_fails_the_request_and_reloads_the_cib() -> None:
    async def scenario() -> None:
        bench = Bench(REAL)
        await bench.ask(1)
        bench.change(Request("modify", section="resources", xml=DUMMY % b"lost"))
        answer = await bench.ask(2)
        assert isinstance(answer, ScheduleFailed)
        assert "was requested" in answer.reason
        assert "lost_start_0" in operations(await bench.ask(3))
        await bench.close()

    asyncio.run(scenario())


def test_inapplicable_patch_fails_one_request_and_reloads_the_cib() -> None:
    async def scenario() -> None:
        bench = Bench(REAL)
        await bench.ask(1)
        bench.change(Request("modify", section="resources", xml=DUMMY % b"lost"))
        bench.worker.patched(bench.change(Request("modify", section="resources", xml=DUMMY % b"a")))
        assert isinstance(await bench.ask(2), ScheduleFailed)
        assert "a_start_0" in operations(await bench.ask(3))
        await bench.close()

    asyncio.run(scenario())


@pytest.mark.parametrize(
    ("program", "event"),
    [
        ("import sys; sys.exit(3)", "pengine.ended"),
        ("import os; os.read(0, 1); os.write(1, b'\\xff' * 2_000_000); os.read(0, 1)", "pengine.garbled"),
        ("import os; os.read(0, 1); os.write(1, b'x' * 100); os.read(0, 1)", "pengine.garbled"),
        ("import os\nwhile os.read(0, 65536): pass", "pengine.hangs"),
    ],
)
def test_every_request_is_answered_if_the_worker_dies_hangs_or_sends_garbage(program: str, event: str) -> None:
    async def scenario() -> None:
        bench = Bench([sys.executable, "-c", program], work_limit_s=1.0 if event == "pengine.hangs" else 60.0)
        answer = await bench.ask(7)
        assert isinstance(answer, ScheduleFailed)
        assert answer.request == 7
        assert event in [note.event for note in bench.notes]
        await bench.close()

    asyncio.run(scenario())


def test_large_worker_output_does_not_delay_shutdown() -> None:
    async def scenario() -> None:
        program = "import os\nos.read(0, 1)\nos.write(1, b'\\0' * 50_000_000)"
        bench = Bench([sys.executable, "-c", program])
        bench.worker.schedule(bench.question(1))
        await asyncio.sleep(0.5)
        async with asyncio.timeout(120):
            await bench.close()

    asyncio.run(scenario())
