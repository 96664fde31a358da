"""The asyncio client with which the controller connects to the local heartbeat daemon."""

import asyncio
import os
from collections.abc import AsyncIterator

import msgspec

from heartbeat.messages import ControllerToHeartbeat, HeartbeatToController, Status, StatusQuery
from ipc.files.node_directories import NodeDirectories
from ipc.supervision import Attach
from ipc.transport import unix_sockets

RETRY_S = 0.05
STATUS_S = 5.0

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(HeartbeatToController).decode


class HeartbeatClient:
    """The controller's connection to the heartbeat daemon. If `events` ends, the daemon has died."""

    def __init__(self, connection: unix_sockets.Connection) -> None:
        self._connection = connection

    @classmethod
    async def connect(cls, directories: NodeDirectories) -> HeartbeatClient:
        """Connect to the heartbeat daemon and register as its controller (crmd), retrying indefinitely.

        Use `asyncio.timeout` to limit the wait.
        """
        while True:
            try:
                connection = await unix_sockets.connect(directories.heartbeat_socket)
            except OSError:
                await asyncio.sleep(RETRY_S)
                continue
            client = cls(connection)
            client.send(Attach("crmd", os.getpid()))
            return client

    def send(self, message: ControllerToHeartbeat) -> None:
        """Queue a message without blocking. The message is dropped if the daemon has died."""
        self._connection.send(_encode(message))

    async def events(self) -> AsyncIterator[HeartbeatToController]:
        """Yield the daemon's messages in order, starting with `Welcome`, until the connection closes."""
        while (frame := await self._connection.receive()) is not None:
            yield _decode(frame)

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()


async def ask_status(directories: NodeDirectories) -> Status | None:
    """Query the heartbeat daemon's status over a new connection. Return None if it does not respond."""
    try:
        async with asyncio.timeout(STATUS_S):
            connection = await unix_sockets.connect(directories.heartbeat_socket)
            try:
                connection.send(_encode(StatusQuery()))
                return msgspec.msgpack.decode(await connection.receive() or b"", type=Status)
            finally:
                connection.close()
    except OSError, msgspec.MsgspecError:
        return None
