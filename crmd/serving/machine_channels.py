"""Tools on a remote machine, as the member that owns it has them: each is a channel of the link."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, Protocol

from crmd.messages import Failed
from crmd.remote_messages import ToolBytes
from crmd.wire import encode, number_of
from ipc import exit_codes
from ipc.permissions import Who

CHANNELS_MAX = 128
REQUEST_BYTES_MAX = 64 * 1024
"""Nothing that a machine may ask for is longer."""
WAITING_MAX = 64
"""Requests of one tool that were not looked at yet."""
DRAINED_BYTES = 1024 * 1024
DRAIN_S = 0.02


class Outlet(Protocol):
    """The link."""

    @property
    def queued_bytes(self) -> int:
        """How much waits for the machine to read it."""

    def send(self, message: ToolBytes) -> None:
        """Queue a message."""


class MachineChannel:
    """Is to the client API what a `ToolConnection` is."""

    who = Who.REMOTE

    def __init__(self, machine: str, number: int, link: Outlet) -> None:
        self.machine = machine
        self._number = number
        self._link = link
        self._requests: deque[bytes] = deque()
        self._more = asyncio.Event()
        self._closed = False

    def put(self, payload: bytes) -> None:
        """The tool asks."""
        if len(self._requests) >= WAITING_MAX or len(payload) > REQUEST_BYTES_MAX:
            self.abort()
        elif not self._closed:
            self._requests.append(payload)
            self._more.set()

    async def announced(self) -> int | None:
        """Wait for a request, and return how long it is; None when the tool is gone."""
        while not self._requests and not self._closed:
            self._more.clear()
            await self._more.wait()
        return len(self._requests[0]) if self._requests else None

    async def body(self, _length: int) -> bytes | None:
        """The request that was announced."""
        return self._requests.popleft() if self._requests else None

    async def refuse(self, rc: int, text: str, *, patient: bool) -> None:
        """Say why nothing is done, as the answer to the first request."""
        self.send(encode(Failed(number_of(self._requests[0]) if patient and self._requests else 0, rc, text)))
        self.abort()

    def send(self, payload: bytes) -> None:
        """Queue an answer."""
        if not self._closed:
            self._link.send(ToolBytes(self._number, payload))

    @property
    def queued_bytes(self) -> int:
        """How much waits for the machine, for whichever of its tools."""
        return self._link.queued_bytes

    async def drain(self) -> None:
        """Wait until that is little."""
        while self.queued_bytes > DRAINED_BYTES:  # noqa: ASYNC110 - the link tells nobody
            await asyncio.sleep(DRAIN_S)

    def close(self) -> None:
        """End the tool's connection."""
        self.send(b"")
        self._closed = True
        self._more.set()

    def abort(self) -> None:
        """End it, and drop what it has asked."""
        self._requests.clear()
        self.close()


Serve = Callable[[MachineChannel], Coroutine[Any, Any, None]]


class MachineChannels:
    """Those of one link. A channel begins with its first request."""

    def __init__(self, machine: str, link: Outlet, serve: Serve, is_known: Callable[[], bool]) -> None:
        """`is_known`: whether the certificate that the link was made with is still the node's."""
        self._machine = machine
        self._link = link
        self._serve = serve
        self._is_known = is_known
        self._open: dict[int, tuple[MachineChannel, asyncio.Task[None]]] = {}

    def take(self, said: ToolBytes) -> None:
        """A request has come, or the end of a tool."""
        number = said.channel
        if not said.payload:
            if number in self._open:
                self._open[number][0].close()
        elif not self._is_known():
            text = f"the certificate of this machine is not that of {self._machine} any more"
            self._refuse(said, exit_codes.INSUFFICIENT_PRIVILEGES, text)
        elif number in self._open:
            self._open[number][0].put(said.payload)
        elif len(self._open) >= CHANNELS_MAX:
            self._refuse(said, exit_codes.TRY_AGAIN, f"{CHANNELS_MAX} tools of this machine are connected; end some")
        else:
            channel = MachineChannel(self._machine, number, self._link)
            channel.put(said.payload)
            task = asyncio.create_task(self._serve(channel))
            self._open[number] = channel, task
            task.add_done_callback(lambda _: self._open.pop(number))

    def end(self) -> None:
        """The link has ended. What was not begun is asked again of the next owner."""
        for channel, _ in self._open.values():
            channel.abort()

    def _refuse(self, said: ToolBytes, rc: int, text: str) -> None:
        self._link.send(ToolBytes(said.channel, encode(Failed(number_of(said.payload), rc, text))))
