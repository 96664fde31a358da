"""Fuzz targets for data received on sockets, after any TLS decryption."""

import asyncio
import io
import re
import socket
import time
from contextlib import suppress
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import msgspec

from tests.fuzz.target import fresh, seed, target


@cache
def _keys():
    from heartbeat.config.authkeys import parse_authkeys

    return parse_authkeys(b"auth 1\n1 sha256 a-secret\n", Path("authkeys")).keys


@target("nodes: membership", "nodes: sizes", "arbiter: question")
def datagram(data, scratch):
    """From anybody as it is, and sealed by somebody who has the key; to a node, and to the arbiter."""
    from heartbeat.crypto.datagram_auth import SALT_BYTES, DatagramOpener, DatagramRefused, DatagramSealer
    from heartbeat.messages import Member
    from heartbeat.network.packet_reader import PacketReader
    from heartbeat.tiebreak.arbiter_daemon import ArbiterServer

    sealed = DatagramSealer(_keys(), Member("text", 2), bytes(SALT_BYTES)).seal(data)
    for forged in (data, sealed[: len(data) % 64] + data):
        with suppress(DatagramRefused):
            DatagramOpener(_keys()).open(forged, "eth0")
            assert forged == sealed
    reader = PacketReader()
    with suppress(msgspec.MsgspecError):
        assert repr(reader.read("n2", DatagramOpener(_keys()).open(sealed, "eth0").payload)) == repr(
            reader.read("n2", data)
        )
    (scratch / "arbiter").unlink(missing_ok=True)
    ArbiterServer("third", scratch / "arbiter", _keys(), io.StringIO()).answer(sealed, "192.0.2.1")


@target()
def stream(data, scratch):
    """Frames are the same however they are cut, and nobody gets through the handshake without the key."""
    from heartbeat.crypto.stream_auth import NONCE_BYTES, HandshakeFailed, StreamHandshake
    from heartbeat.messages import Member
    from ipc.transport.framing import FrameReader, FrameTooLarge

    with suppress(FrameTooLarge):
        frames, reader = FrameReader(4096).feed(data), FrameReader(4096)
        assert [each for at in range(0, len(data), 3) for each in reader.feed(data[at : at + 3])] == frames
    handshake = StreamHandshake(_keys(), Member("n1", 1), bytes(NONCE_BYTES), None)
    with suppress(HandshakeFailed):
        handshake.receive_hello(data)
        handshake.verify_proof(data)
        raise AssertionError("it was let in")


@target("nodes: controllers", "daemons: controller to executor", "daemons: executor to", "tools: from the controller")
def messages(data, scratch):
    """Between daemons."""
    from crmd import peer_messages, wire
    from lrmd import wire as executor
    from pengine import wire as engine

    with suppress(peer_messages.PeerMessageError):
        peer_messages.encode(peer_messages.decode(data))
    with suppress(wire.MalformedClientMessage):
        wire.encode(wire.decode_reply(data))
    for decode in (executor.decode_from_controller, executor.decode_from_executor):
        with suppress(executor.MalformedExecutorMessage):
            decode(data)
    for decode in (engine.decode_request, engine.decode_reply):
        with suppress(engine.WireError):
            decode(data)


class _Client:
    """A connection to a daemon's socket by which the same comes twice."""

    def __init__(self, data, who):
        from ipc.access.peer_credentials import Credentials

        self.who, self.peer, self._frames = who, Credentials(1, 1000, 1000), [data, data]
        self.send = self.set_frame_limit = self.close = lambda *_: None

    async def receive(self):
        return self._frames.pop() if self._frames else None


def _never(*given, **named):
    raise AssertionError("a member of haclient has given an order")


@target("tools: to heartbeat", "daemons: to the supervisor", "daemons: controller to executor")
def local_sockets(data, scratch):
    """heartbeat.socket and lrmd.socket, for a member of haclient: he is answered, and orders nothing."""
    from heartbeat.daemon.control_socket import ControlSocket
    from ipc.access.permission_table import ClientCategory
    from ipc.files.node_directories import NodeDirectories
    from lrmd.agent_finder import AgentFinder
    from lrmd.agent_queries import ToolQueries
    from lrmd.client_connections import ExecutorClients

    def begin(run):
        assert run.user is not None
        return lambda: None

    async def ask():
        node = SimpleNamespace(queue_event=_never, apply_files=_never, status=dict, note=lambda note: None)
        await ControlSocket(node).serve(_Client(data, ClientCategory.MEMBER))
        finder = AgentFinder(NodeDirectories.from_environment(), scratch, {})
        questions = ToolQueries(finder, begin, lambda run: None, may_change_user=True)
        await ExecutorClients(_never, _never, questions, lambda note: None).serve(_Client(data, ClientCategory.MEMBER))

    asyncio.run(ask())


@target("tools: to the controller")
def controller(data, scratch):
    """What a tool asks at crmd.socket or the remote port: the controller goes on, with a CIB that can be read."""
    from cib.document import Document
    from crmd import messages, wire
    from tests.unit.crmd.stack import cib, dummy, running_cluster

    try:
        request = wire.decode_request(data)
    except wire.MalformedClientMessage:
        return
    changing = messages.ApplyCib, messages.UpdateAttribute, messages.CleanupResource, messages.ConfirmFenced
    asking = messages.QueryNode, messages.QueryPrivate, messages.FenceHistory, messages.WaitIdle, messages.Fence
    if isinstance(request, changing + asking):
        cluster = running_cluster("text", cib=cib(dummy("text-1"), nodes=("text",)))
        cluster.ask("text", request)
        cluster.run(300)
        Document.from_bytes(cluster.controller("text").document.to_bytes())


@target("tools: login")
def login(data, scratch):
    """The remote port, behind TLS."""
    from crmd.remote_access import session
    from crmd.remote_access.users import read_users
    from ipc.transport.framing import encode_frame

    class Outside:
        write = staticmethod(lambda data: None)
        get_extra_info = staticmethod(lambda name: Outside)
        getpeercert = staticmethod(lambda binary_form: b"a certificate that nobody knows")

    class NoPassword:
        async def matches(self, *given):
            return False

    async def knock():
        reader = asyncio.StreamReader()
        reader.feed_data(encode_frame(data))
        reader.feed_eof()
        await session.log_in(session.Streams(reader, Outside()), read_users(""), NoPassword(), 0)

    refusals = session.LoginRefused, session.FrameTooLarge, msgspec.DecodeError, EOFError
    with patch.object(session, "WRONG_LOGIN_PAUSE_S", 0), suppress(*refusals):
        asyncio.run(knock())
        raise AssertionError("it was let in")


@target("crmd.serving.remote_node_validation:RemoteNodeMessage")
def machine(data, scratch):
    """What a remote node says to a member, and a tool in a bundle to its host."""
    from crmd.serving.remote_node_validation import decode_from_machine
    from lrmd.containers.cluster_tool_proxy import read_request

    for read in (decode_from_machine, read_request):
        with suppress(ValueError):
            read(data)


def _joining():
    from manage.nodes.joining.messages import Admitted, File

    files = File("config", "ha.cf", seed("ha-cf/two-nodes"), 0o644), File("state", "secrets/a/b", b"c", 0o600)
    yield msgspec.msgpack.encode(Admitted(files))


@target("joining: ", made=_joining)
def joining(data, scratch):
    """From a stranger at the port, who is not let in; and to a new machine, which is as before when it gives up."""
    from ipc.files.node_directories import NodeDirectories
    from ipc.tool_error import Failure
    from ipc.transport.framing import encode_frame
    from manage.nodes.joining import connection, listener, messages, new_node_client
    from manage.nodes.joining.config_file_transfer import JoinFiles
    from manage.nodes.joining.invitation import Invitation

    class Secured(socket.socket):
        def getpeername(self):
            return "192.0.2.1", 1

    def line():
        near, far = socket.socketpair()
        far.sendall(encode_frame(data))
        return Secured(fileno=near.detach()), far

    node, directories = fresh(scratch), NodeDirectories.from_environment()
    context = SimpleNamespace(wrap_socket=lambda accepted, server_side: accepted)
    gate = listener.JoinListener(directories, Invitation(b"nobody guesses it", float("inf")), context)
    near, far = line()
    with far, patch.object(gate, "_visit", side_effect=AssertionError("it was let in")):
        gate._receive(near)  # noqa: SLF001
    near, far = line()
    with far, connection.InviterConnection(near) as host:
        try:
            answer = host.receive(messages.Admitted)
        except connection.JoinRefused, OSError, ValueError:
            return
    (node / "config" / "ha.cf").write_bytes(b"as before")
    files = JoinFiles(directories)
    with suppress(Failure), patch("heartbeat.corosync.config_files.DIRECTORY", node / "corosync"):
        try:
            files.put([new_node_client._with_local_interfaces(each, {"eth0": "ens3"}) for each in answer.files])  # noqa: SLF001
        finally:
            files.roll_back()
    assert (node / "config" / "ha.cf").read_bytes() == b"as before"


def _questions():
    from console.privileged.messages import Read

    for kind, name in (("list", "log"), ("log", "ha-log.1"), ("input", "pe-input-1.bz2"), ("clusters", "")):
        yield msgspec.msgpack.encode(Read(1, "text", kind, name))


@target("console.privileged.messages:Question", made=_questions)
def privileged(data, scratch):
    """What the console's process without rights asks the other one; the token `text` stands for a session of root."""
    from console.privileged import request_handler
    from console.privileged.controller_connections import Connections
    from console.privileged.logins import SessionManager
    from ipc.files.node_directories import NodeDirectories

    fresh(scratch)
    directories = NodeDirectories.from_environment()
    directories.remote.mkdir()
    people = SessionManager(directories.remote)
    people.make_key()
    token = people.enter(people.new_login_code(now := int(time.time())), now)
    data = data.replace(b"\xa5token\xa4text", b"\xa5token" + msgspec.msgpack.encode(token))

    async def wrong(*given):
        return False

    async def ask():
        door = request_handler.RequestHandler(
            people, Connections(directories.crmd_socket), directories, lambda note: None
        )
        near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with near, far, patch.object(asyncio, "create_task", lambda work: _noted(tasks, work)):
            far.send(data)
            far.shutdown(socket.SHUT_WR)
            await door.answer(near)
            await asyncio.gather(*tasks)

    tasks = []
    with (
        patch.object(request_handler, "WRONG_LOGIN_PAUSE_S", 0),
        patch.object(request_handler.PasswordCheck, "matches", wrong),
    ):
        asyncio.run(ask())


def _noted(tasks, work):
    """Nobody else would hear what a task raises."""
    tasks.append(asyncio.ensure_future(work))
    return tasks[-1]


@cache
def _browser(scratch):
    from console.web.application import application
    from console.web.local_login import LocalAuthenticator
    from console.web.security_middleware import RequestGuard
    from manage.frontend.cib_source import FileOrigin
    from manage.frontend.cluster_snapshot import SnapshotCache
    from manage.frontend.page_render_thread import PageThread
    from manage.health import assessment

    words = []
    entrance = LocalAuthenticator(
        SnapshotCache(FileOrigin(scratch / "console.xml", "now.xml"), assessment), "pk", words.append
    )
    cookie = entrance._enter(words[-1]).partition(";")[0]  # noqa: SLF001
    return RequestGuard(application(PageThread()), ["127.0.0.1:7630"], entrance), cookie, asyncio.new_event_loop()


@target()
def console(data, scratch):
    """`METHOD ADDRESS`, headers, an empty line and a body, from somebody who is logged in. None is a fault of ours."""
    from urllib.parse import unquote

    from ipc.tool_error import Failure
    from manage.common.crm_syntax_errors import LanguageError
    from tests.unit.console.clusters import SICK

    head, _, body = data.partition(b"\n\n")
    first, *lines = head.split(b"\n")
    asked = re.fullmatch(rb"(GET|POST|PUT|DELETE) (/[!->@-~]*)(?:\?([!-~]*))?", first)
    if asked is None or b"events" in asked[2]:  # the stream has no end
        return
    given = dict(found.groups() for line in lines if (found := re.fullmatch(rb"([a-z-]+): ([ -~\x80-\xff]*)", line)))
    (scratch / "console.xml").write_text(SICK)
    guard, cookie, loop = _browser(scratch)
    headers = {b"host": b"127.0.0.1:7630", b"cookie": cookie.encode(), b"sec-fetch-site": b"same-origin", **given}
    scope = {
        "type": "http", "method": asked[1].decode(), "path": unquote(asked[2].decode()), "raw_path": asked[2],
        "query_string": asked[3] or b"", "headers": [*headers.items()], "scheme": "http", "root_path": "",
        "server": ("127.0.0.1", 7630), "client": ("127.0.0.1", 1), "http_version": "1.1",
    }  # fmt: skip
    bodies = [body]

    async def receive():
        return {"type": "http.request", "body": bodies.pop()} if bodies else await asyncio.Future()

    async def send(message):
        assert all(b"\n" not in value and b"\r" not in value for _, value in message.get("headers", ()))

    async def here(apart, prepare):
        """What would be found out in a process of its own."""
        try:
            return prepare()()
        except LanguageError as error:
            raise Failure(1, str(error)) from None

    with patch("console.forked_worker.ForkedWorker.run", here):
        loop.run_until_complete(guard(scope, receive, send))
