"""The executor's connection to the messaging layer, which is its supervisor."""

import asyncio
import os
from collections.abc import Callable
from typing import Protocol

import msgspec

from ipc.files.node_directories import NodeDirectories
from ipc.supervision import Attach, ExecutorState, SupervisorToChild
from ipc.transport import unix_sockets

CONNECT_ATTEMPTS = 100
"""The number of connection attempts at startup before the supervisor is considered dead."""
CONNECT_INTERVAL_S = 0.05

_decoder: msgspec.msgpack.Decoder[SupervisorToChild] = msgspec.msgpack.Decoder(SupervisorToChild)


class SupervisorChanged(Protocol):
    """A callback for when the connection to the supervisor is established or lost."""

    def __call__(self, *, connected: bool) -> None: ...


class SupervisorLink:
    """The executor's connection to its supervisor, the heartbeat daemon.

    If the connection is lost, the supervisor has died, and the executor does not reconnect. Instead it stops all
    resources and exits, which releases its lock file. A new supervisor waits for that lock before it starts a new
    executor.
    """

    def __init__(
        self,
        directories: NodeDirectories,
        on_message: Callable[[SupervisorToChild], None],
        on_change: SupervisorChanged,
    ) -> None:
        self._path = directories.heartbeat_socket
        self._on_message = on_message
        self._on_change = on_change
        self._connection: unix_sockets.Connection | None = None

    async def follow(self) -> None:
        """Connect to the supervisor and deliver its messages. Return when it disconnects or cannot be reached."""
        connection = await self._connect()
        if connection is not None:
            self._connection = connection
            connection.send(msgspec.msgpack.encode(Attach("lrmd", os.getpid())))
            self._on_change(connected=True)
            while (payload := await connection.receive()) is not None:
                self._on_message(_decoder.decode(payload))
            self._connection = None
            connection.close()
        self._on_change(connected=False)

    def send(self, state: ExecutorState) -> None:
        """Send the executor's state to the supervisor, if connected."""
        if self._connection is not None:
            self._connection.send(msgspec.msgpack.encode(state))

    async def _connect(self) -> unix_sockets.Connection | None:
        for _ in range(CONNECT_ATTEMPTS):
            try:
                return await unix_sockets.connect(self._path)
            except OSError:
                await asyncio.sleep(CONNECT_INTERVAL_S)
        return None
