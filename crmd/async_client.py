"""An asyncio client that subscribes to CIB and cluster state changes, for live displays."""

from __future__ import annotations

from collections.abc import AsyncIterator

from crmd.client import WatchEvent, event_of
from crmd.client_errors import NotConnected
from crmd.messages import Subscribe
from crmd.wire import decode_reply, encode
from ipc.files.node_directories import NodeDirectories
from ipc.transport import unix_sockets
from ipc.transport.blocking_client import DaemonUnreachable


class AsyncClient:
    """A controller client with which asyncio programs can watch the cluster for changes."""

    def __init__(self, directories: NodeDirectories | None = None, user: str = "") -> None:
        self._directories = directories or NodeDirectories.from_environment()
        self._user = user

    async def watch(self) -> AsyncIterator[WatchEvent]:
        """Yield cluster changes as the controller reports them.

        This is the asyncio version of `Client.watch`. Raise `NotConnected` if the connection fails or closes.
        """
        try:
            connection = await unix_sockets.connect(self._directories.crmd_socket)
        except OSError as error:
            path = self._directories.crmd_socket
            raise NotConnected(str(DaemonUnreachable(path, error))) from error
        try:
            connection.send(encode(Subscribe(1, self._user)))
            while (payload := await connection.receive()) is not None:
                event = event_of(decode_reply(payload))
                if event is not None:
                    yield event
        finally:
            connection.close()
        raise NotConnected("the controller closed the connection; check that the cluster is still running on this node")
