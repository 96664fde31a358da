"""The controller's client socket, tested with real clients, the real server and a fake controller."""

import asyncio
import os
import socket
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from msgspec import msgpack
from msgspec.structs import replace

from cib.access.user_permission_summary import Part
from cib.errors import AccessDeniedError, NotFoundError
from cib.requests import Request
from crmd.client import Client, ClientError, NotConnected, WatchEvent
from crmd.messages import (
    ApplyCib,
    CibApplied,
    CibChanged,
    CibContent,
    ClientRequest,
    ClusterState,
    Divergence,
    Done,
    Failed,
    Subscribe,
    UpdateAttribute,
    WaitIdle,
)
from crmd.request_origin import Requester
from crmd.serving.api import MAX_OUTSTANDING, ClientApi
from crmd.serving.listener import program_at, program_of
from crmd.serving.subscription import BEHIND_BYTES_MAX
from crmd.wire import decode_reply, encode
from ipc.files.node_directories import NodeDirectories
from ipc.transport import unix_sockets
from ipc.transport.blocking_client import BlockingConnection

ROOT = Path(__file__).parents[4]
STATE = ClusterState(0, "n1", "n1", "S_IDLE", 3, ("n1", "n2"), True, "majority", True, (0, 5, 1), idle=True)
MYSELF = "root" if os.geteuid() == 0 else ""
"""As the CIB keeps who changed it."""
KEPT = Divergence("state/cib/set-aside-1.xml", (0, 4, 0), "abc", "another history was made with a later quorum", 7)


class Replica:
    """A CIB of one element, of which those for whom access lists hold may read another one."""

    def __init__(self) -> None:
        self.limited: set[str] = set()

    def read(self, query: Request, user: str) -> bytes:
        if user == "blind-user":
            raise AccessDeniedError("the access lists do not let user blind-user read anything of the CIB")
        if user in self.limited:
            return b"<part/>"
        if query.xpath == "//nothing":
            raise NotFoundError("nothing matches //nothing")
        if query.xpath == "//defect":
            raise ZeroDivisionError
        return b"<cib/>" if not query.xpath else b"<match/>"

    def limits(self, user: str) -> bool:
        return user in self.limited

    def part(self, user: str) -> Part | None:
        return Part() if user in self.limited else None

    def version(self) -> tuple[int, int, int]:
        return (0, 5, 1)


class Node:
    """The server, and a controller that answers some requests at once and others never."""

    def __init__(self, directories: NodeDirectories) -> None:
        self.directories = directories
        self.asked: list[tuple[ClientRequest, str]] = []
        self.programs: set[str] = set()
        self.defects: list[Exception] = []
        self.replica = Replica()
        self.notes = []
        self.api = ClientApi(self.replica, self._ask, self._kept, self.defects.append, self.notes.append)

    def _ask(self, client: int, request: ClientRequest, user: str, asker: Requester) -> None:
        self.programs.add(asker.program)
        self.asked.append((request, user))
        match request:
            case ApplyCib(requests=requests) if requests[0].op == "erase":
                self.api.answer(client, Failed(request.id, 106, "no quorum", ("ask again later",)))
            case ApplyCib():
                self.api.answer(client, CibApplied(request.id, (0, 6, 0), 2, 2))
            case UpdateAttribute(name=name):
                self.api.answer(client, Done(request.id, name))
            case _:
                pass

    async def _kept(self) -> tuple[Divergence, ...]:
        return (KEPT,)

    def run[T](self, body: Callable[[], T]) -> T:
        """Serve while `body` runs in a thread."""

        async def both() -> T:
            async with await self.api.listen(self.directories.crmd_socket):
                return await asyncio.to_thread(body)

        return asyncio.run(both())


@pytest.fixture
def node(tmp_path: Path) -> Node:
    it = Node(NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path))
    it.api.state_changed(STATE)
    return it


def test_local_queries_bypass_the_controller(node: Node) -> None:
    def body() -> None:
        with Client.connect(node.directories) as client:
            assert client.query() == b"<cib/>"
            assert client.query("//match") == b"<match/>"
            assert client.state().dc == "n1"
            assert client.divergences() == (KEPT,)

    node.run(body)
    assert node.asked == []


def test_cib_error_reaches_the_client_with_its_exit_code(node: Node) -> None:
    def body() -> None:
        with Client.connect(node.directories) as client, pytest.raises(ClientError, match="nothing matches") as caught:
            client.query("//nothing")
        assert caught.value.rc == 105

    node.run(body)


def test_write_reaches_the_controller_and_returns_the_version(node: Node) -> None:
    def body() -> None:
        with Client.connect(node.directories) as client:
            assert client.apply([Request("create", "resources", xml=b"<primitive/>")]).version == (0, 6, 0)
            with pytest.raises(ClientError) as caught:
                client.apply([Request("erase")], force=True)
            assert (caught.value.rc, caught.value.details) == (106, ("ask again later",))

    node.run(body)
    assert [user for _, user in node.asked] == [MYSELF, MYSELF]
    assert node.programs == {program_at(os.getpid())}


def test_client_is_named_after_its_script() -> None:
    assert program_of(["/opt/x/bin/python3", "-I", "/opt/x/bin/crm", "status"]) == "crm"
    assert program_of(["python", "-m", "lab.demo"]) == "lab.demo"
    assert program_of(["/usr/bin/some-tool", "argument"]) == "some-tool"
    assert program_of([""]) == "tool"


async def subscribed(node: Node) -> AsyncIterator[WatchEvent]:
    connection = await unix_sockets.connect(node.directories.crmd_socket)
    try:
        connection.send(encode(Subscribe(1)))
        while (payload := await connection.receive()) is not None:
            if isinstance(reply := decode_reply(payload), WatchEvent):
                yield reply
    finally:
        connection.close()


def test_watch_sends_a_snapshot_and_then_changes(node: Node) -> None:
    loop_calls: list[Callable[[], None]] = [
        lambda: node.api.patched(lambda: b"<diff/>", (0, 5, 2)),
        lambda: node.api.replaced(),
    ]

    async def watch() -> list[WatchEvent]:
        seen: list[WatchEvent] = []
        async with await node.api.listen(node.directories.crmd_socket):
            async for event in subscribed(node):
                seen.append(event)
                if len(seen) >= 2 and loop_calls:
                    loop_calls.pop(0)()
                if len(seen) == 5:
                    break
        return seen

    assert asyncio.run(watch()) == [
        replace(STATE, id=1),
        CibContent(1, b"<cib/>"),
        CibChanged(1, b"<diff/>", (0, 5, 2)),
        CibChanged(1, b"", (0, 5, 1)),
        CibContent(1, b"<cib/>"),
    ]


def test_stalled_watcher_is_bounded_and_delays_no_other_client(node: Node) -> None:
    """It misses patches and gets the document as it is when it reads again; others see every change at once."""
    patch = bytes(1024 * 1024)
    changes = 60

    async def watch() -> tuple[list[int], list[WatchEvent]]:
        async with await node.api.listen(node.directories.crmd_socket):
            slow = await unix_sockets.connect(node.directories.crmd_socket)
            slow.send(encode(Subscribe(7)))
            quick = subscribed(node)
            await anext(quick)
            await anext(quick)
            seen: list[int] = []
            for number in range(changes):
                node.api.patched(lambda: patch, (0, 5, number))
                async with asyncio.timeout(60):
                    event = await anext(quick)
                assert isinstance(event, CibChanged)
                seen.append(event.version[2])
            late: list[WatchEvent] = []
            while len(late) < 2 or late[-1] != CibContent(7, b"<cib/>") or len(late) == 2:
                payload = await slow.receive()
                assert payload is not None
                late.append(decode_reply(payload))  # type: ignore[arg-type]
            slow.close()
            return seen, late

    seen, late = asyncio.run(watch())
    assert seen == list(range(changes))
    patches = [event for event in late if isinstance(event, CibChanged)]
    assert len(patches) <= BEHIND_BYTES_MAX // len(patch) + 3, "no more than that waited for it"
    assert patches[-1] == CibChanged(7, b"", (0, 5, 1)), "what it missed is replaced by the whole"


def test_blocking_watch_fails_when_the_controller_exits(node: Node) -> None:
    watched: Iterator[WatchEvent] | None = None

    def body() -> Iterator[WatchEvent]:
        it = Client.connect(node.directories).watch()
        assert isinstance(next(it), ClusterState)
        assert isinstance(next(it), CibContent)
        return it

    watched = node.run(body)
    with pytest.raises(NotConnected):
        next(watched)


def test_shutdown_with_connected_clients_is_not_an_internal_error(node: Node) -> None:
    errors: list[dict[str, object]] = []

    async def live() -> Client:
        asyncio.get_running_loop().set_exception_handler(lambda _loop, context: errors.append(context))
        server = await node.api.listen(node.directories.crmd_socket)
        client = await asyncio.to_thread(Client.connect, node.directories)
        await asyncio.to_thread(client.state)
        server.close()
        return client

    with asyncio.run(live()):
        assert errors == []


def test_client_without_a_controller_prints_advice_and_exits_with_102(tmp_path: Path) -> None:
    nowhere = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)
    with pytest.raises(NotConnected, match="is it started") as caught:
        Client.connect(nowhere)
    assert caught.value.rc == 102


def test_client_suggests_wait_for_startup_while_the_node_starts(tmp_path: Path) -> None:
    here = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)
    with socket.socket(socket.AF_UNIX) as heartbeat:
        heartbeat.bind(str(here.heartbeat_socket))
        heartbeat.listen()
        with pytest.raises(NotConnected, match="the node is starting or stopping; run 'crm cluster wait_for_startup'"):
            Client.connect(here)


def test_controller_reports_that_its_state_is_not_yet_known(tmp_path: Path) -> None:
    starting = Node(NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path))

    def body() -> None:
        with Client.connect(starting.directories) as client, pytest.raises(ClientError, match="is starting"):
            client.state()

    starting.run(body)


@pytest.mark.parametrize(
    ("frame", "number"),
    [
        (b"", 0),
        (b"\xc1", 0),
        (msgpack.encode({"type": "Nonsense", "id": 7}), 7),
        (msgpack.encode({"type": "QueryCib"}), 0),
        (msgpack.encode({"type": "QueryCib", "id": "x"}), 0),
        (msgpack.encode({"type": "ApplyCib", "id": 9, "requests": [{"type": "Request", "op": "destroy"}]}), 9),
        (msgpack.encode([1, 2, 3]), 0),
    ],
)
def test_invalid_frame_is_rejected_and_the_connection_stays_open(node: Node, frame: bytes, number: int) -> None:
    def body() -> None:
        with closing(BlockingConnection(node.directories.crmd_socket, 5)) as connection:
            connection.send(frame)
            reply = msgpack.decode(connection.receive())
            assert isinstance(reply, dict)
            assert (reply["type"], reply["rc"], reply["id"]) == ("Failed", 76, number)
            connection.send(msgpack.encode({"type": "QueryCib", "id": 1}))
            assert msgpack.decode(connection.receive()) == {"type": "CibContent", "id": 1, "xml": b"<cib/>"}

    node.run(body)


def test_pending_requests_per_connection_are_limited(node: Node) -> None:
    def body() -> None:
        with closing(BlockingConnection(node.directories.crmd_socket, 5)) as connection:
            for number in range(MAX_OUTSTANDING + 1):
                connection.send(encode(WaitIdle(number + 1, 1000)))
            reply = msgpack.decode(connection.receive())
            assert isinstance(reply, dict)
            assert (reply["type"], reply["id"]) == ("Failed", MAX_OUTSTANDING + 1)

    node.run(body)
    assert len(node.asked) == MAX_OUTSTANDING


def test_internal_error_closes_only_the_affected_connection(node: Node) -> None:
    def body() -> None:
        with Client.connect(node.directories) as other, Client.connect(node.directories) as client:
            with pytest.raises(NotConnected, match="closed the connection"):
                client.query("//defect")
            assert other.query() == b"<cib/>"

    node.run(body)
    assert [type(error) for error in node.defects] == [ZeroDivisionError]


@pytest.fixture
def as_alice(monkeypatch: pytest.MonkeyPatch) -> None:
    """Who connects is alice of the group staff, for whom access lists hold."""

    async def alice(_: int, *, trusted: bool) -> tuple[str, str]:
        return "alice", "alice:staff"

    monkeypatch.setattr("crmd.serving.listener.account_of", alice)


@pytest.mark.usefixtures("as_alice")
def test_restricted_user_reads_a_filtered_cib_and_cannot_impersonate(node: Node) -> None:
    node.replica.limited = {"alice:staff"}

    def body() -> None:
        with Client.connect(node.directories, user="root") as client:
            assert client.query() == b"<part/>"
            client.apply([Request("bump")])

    node.run(body)
    assert [user for _, user in node.asked] == ["alice:staff"]


def test_root_can_act_for_another_user(node: Node) -> None:
    node.replica.limited = {"unknown-here"}

    def body() -> None:
        with Client.connect(node.directories, user="unknown-here") as client:
            assert client.query() == b"<part/>"
            client.apply([Request("bump")])
            client.update_attribute("standby", "on")
        with Client.connect(node.directories, user="hacluster") as client:
            assert client.query() == b"<cib/>"
        with Client.connect(node.directories, user="blind-user") as client, pytest.raises(ClientError) as caught:
            client.query()
        assert caught.value.rc == 4

    node.run(body)
    assert [user for _, user in node.asked] == ["unknown-here", "unknown-here"]


@pytest.mark.usefixtures("as_alice")
def test_restricted_watcher_gets_the_filtered_cib_instead_of_patches(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("crmd.serving.subscription.PART_PAUSE_S", 0.01)
    node.replica.limited = {"alice:staff"}

    async def watch() -> list[WatchEvent]:
        seen: list[WatchEvent] = []
        async with await node.api.listen(node.directories.crmd_socket):
            async for event in subscribed(node):
                seen.append(event)
                if len(seen) == 2:
                    # Two changes that come together are told once; lists that are taken away are noticed.
                    node.api.patched(lambda: b"<diff/>", (0, 5, 2))
                    node.replica.limited = set()
                    node.api.patched(lambda: b"<diff/>", (0, 5, 3))
                if len(seen) == 4:
                    node.api.patched(lambda: b"<diff/>", (0, 5, 4))
                if len(seen) == 5:
                    break
        return seen

    assert asyncio.run(watch()) == [
        replace(STATE, id=1),
        CibContent(1, b"<part/>", Part()),
        CibChanged(1, b"", (0, 5, 1)),
        CibContent(1, b"<cib/>"),
        CibChanged(1, b"<diff/>", (0, 5, 4)),
    ]


def test_repeated_denied_reads_are_logged_once(node: Node) -> None:
    def body() -> None:
        for _ in range(10):
            with Client.connect(node.directories, user="blind-user") as client, pytest.raises(ClientError):
                client.query()

    node.run(body)
    assert ["may not read" in note.text for note in node.notes] == [True]


def test_watch_without_read_access_fails_with_the_reason(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    async def nobody(_: int, *, trusted: bool) -> tuple[str, str]:
        return "blind-user", "blind-user"

    monkeypatch.setattr("crmd.serving.listener.account_of", nobody)

    def body() -> None:
        with Client.connect(node.directories) as client, pytest.raises(ClientError, match="user blind-user") as caught:
            next(client.watch())
        assert caught.value.rc == 4

    node.run(body)
