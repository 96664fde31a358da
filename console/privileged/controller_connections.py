"""Controller connections that act as a logged-in user and are closed when the session ends."""

from __future__ import annotations

import asyncio
import math
import select
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from cib.tree.xml import parse
from console.privileged.sessions import LoginSession
from crmd.client import Client
from crmd.client_errors import ClientError
from crmd.messages import (
    ActFor,
    Done,
    Failed,
)
from crmd.serving.read_only_requests import only_reads
from crmd.wire import MalformedClientMessage, decode_reply, decode_request, encode
from ipc import exit_codes
from ipc.transport import unix_sockets
from ipc.transport.blocking_client import DaemonUnreachable, FramedSocket

CONNECTIONS_MAX = 256
PROGRAM = "console"
"""The client name recorded in the CIB and the log for changes made through the console."""
ANSWER_S = 10.0
NAME_KEPT_S, NAME_WAIT_S = 10.0, 1.0
"""The cache lifetime and timeout for the cluster name, which unauthenticated clients can request."""


class Connections:
    """Tracks the controller connections that the privileged process has passed to the web process.

    Both processes share each socket, so shutting it down here also disconnects the web process.
    """

    def __init__(self, controller: Path) -> None:
        self._controller = controller
        self._given: list[tuple[LoginSession, socket.socket]] = []
        self._passing: set[asyncio.Task[None]] = set()
        self._name, self._name_at = "", -math.inf
        self._naming = asyncio.Lock()

    async def cluster_name(self) -> str:
        """Return the cached cluster name, or "" if it is unknown or not set."""
        async with self._naming:
            if time.monotonic() - self._name_at > NAME_KEPT_S:
                with suppress(ClientError, OSError):
                    self._name = await asyncio.to_thread(self._ask_name)
                self._name_at = time.monotonic()
        return self._name

    def _ask_name(self) -> str:
        """Query the controller for the cluster name. Raises ClientError or OSError."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connected:
            connected.settimeout(NAME_WAIT_S)
            connected.connect(str(self._controller))
            options = Client(lambda: FramedSocket(connected), NAME_WAIT_S).query(section="crm_config")
        pair = parse(options, "the CIB").find(".//nvpair[@name='cluster-name']")
        return pair.get("value", "") if pair is not None else ""

    async def make(self, session: LoginSession, address: str, *, is_limited: bool) -> socket.socket:
        """Open a connection with the user's permissions, limited to reads for a read-only session.

        Raises ClientError.
        """
        if len(self._given) >= CONNECTIONS_MAX:
            raise ClientError(
                exit_codes.TRY_AGAIN, f"the console has reached its limit of {CONNECTIONS_MAX} cluster connections"
            )
        connected = await asyncio.to_thread(self._connect, ActFor(0, session.user, PROGRAM, address, is_limited))
        if session.looks_only:
            controller, (ours, connected) = connected, socket.socketpair()
            task = asyncio.create_task(proxy_read_only(ours, controller))
            self._passing.add(task)
            task.add_done_callback(self._passing.discard)
        self._given.append((session, connected))
        return connected

    def _connect(self, user: ActFor) -> socket.socket:
        """Open a controller connection that has the permissions of `user`.

        Connecting and setting the user can each block for up to ANSWER_S seconds.
        """
        connected = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            connected.settimeout(ANSWER_S)
            connected.connect(str(self._controller))
            framed = FramedSocket(connected)
            framed.send(encode(user))
            answer = decode_reply(framed.receive())
        except (OSError, MalformedClientMessage) as error:
            connected.close()
            reason = getattr(error, "strerror", None) or str(error)
            raise ClientError(exit_codes.DISCONNECT, str(DaemonUnreachable(self._controller, reason))) from error
        if not isinstance(answer, Done):
            connected.close()
            text = (
                answer.text
                if isinstance(answer, Failed)
                else (f"unexpected reply from the controller: {type(answer).__name__}")
            )
            raise ClientError(exit_codes.TRY_AGAIN, text)
        connected.settimeout(None)
        return connected

    def prune(self, may_stay: Callable[[LoginSession], bool]) -> None:
        """Shut down the connections of invalid sessions, and drop closed connections."""
        for session, connected in self._given:
            if not may_stay(session):
                _end(connected)
        self._given = [(session, connected) for session, connected in self._given if not _is_over(connected)]

    def end_all(self) -> None:
        """Close all connections after the web process has exited."""
        for _, connected in self._given:
            _end(connected)
            connected.close()
        self._given.clear()


def _end(connected: socket.socket) -> None:
    with suppress(OSError):  # The controller has already closed the connection.
        connected.shutdown(socket.SHUT_RDWR)


def _is_over(connected: socket.socket) -> bool:
    """Return whether either side has shut down a connection, and close the socket if so."""
    poll = select.poll()
    poll.register(connected, select.POLLRDHUP)
    over = bool(poll.poll(0))
    if over:
        connected.close()
    return over


# A proxy that makes a controller connection read-only, regardless of the user's permissions.


_REFUSED = "this session is read-only"


async def proxy_read_only(outside: socket.socket, controller: socket.socket) -> None:
    """Forward read requests to the controller and reject all others.

    Close both sockets when either side disconnects.
    """
    near, far = await _connection(outside), await _connection(controller)
    passing = [asyncio.create_task(_pass_requests(near, far)), asyncio.create_task(_pass_answers(far, near))]
    try:
        await asyncio.wait(passing, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in passing:
            task.cancel()
        await asyncio.gather(*passing, return_exceptions=True)
        near.close()
        far.close()


async def _connection(connected: socket.socket) -> unix_sockets.Connection:
    return unix_sockets.Connection(*await asyncio.open_unix_connection(sock=connected))


async def _pass_requests(near: unix_sockets.Connection, far: unix_sockets.Connection) -> None:
    with suppress(MalformedClientMessage):  # A malformed request ends the connection.
        while (payload := await near.receive()) is not None:
            request = decode_request(payload)
            if only_reads(request):
                far.send(payload)
                await far.drain()
            else:
                near.send(encode(Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, _REFUSED)))


async def _pass_answers(far: unix_sockets.Connection, near: unix_sockets.Connection) -> None:
    while (payload := await far.receive()) is not None:
        near.send(payload)
        await near.drain()
