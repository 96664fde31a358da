"""The controller's log, saved scheduler inputs, reconnecting client and validation thread."""

import asyncio
import bz2
import threading
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from cib.document import Document
from cib.replication.background_validation import BackgroundResult, DocumentRead, Examine, Examined, ReadDocument
from cib.values.parameter_digests import FEATURE_SET
from cib.values.validation_reports import Report
from crmd.daemon.cib_validation_thread import ValidationThread
from crmd.daemon.reconnecting_client import ReconnectingClient
from crmd.daemon.scheduler_input_files import InputFiles, as_input
from crmd.log import NoteLog
from ipc.log.log_file import LogFile
from ipc.log.record import Note


def test_verbose_messages_are_logged_only_in_debug_mode(tmp_path: Path) -> None:
    log = NoteLog(out=LogFile(tmp_path / "log"))
    log.note(Note("info", "cib.read", "read"))
    log.configure("n1", 0)
    log.note(Note("notice", "dc.elected", "n1 is DC now", {"view": 3}))
    log.configure("n1", 1)
    log.note(Note("info", "cib.sent", "sent"))
    log.close()
    lines = (tmp_path / "log").read_text().splitlines()
    assert [line.partition("] ")[2] for line in lines] == [
        "notice: n1 is DC now [dc.elected view=3]",
        "info: sent [cib.sent]",
    ]
    assert all(" n1 crmd[" in line for line in lines)


def test_inputs_are_numbered_by_transition_and_the_newest_are_kept(tmp_path: Path) -> None:
    directory = tmp_path / "pengine"
    assert InputFiles(directory).last_number() == 0
    kept = InputFiles(directory).keep(7, b"<cib a='1'/>", "input", 7, 2)
    features = f'crm_feature_set="{FEATURE_SET}"'
    assert bz2.decompress(kept.read_bytes()).decode() == f"<cib execution-date=\"7\" {features} a='1'/>"
    InputFiles(directory).keep(8, b"<cib/>", "error", 5, 2)
    for number in (9, 10):
        InputFiles(directory).keep(number, b"<cib/>", "input", 5, 2)
    assert {path.name for path in directory.glob("*.bz2")} == {"pe-error-8.bz2", "pe-input-9.bz2", "pe-input-10.bz2"}
    assert InputFiles(directory).last_number() == 10


def test_input_records_its_execution_time_and_keeps_its_feature_set() -> None:
    document = b'<?xml version="1.0"?>\n<cib epoch="1" execution-date="3" crm_feature_set="3.0.1"><status/></cib>'
    expected = b'<?xml version="1.0"?>\n<cib execution-date="8" epoch="1" crm_feature_set="3.0.1"><status/></cib>'
    assert as_input(document, 8) == expected
    assert as_input(b"no document", 8) == b"no document"


class Scripted:
    """A peer that says what it is told to, then ends."""

    def __init__(self, said: list[str]) -> None:
        self.said = said
        self.heard: list[int] = []
        self.closed = False

    def send(self, message: int, /) -> None:
        self.heard.append(message)

    async def events(self) -> AsyncIterator[str]:
        for text in self.said:
            yield text

    def close(self) -> None:
        self.closed = True


def test_client_reconnects_after_refusal_and_disconnect() -> None:
    peers = [Scripted(["a", "b"]), Scripted(["c"])]
    story: list[str] = []

    async def scenario() -> None:
        attempts: Iterator[OSError | Scripted] = iter([OSError("not there yet"), peers[0], peers[1]])
        done = asyncio.Event()

        async def connect() -> Scripted:
            it = next(attempts, None)
            if isinstance(it, Scripted):
                return it
            if isinstance(it, OSError):
                raise it
            done.set()
            await asyncio.Event().wait()
            raise AssertionError("waits for ever")

        def connected() -> None:
            story.append("up")
            link.send(len(story))

        link: ReconnectingClient[int, str] = ReconnectingClient(
            connect,
            connected=connected,
            received=story.append,
            gone=lambda: story.append("gone"),
        )
        link.send(99)
        task = asyncio.create_task(link.run())
        await done.wait()
        task.cancel()

    asyncio.run(scenario())
    assert story == ["up", "a", "b", "gone", "up", "c", "gone"]
    assert [peer.heard for peer in peers] == [[1], [5]]
    assert all(peer.closed for peer in peers)


def test_background_jobs_finish_in_order_without_blocking_the_loop() -> None:
    began, may_end = threading.Event(), threading.Event()

    def slow(_document: Document) -> tuple[Report, ...]:
        began.set()
        assert may_end.wait(60)
        return ()

    async def work() -> list[BackgroundResult]:
        done: list[BackgroundResult] = []
        ended = asyncio.Event()

        def post(event: BackgroundResult) -> None:
            done.append(event)
            if len(done) == 2:
                ended.set()

        worker = ValidationThread(slow, post, lambda error: pytest.fail(repr(error)))
        worker.put(Examine(1, b"<cib/>"))
        worker.put(ReadDocument(2, b"<cib"))
        assert await asyncio.to_thread(began.wait, 10)
        assert not done, "the loop turns while the work goes on"
        may_end.set()
        await asyncio.wait_for(ended.wait(), 10)
        worker.close()
        return done

    first, second = asyncio.run(work())
    assert isinstance(first, Examined)
    assert first.token == 1
    assert isinstance(second, DocumentRead)
    assert second.parts is None


def test_exception_in_a_background_job_is_reported() -> None:
    def broken(_document: Document) -> tuple[Report, ...]:
        raise RuntimeError("a defect")

    async def work() -> BaseException:
        told: asyncio.Future[BaseException] = asyncio.get_running_loop().create_future()
        worker = ValidationThread(broken, lambda event: pytest.fail(repr(event)), told.set_result)
        worker.put(Examine(1, b"<cib/>"))
        error = await asyncio.wait_for(told, 60)
        worker.close()
        return error

    assert str(asyncio.run(work())) == "a defect"
