"""Multiplexes the connections of a remote node's tools as channels on the link to its owner."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, Protocol

from crmd.messages import Failed
from crmd.remote_messages import ToolBytes
from crmd.wire import encode, number_of
from ipc import exit_codes
from ipc.access.permission_table import ClientCategory

CHANNELS_MAX = 128
REQUEST_BYTES_MAX = 64 * 1024
"""The maximum request size, which is enough for every request that a remote node may make."""
WAITING_MAX = 64
"""The maximum number of queued requests per channel."""
DRAINED_BYTES = 1024 * 1024
DRAIN_S = 0.02


class Outlet(Protocol):
    """The sending side of the link to a remote node."""

    @property
    def queued_bytes(self) -> int:
        """The number of bytes waiting to be sent to the remote node."""

    def send(self, message: ToolBytes) -> None:
        """Queue a message."""


class MachineChannel:
    """The connection of one tool on a remote node, with the same interface as `ToolConnection`."""

    who = ClientCategory.REMOTE

    def __init__(self, machine: str, number: int, link: Outlet) -> None:
        self.machine = machine
        self._number = number
        self._link = link
        self._requests: deque[bytes] = deque()
        self._more = asyncio.Event()
        self._closed = False

    def put(self, payload: bytes) -> None:
        """Queue a request from a tool on the remote node, or close the tool's channel if the request exceeds the
        limits.
        """
        if len(self._requests) >= WAITING_MAX or len(payload) > REQUEST_BYTES_MAX:
            self.abort()
        elif not self._closed:
            self._requests.append(payload)
            self._more.set()

    async def announced(self) -> int | None:
        """Wait for the next request and return its length, or None if the tool has disconnected."""
        while not self._requests and not self._closed:
            self._more.clear()
            await self._more.wait()
        return len(self._requests[0]) if self._requests else None

    async def body(self, _length: int) -> bytes | None:
        """Remove and return the next queued request."""
        return self._requests.popleft() if self._requests else None

    async def refuse(self, rc: int, text: str, *, patient: bool) -> None:
        """Answer the first request with an error and close the channel."""
        self.send(encode(Failed(number_of(self._requests[0]) if patient and self._requests else 0, rc, text)))
        self.abort()

    def send(self, payload: bytes) -> None:
        """Queue an answer."""
        if not self._closed:
            self._link.send(ToolBytes(self._number, payload))

    @property
    def queued_bytes(self) -> int:
        """The number of bytes waiting to be sent to the remote node, for all tools on that node together."""
        return self._link.queued_bytes

    async def drain(self) -> None:
        """Wait until the link's send buffer is nearly empty."""
        while self.queued_bytes > DRAINED_BYTES:  # noqa: ASYNC110 - the link has no drain event
            await asyncio.sleep(DRAIN_S)

    def close(self) -> None:
        """Close the channel and notify the remote node."""
        self.send(b"")
        self._closed = True
        self._more.set()

    def abort(self) -> None:
        """Close the channel and discard its queued requests."""
        self._requests.clear()
        self.close()


Serve = Callable[[MachineChannel], Coroutine[Any, Any, None]]


class MachineChannels:
    """Multiplexes the connections (channels) of a remote node's command-line tools over the link to that node.

    A channel is opened by its first request.
    """

    def __init__(self, machine: str, link: Outlet, serve: Serve, is_known: Callable[[], bool]) -> None:
        """Create the multiplexer for the tool connections from one remote node.

        `is_known` returns whether the link's certificate is still registered for the node.
        """
        self._machine = machine
        self._link = link
        self._serve = serve
        self._is_known = is_known
        self._open: dict[int, tuple[MachineChannel, asyncio.Task[None]]] = {}

    def receive(self, said: ToolBytes) -> None:
        """Deliver a request from a tool on the remote node to that tool's channel.

        An empty payload means that the tool has disconnected, and closes the channel.
        """
        number = said.channel
        if not said.payload:
            if number in self._open:
                self._open[number][0].close()
        elif not self._is_known():
            text = f"this machine's certificate is no longer registered for {self._machine}"
            self._refuse(said, exit_codes.INSUFFICIENT_PRIVILEGES, text)
        elif number in self._open:
            self._open[number][0].put(said.payload)
        elif len(self._open) >= CHANNELS_MAX:
            self._refuse(
                said,
                exit_codes.TRY_AGAIN,
                f"this remote node has reached the limit of {CHANNELS_MAX} connected tools; stop some and try again",
            )
        else:
            channel = MachineChannel(self._machine, number, self._link)
            channel.put(said.payload)
            task = asyncio.create_task(self._serve(channel))
            self._open[number] = channel, task
            task.add_done_callback(lambda _: self._open.pop(number))

    def end(self) -> None:
        """Close all tool connections from a remote node after its link has closed.

        The node resends unprocessed requests to the next member that connects to it.
        """
        for channel, _ in self._open.values():
            channel.abort()

    def _refuse(self, said: ToolBytes, rc: int, text: str) -> None:
        self._link.send(ToolBytes(said.channel, encode(Failed(number_of(said.payload), rc, text))))
