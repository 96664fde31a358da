"""Client XPath expressions run in a resource-limited process, so they cannot block the controller."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

import pytest

from cib.access.acls import Subject
from cib.document import Document
from cib.errors import CibError
from cib.operations import read
from cib.requests import Request
from crmd.messages import ApplyCib, CibContent, ClientReply, ClientRequest, Done, Failed, QueryCib, QueryNode
from crmd.request_origin import Requester
from crmd.serving import api as client_api
from crmd.serving.api import ClientApi
from crmd.serving.xpath_query_process import QueryLimitExceeded, QueryProcesses
from crmd.wire import decode_reply, encode
from ipc.transport import unix_sockets

ELEMENTS = 2000
DOCUMENT = b"<cib>" + b"".join(b'<a id="x%d"/>' % number for number in range(ELEMENTS)) + b"</cib>"
FOR_EVER = "//*[count(//*[count(//*)>1])>1]"
"""Looks at 8 000 000 000 elements."""
LONGER = "//a[@id='x7' and count(//*)>1]"
"""Looks at 4 000 000."""


def answered(query: Request, **limits: float) -> bytes:
    async def ask() -> bytes:
        return await QueryProcesses(**limits).answer(query, "", DOCUMENT)  # type: ignore[arg-type]

    return asyncio.run(ask())


def test_result_matches_in_process_evaluation() -> None:
    query = Request("query", xpath=LONGER)
    assert answered(query) == read(Document.from_bytes(DOCUMENT), query, Subject("")) == b'<a id="x7"/>'
    with pytest.raises(CibError, match="//b matches nothing") as caught:
        answered(Request("query", xpath="//b"))
    assert caught.value.rc == 105


def test_slow_query_is_cancelled_and_names_the_limit() -> None:
    with pytest.raises(
        QueryLimitExceeded, match=r"took more than 0\.2 s of processor time and was cancelled"
    ) as caught:
        answered(Request("query", xpath=FOR_EVER), processor_s_max=0.2)
    assert caught.value.rc == 124


def test_query_over_the_memory_limit_is_cancelled() -> None:
    program = "import time; x = bytearray(300_000_000); time.sleep(600)"

    async def ask() -> None:
        processes = QueryProcesses(memory_max=100 << 20, command=[sys.executable, "-c", program])
        await processes.answer(Request("query", xpath="//a"), "", DOCUMENT)

    with pytest.raises(QueryLimitExceeded, match=r"took more than 10\d MiB of memory"):
        asyncio.run(ask())


def test_a_process_that_dies_is_an_error() -> None:
    async def ask() -> None:
        await QueryProcesses(command=[sys.executable, "-c", "raise SystemExit(3)"]).answer(
            Request("query"), "", DOCUMENT
        )

    with pytest.raises(CibError, match="exited with status 3"):
        asyncio.run(ask())


class Node:
    """A controller's client API with a real document; what would go to the controller is answered at once."""

    def __init__(self, directory: Path) -> None:
        self.document = Document.from_bytes(DOCUMENT)
        self.here: list[str] = []
        """Expressions that were evaluated in the event loop."""
        self.handed_over: list[ClientRequest] = []
        self._socket = directory / "crmd.socket"

    def read(self, query: Request, user: str) -> bytes:
        self.here += [query.xpath] if query.xpath else []
        return read(self.document, query, Subject.of(user))

    def part(self, user: str) -> None:
        return None

    def limits(self, user: str) -> bool:
        return False

    def version(self) -> tuple[int, int, int]:
        return (0, 1, 0)

    def run(self, scenario: Callable[[Callable[[], Awaitable[unix_sockets.Connection]]], Awaitable[None]]) -> None:
        """Let clients connect."""

        async def live() -> None:
            self._api = ClientApi(self, self._ask, self._none, lambda error: pytest.fail(str(error)))
            async with await self._api.listen(self._socket):
                await scenario(lambda: unix_sockets.connect(self._socket))

        asyncio.run(live())

    def _ask(self, client: int, request: ClientRequest, user: str, asker: Requester) -> None:
        self.handed_over.append(request)
        self._api.answer(client, Done(request.id))

    async def _none(self) -> tuple[()]:
        return ()


async def reply(connection: unix_sockets.Connection, request: ClientRequest) -> ClientReply:
    connection.send(encode(request))
    payload = await connection.receive()
    assert payload is not None
    return decode_reply(payload)


@pytest.mark.slow
def test_slow_query_does_not_block_other_clients(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_api, "QueryProcesses", partial(QueryProcesses, processor_s_max=2.0))
    monkeypatch.setattr("crmd.serving.xpath_query_process.ELAPSED_S_MAX", 900.0)
    node = Node(tmp_path)

    async def scenario(connect: Callable[[], Awaitable[unix_sockets.Connection]]) -> None:
        reader, other = await connect(), await connect()
        waiting = asyncio.create_task(reply(reader, QueryCib(1, FOR_EVER)))
        answers = 0
        while not waiting.done():
            assert await reply(other, QueryCib(2, "//a[@id='x7']")) == CibContent(2, b'<a id="x7"/>')
            answers += 1
        assert answers > 10
        failed = await waiting
        assert isinstance(failed, Failed)
        assert (failed.rc, "processor time" in failed.text) == (124, True)
        assert await reply(reader, QueryCib(3, LONGER)) == CibContent(3, b'<a id="x7"/>')
        reader.close()
        other.close()

    node.run(scenario)
    assert set(node.here) == {"//a[@id='x7']"}


def test_write_with_an_expensive_xpath_is_rejected_before_execution(tmp_path: Path) -> None:
    node = Node(tmp_path)

    async def scenario(connect: Callable[[], Awaitable[unix_sockets.Connection]]) -> None:
        tool = await connect()
        for request in (
            ApplyCib(1, (Request("delete", xpath="//b"), Request("delete", xpath=FOR_EVER))),
            QueryNode(2, "n2", Request("query", xpath=FOR_EVER)),
        ):
            failed = await reply(tool, request)
            assert isinstance(failed, Failed)
            assert failed.rc == 124
            assert FOR_EVER in failed.text
        for number, xpath in enumerate(("//a[@id='x7']", "//a[", "")):
            assert await reply(tool, ApplyCib(number, (Request("delete", xpath=xpath),))) == Done(number)
        tool.close()

    node.run(scenario)
    assert len(node.handed_over) == 3
