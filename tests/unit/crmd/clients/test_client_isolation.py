"""A user who exhausts a quota on the controller's socket does not affect other users."""

import asyncio
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from cib.requests import Request
from crmd.client import Client, ClientError
from crmd.messages import ApplyCib, CibContent, ClientReply, QueryCib, Subscribe, WaitIdle
from crmd.serving.api import LARGE_BYTES, MAX_OUTSTANDING
from crmd.serving.client_quotas import CONNECTIONS_MAX, OPEN_OF_ONE_MAX, UNREAD_OF_ONE_MAX
from crmd.wire import decode_reply, encode
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.transport.blocking_client import BlockingConnection, Unreachable
from tests.unit.crmd.clients.test_client_api import STATE, Node

READER = 54321
"""A user that no machine has."""
OF_ONE = CONNECTIONS_MAX // 8
AS_READER = f"""
import os, socket, sys
from crmd.client import Client, ClientError
from ipc.files.node_directories import NodeDirectories
os.chdir(sys.argv[1])
os.setgroups([])
os.setgid({READER})
os.setuid({READER})
"""
HOLD = """
held = []
for _ in range(int(sys.argv[2])):
    held.append(socket.socket(socket.AF_UNIX))
    held[-1].connect("crmd.socket")
print("held", flush=True)
sys.stdin.read()
"""
ASK = """
try:
    with Client.connect(NodeDirectories.from_environment({"PACEKEEPER_RUN_DIR": "."})) as client:
        print(client.state().dc)
except ClientError as error:
    print(error.rc, error.text)
"""


class Logged(Node):
    """A node whose notes are kept."""

    def __init__(self, directories: NodeDirectories) -> None:
        super().__init__(directories)
        self.notes: list[Note] = []
        self.api = type(self.api)(self.replica, self._ask, self._kept, self.defects.append, self.notes.append)
        self.api.state_changed(STATE)

    def run_for_all(self, body: Callable[[], None]) -> None:
        """As `run`, with a socket that everybody may open."""

        def opened() -> None:
            self.directories.crmd_socket.chmod(0o666)
            self.directories.run.chmod(0o711)
            body()

        self.run(opened)


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Logged:
    monkeypatch.setattr("ipc.transport.unix_sockets.may_enter", lambda _who, _door: True)
    return Logged(NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path))


@pytest.fixture
def limited(monkeypatch: pytest.MonkeyPatch) -> None:
    """Whoever runs the test has a share like everybody else."""
    monkeypatch.setattr("crmd.serving.listener.trusted_accounts", frozenset)


def as_reader(node: Node, program: str, *arguments: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-c", AS_READER + program, str(node.directories.run), *arguments]
    pipe = subprocess.PIPE
    return subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, cwd=Path(__file__).parents[4])


@contextmanager
def holding(node: Node, count: int) -> Iterator[int]:
    """The reader has opened so many connections, and says nothing on any; the number of the process."""
    with as_reader(node, HOLD, str(count)) as holder:
        assert holder.stdin is not None
        assert holder.stdout is not None
        assert holder.stdout.readline() == "held\n"
        yield holder.pid
        holder.stdin.close()


def asked_by_reader(node: Node) -> str:
    with as_reader(node, ASK) as tool:
        return tool.communicate(timeout=30)[0]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
def test_user_at_the_connection_limit_is_rejected_and_root_is_unaffected(node: Logged) -> None:
    def body() -> None:
        with holding(node, CONNECTIONS_MAX + 3) as pid:
            for _ in range(20):
                with Client.connect(node.directories) as client:
                    assert client.state().dc == "n1"
            said = asked_by_reader(node)
            assert said.startswith(f"{exit_codes.TRY_AGAIN} this user has reached the limit of {OF_ONE} connections"), (
                said
            )
            (note,) = [note for note in node.notes if note.event == "tool.no_room"]
            assert note.level == "warning"
            assert f"uid{READER}" in note.text
            assert note.fields | {"program": ""} == {
                "user": f"uid{READER}", "door": "crmd.socket", "uid": READER, "pid": pid, "program": "",
            }  # fmt: skip
        assert asked_by_reader(node) == "n1\n"

    node.run_for_all(body)
    assert not node.defects


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
def test_silent_connections_are_evicted_after_a_delay(node: Logged, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("crmd.serving.client_quotas.SILENT_S", 0.0)

    def body() -> None:
        with holding(node, OF_ONE):
            assert asked_by_reader(node) == "n1\n"

    node.run_for_all(body)


def asks(node: Node, *requests: QueryCib | Subscribe | WaitIdle | ApplyCib) -> BlockingConnection:
    connection = BlockingConnection(node.directories.crmd_socket, 0.3)
    for request in requests:
        connection.send(encode(request))
    return connection


def answer(connection: BlockingConnection, timeout_s: float = 10) -> ClientReply:
    connection.set_timeout(timeout_s)
    return decode_reply(connection.receive())


@pytest.mark.usefixtures("limited")
def test_rejection_is_sent_as_a_reply_to_released_clients(node: Logged) -> None:
    """It heeds no answer but the one of its number."""

    def body() -> None:
        with ExitStack() as stack:
            for _ in range(OF_ONE):
                stack.enter_context(Client.connect(node.directories)).state()
            with closing(asks(node, QueryCib(17))) as refused:
                reply = answer(refused)
                assert (reply.id, getattr(reply, "rc", None)) == (17, exit_codes.TRY_AGAIN)
            with pytest.raises(ClientError, match="this user has reached the limit") as caught:
                Client.connect(node.directories).query()
            assert caught.value.rc == exit_codes.TRY_AGAIN

    node.run(body)


@pytest.mark.usefixtures("limited")
def test_unread_replies_use_bounded_memory(node: Logged, monkeypatch: pytest.MonkeyPatch) -> None:
    size, count = 4 * 1024 * 1024, 40
    monkeypatch.setattr(node.replica, "read", lambda _query, _user: bytes(size))

    def is_answered(connection: BlockingConnection) -> bool:
        with socket.socket(fileno=os.dup(connection.fileno())) as peeking:
            peeking.setblocking(False)
            try:
                return bool(peeking.recv(1, socket.MSG_PEEK))
            except BlockingIOError:
                return False

    def body() -> None:
        with ExitStack() as stack:
            tools = [
                stack.enter_context(closing(asks(node, QueryCib(1) if number % 2 else Subscribe(1))))
                for number in range(count)
            ]
            with Client.connect(node.directories) as other:
                assert other.state().dc == "n1", "short answers are given all the same"
            asked = [tool for number, tool in enumerate(tools) if number % 2]
            assert sum(map(is_answered, tools)) <= UNREAD_OF_ONE_MAX // size + 2
            for tool in tools:
                if tool not in asked:
                    tool.close()
            with ThreadPoolExecutor(len(asked)) as readers:
                contents = list(readers.map(answer, asked))
            assert contents == [CibContent(1, bytes(size))] * len(asked), "whoever reads gets it, when it is his turn"

    node.run(body)


@pytest.mark.usefixtures("limited")
def test_requests_from_closed_connections_count_until_answered(node: Logged) -> None:
    def body() -> None:
        for _ in range(OPEN_OF_ONE_MAX // MAX_OUTSTANDING):
            waits = [WaitIdle(number, 1000) for number in range(1, MAX_OUTSTANDING + 1)]
            with closing(asks(node, *waits)) as tool, pytest.raises(TimeoutError):
                answer(tool, 0.3)
        with closing(asks(node, WaitIdle(1, 1000))) as tool:
            reply = answer(tool)
        assert "this user has 256 unanswered requests" in getattr(reply, "text", "")

    node.run(body)
    assert len(node.asked) == OPEN_OF_ONE_MAX


@pytest.mark.usefixtures("limited")
def test_only_one_large_request_per_user_is_in_memory(node: Logged) -> None:
    large = ApplyCib(1, (Request("create", "resources", xml=bytes(LARGE_BYTES * 8)),))

    def body() -> None:
        with closing(asks(node)) as begun, socket.socket(fileno=os.dup(begun.fileno())) as raw:
            raw.sendall((LARGE_BYTES * 8).to_bytes(4, "big") + b"x")
            with Client.connect(node.directories) as other:
                other.apply([Request("bump")])
            second = BlockingConnection(node.directories.crmd_socket, 0.3)
            with pytest.raises(Unreachable, match="timed out"):
                second.send(encode(large))
            second.close()
        with Client.connect(node.directories) as other:
            assert other.apply(large.requests).version == (0, 6, 0)

    node.run(body)


def test_internal_error_on_accept_closes_only_that_connection(node: Logged, monkeypatch: pytest.MonkeyPatch) -> None:
    def body() -> None:
        with monkeypatch.context() as patched:
            patched.setattr("crmd.serving.listener.program_at", lambda _: 1 // 0)
            with pytest.raises(ClientError):
                Client.connect(node.directories).state()
        assert Client.connect(node.directories).state().dc == "n1"

    node.run(body)
    assert [type(error) for error in node.defects] == [ZeroDivisionError]


def test_flooding_connection_does_not_starve_others(node: Logged) -> None:
    async def scenario() -> int:
        async with await node.api.listen(node.directories.crmd_socket):
            reader, writer = await asyncio.open_unix_connection(str(node.directories.crmd_socket))
            frame = encode(QueryCib(1))
            writer.write((len(frame).to_bytes(4, "big") + frame) * 1000)
            turns = 0
            async with asyncio.timeout(20):
                received = 0
                expected = len(encode(CibContent(1, b"<cib/>"))) + 4
                while received < 1000 * expected:
                    received += len(await reader.read(expected))
                    turns += 1
            writer.close()
            return turns

    assert asyncio.run(scenario()) > 100
