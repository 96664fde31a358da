"""asyncio Unix stream sockets that carry frames, with the peer's credentials checked by the kernel."""

import asyncio
import contextlib
import os
import socket
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Self

from ipc.credentials import group_id, peer_credentials, who_is
from ipc.frames import MAX_FRAME_BYTES, READ_BYTES, FrameReader, FrameTooLarge, encode_frame
from ipc.limits import MIB
from ipc.modes import make_directory
from ipc.permissions import Door, Who, may_enter

BACKLOG = 128


def read_in_pieces(transport: asyncio.BaseTransport) -> None:
    """Let a transport of asyncio read READ_BYTES at a time; by itself it makes room for 256 KiB."""
    transport.max_size = READ_BYTES  # type: ignore[attr-defined]


class Connection:
    """One end of a framed stream. Frames that are sent are queued; a peer that does not read is cut off."""

    MAX_QUEUED_BYTES = MAX_FRAME_BYTES + 64 * MIB

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._frames = FrameReader()
        self._ready: list[bytes] = []
        self._unsent: list[bytes] = []
        """Frames of this turn of the event loop: they leave together, with one call of the system."""
        read_in_pieces(writer.transport)
        self.peer = peer_credentials(writer.get_extra_info("socket"))
        self.who = Who.OTHER
        """What the peer is to a daemon that listens; set by `serve`."""

    def take_at_most(self, frame_bytes: int) -> None:
        """End the connection when the peer announces a longer frame. To be said before anything was received."""
        self._frames = FrameReader(frame_bytes)

    def send(self, payload: bytes) -> None:
        """Queue one frame; never waits. A peer that lets too much pile up loses the connection."""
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
        """How much waits for the peer to read it."""
        return sum(map(len, self._unsent)) + self._writer.transport.get_write_buffer_size()

    async def drain(self) -> None:
        """Wait until the queue is short again, for senders that can wait."""
        self._flush()
        with contextlib.suppress(ConnectionError):
            await self._writer.drain()

    async def receive(self) -> bytes | None:
        """The next frame, or None when the peer is gone (or broke the framing)."""
        while not self._ready:
            try:
                data = await self._reader.read(READ_BYTES)
                if not data:
                    return None
                self._ready = self._frames.feed(data)
            except (ConnectionError, FrameTooLarge):
                return None
        return self._ready.pop(0)

    def close(self) -> None:
        """Close after what is queued was written."""
        self._flush()
        self._writer.close()


Handler = Callable[[Connection], Awaitable[None]]
StreamHandler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


class Listener:
    """Lets clients in at a Unix socket, and ends alike in every version of Python.

    From 3.12 on the end of asyncio's server waits for its clients, so that any tool could hold a daemon up. From 3.13
    on it removes the socket's name, which is for the owner to do: it may have given up the right to that.
    """

    def __init__(self, server: asyncio.Server, bound: socket.socket) -> None:
        self._server = server
        self._bound = bound

    @classmethod
    async def at(cls, bound: socket.socket, handler: StreamHandler) -> Self:
        """Listen at a socket that has its name and its mode."""
        if sys.version_info >= (3, 13):
            server = await asyncio.start_unix_server(handler, sock=bound, backlog=BACKLOG, cleanup_socket=False)
        else:
            server = await asyncio.start_unix_server(handler, sock=bound, backlog=BACKLOG)
        return cls(server, bound)

    def let_wait(self, count: int) -> None:
        """So many may come at once; they are still let in a few at a time."""
        self._bound.listen(count)

    def close(self) -> None:
        """Let nobody in any more. Who is in stays, and so does the socket's name."""
        self._server.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


async def serve(path: Path, handler: Handler) -> Listener:
    """Listen on `path` (a stale socket is replaced); `handler` runs for each connection that is permitted.

    The socket's name says which door it is.
    """
    door = Door(path.name)

    async def accepted(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = Connection(reader, writer)
        try:
            connection.who = who_is(connection.peer, group)
            if may_enter(connection.who, door):
                await handler(connection)
        except asyncio.CancelledError:
            # Only the end of the daemon cancels this task, and nobody waits for it; a cancelled one would be reported
            # by asyncio as an error of the daemon.
            pass
        finally:
            connection.close()

    _make_room(path)
    with contextlib.ExitStack() as unless_served:
        listener = unless_served.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_STREAM))
        listener.bind(str(path))
        # Before anybody can connect, whatever the umask is.
        group = _set_mode(path, door)
        server = await Listener.at(listener, accepted)
        unless_served.pop_all()
    return server


async def connect(path: Path) -> Connection:
    """Connect to a daemon. Raises OSError (FileNotFoundError, ConnectionRefusedError) when it does not run."""
    reader, writer = await asyncio.open_unix_connection(path=str(path))
    return Connection(reader, writer)


def _make_room(path: Path) -> None:
    make_directory(path.parent, 0o755)
    path.unlink(missing_ok=True)


def _set_mode(path: Path, door: Door) -> int | None:
    """Let those connect who may do something here. The number of their group, asked for once: that may take long."""
    group = group_id() if may_enter(Who.MEMBER, door) else None
    path.chmod(0o600 if group is None else 0o660)
    if group is not None:
        with contextlib.suppress(PermissionError):
            os.chown(path, -1, group)
    return group
