"""asyncio Unix stream sockets that carry frames, with the peer's credentials checked by the kernel."""

import asyncio
import contextlib
import os
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Self

from ipc.access.peer_credentials import classify_client, group_id, peer_credentials
from ipc.access.permission_table import AccessPoint, ClientCategory, may_enter
from ipc.files.permissions import make_directory
from ipc.size_limits import MIB
from ipc.transport.framing import MAX_FRAME_BYTES, READ_BYTES, FrameReader, FrameTooLarge, encode_frame

BACKLOG = 128


def read_in_pieces(transport: asyncio.BaseTransport) -> None:
    """Limit an asyncio transport's read buffer to READ_BYTES instead of the default 256 KiB."""
    transport.max_size = READ_BYTES  # type: ignore[attr-defined]


class Connection:
    """An asyncio connection that exchanges length-prefixed messages (frames).

    Outgoing frames are queued. If the peer stops reading and the queue grows too large, the connection is closed.
    """

    MAX_QUEUED_BYTES = MAX_FRAME_BYTES + 64 * MIB

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._frames = FrameReader()
        self._ready: list[bytes] = []
        self._unsent: list[bytes] = []
        """The frames queued in this loop iteration, which are sent with a single system call."""
        read_in_pieces(writer.transport)
        self.peer = peer_credentials(writer.get_extra_info("socket"))
        self.who = ClientCategory.OTHER
        """The client's category in the permission table, set by `serve`."""

    def set_frame_limit(self, frame_bytes: int) -> None:
        """Limit the size of received frames; a larger one ends the connection. Call this before receiving."""
        self._frames = FrameReader(frame_bytes)

    def send(self, payload: bytes) -> None:
        """Queue a frame without blocking. The connection is aborted if the peer lets the queue grow too large."""
        if self._writer.is_closing():
            return
        if not self._unsent:
            asyncio.get_running_loop().call_soon(self._flush)
        self._unsent.append(encode_frame(payload))

    def _flush(self) -> None:
        frames, self._unsent = self._unsent, []
        if not frames or self._writer.is_closing():
            return
        self._writer.write(frames[0] if len(frames) == 1 else b"".join(frames))
        if self._writer.transport.get_write_buffer_size() > self.MAX_QUEUED_BYTES:
            self._writer.transport.abort()

    @property
    def queued_bytes(self) -> int:
        """The number of bytes queued for the peer."""
        return sum(map(len, self._unsent)) + self._writer.transport.get_write_buffer_size()

    async def drain(self) -> None:
        """Wait until the send buffer has drained, to apply backpressure to the sender."""
        self._flush()
        with contextlib.suppress(ConnectionError):
            await self._writer.drain()

    async def receive(self) -> bytes | None:
        """Wait for the next frame and return it. Return None if the peer has disconnected or sent an invalid frame."""
        while not self._ready:
            try:
                data = await self._reader.read(READ_BYTES)
                if not data:
                    return None
                self._ready = self._frames.feed(data)
            except ConnectionError, FrameTooLarge:
                return None
        return self._ready.pop(0)

    def close(self) -> None:
        """Close the connection after the queued data has been written."""
        self._flush()
        self._writer.close()


Handler = Callable[[Connection], Awaitable[None]]
StreamHandler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


class Listener:
    """A Unix socket server that neither waits for its clients nor removes its socket file when it closes.

    An asyncio server does both. Any tool could then delay a daemon's exit, and a process that dropped privileges may
    be unable to remove the file.
    """

    def __init__(self, server: asyncio.Server, bound: socket.socket) -> None:
        self._server = server
        self._bound = bound

    @classmethod
    async def at(cls, bound: socket.socket, handler: StreamHandler) -> Self:
        """Start listening on a socket that is already bound and has its permissions set."""
        server = await asyncio.start_unix_server(handler, sock=bound, backlog=BACKLOG, cleanup_socket=False)
        return cls(server, bound)

    def set_backlog(self, count: int) -> None:
        """Set how many pending connections the kernel queues on this socket.

        This does not change how many the event loop accepts at a time.
        """
        self._bound.listen(count)

    def close(self) -> None:
        """Stop accepting connections. Existing connections and the socket file remain."""
        self._server.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


async def serve(path: Path, handler: Handler) -> Listener:
    """Listen on the Unix socket `path`, replacing a stale socket file, and run `handler` for each permitted client.

    The socket's file name determines which users may connect.
    """
    door = AccessPoint(path.name)

    async def accepted(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = Connection(reader, writer)
        try:
            connection.who = classify_client(connection.peer, group)
            if may_enter(connection.who, door):
                await handler(connection)
        except asyncio.CancelledError:
            # Only the daemon's exit cancels this task. asyncio would report the cancellation as an error.
            pass
        finally:
            connection.close()

    _prepare_socket_path(path)
    with contextlib.ExitStack() as unless_served:
        listener = unless_served.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_STREAM))
        listener.bind(str(path))
        # Set the permissions before any client can connect, regardless of the umask.
        group = _set_mode(path, door)
        server = await Listener.at(listener, accepted)
        unless_served.pop_all()
    return server


async def connect(path: Path) -> Connection:
    """Connect to a daemon. Raises OSError (FileNotFoundError, ConnectionRefusedError) when it does not run."""
    reader, writer = await asyncio.open_unix_connection(path=str(path))
    return Connection(reader, writer)


def _prepare_socket_path(path: Path) -> None:
    make_directory(path.parent, 0o755)
    path.unlink(missing_ok=True)


def _set_mode(path: Path, door: AccessPoint) -> int | None:
    """Set a socket's file permissions.

    If the haclient group is given access, return its GID, so that the caller need not repeat the possibly slow group
    lookup.
    """
    group = group_id() if may_enter(ClientCategory.MEMBER, door) else None
    path.chmod(0o600 if group is None else 0o660)
    if group is not None:
        with contextlib.suppress(PermissionError):
            os.chown(path, -1, group)
    return group
