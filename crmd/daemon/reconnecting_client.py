"""A connection to another local daemon that reconnects automatically."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Protocol

FIRST_PAUSE_S = 0.02
LONGEST_PAUSE_S = 0.5
"""The maximum delay between connection attempts. It is short because recovery waits for the restarted daemon."""


class Peer[Out, In](Protocol):
    """The interface of a connection to another daemon."""

    def send(self, message: Out, /) -> None:
        """Queue a message without blocking."""

    def events(self) -> AsyncIterator[In]:
        """Yield received messages until the connection closes."""

    def close(self) -> None:
        """Close the connection."""


class ReconnectingClient[Outgoing, Incoming]:
    """Maintains the controller's connection to another local daemon, and reconnects when it is lost.

    Messages sent while disconnected are dropped, so the controller must repeat its requests after a reconnection. For
    each connection, the callback `connected` is called first, then `received` for each message, and finally `gone`.
    """

    def __init__(
        self,
        connect: Callable[[], Awaitable[Peer[Outgoing, Incoming]]],
        connected: Callable[[], None],
        received: Callable[[Incoming], None],
        gone: Callable[[], None],
    ) -> None:
        self._connect = connect
        self._connected = connected
        self._received = received
        self._gone = gone
        self._peer: Peer[Outgoing, Incoming] | None = None

    def send(self, message: Outgoing) -> None:
        """Send a message, or drop it if there is no connection."""
        if self._peer is not None:
            self._peer.send(message)

    async def run(self) -> None:
        """Connect to the daemon and receive its messages until cancelled. Reconnect whenever the connection is lost."""
        pause_s = FIRST_PAUSE_S
        while True:
            try:
                self._peer = await self._connect()
            except OSError:
                await asyncio.sleep(pause_s)
                pause_s = min(pause_s * 2, LONGEST_PAUSE_S)
                continue
            pause_s = FIRST_PAUSE_S
            await self._listen(self._peer)
            await asyncio.sleep(pause_s)

    async def _listen(self, peer: Peer[Outgoing, Incoming]) -> None:
        try:
            self._connected()
            async for message in peer.events():
                self._received(message)
        finally:
            self._peer = None
            peer.close()
            self._gone()
