"""Resolves and caches the host names of remote nodes, so that a DNS outage does not get them fenced."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import threading
from typing import Any

from cib.configuration import MachineAddress
from crmd.daemon.remote_node_stream import set_nodelay

KNOWN_S = 0.3
"""How long to wait for name resolution before using a cached address."""
NEXT_S = 0.5
"""The connection timeout for an address if there are more addresses to try."""
Found = list[tuple[socket.AddressFamily, tuple[Any, ...]]]


class RemoteNodeResolver:
    """Caches the addresses of each host name. At most one lookup per name runs, in its own daemon thread."""

    def __init__(self) -> None:
        self._known: dict[MachineAddress, Found] = {}
        self._asking: dict[MachineAddress, asyncio.Future[str]] = {}

    async def connect(self, address: MachineAddress) -> socket.socket:
        """Open a TCP connection to a remote node, or raise `OSError`."""
        *others, last = await self._find(address)
        for found in others:
            with contextlib.suppress(OSError):
                async with asyncio.timeout(NEXT_S):
                    return await _connected(*found)
        return await _connected(*last)

    async def _find(self, address: MachineAddress) -> Found:
        if not 0 < address.port < 1 << 16:
            raise OSError("invalid port number")
        with contextlib.suppress(OSError, ValueError):
            return _look_up(address, socket.AI_NUMERICHOST)
        if address not in self._asking:
            loop = asyncio.get_running_loop()
            self._asking[address] = loop.create_future()
            threading.Thread(target=self._resolve, args=(address, loop), name="name", daemon=True).start()
        answer = self._asking[address]
        await asyncio.wait([answer], timeout=KNOWN_S if address in self._known else None)
        if address not in self._known:
            raise OSError(f"cannot resolve the host name ({answer.result()})")
        return self._known[address]

    def _resolve(self, address: MachineAddress, loop: asyncio.AbstractEventLoop) -> None:
        try:
            found, trouble = _look_up(address, 0), ""
        except (OSError, ValueError) as error:
            found, trouble = [], getattr(error, "strerror", None) or str(error)
        with contextlib.suppress(RuntimeError):  # the controller has ended meanwhile
            loop.call_soon_threadsafe(self._answered, address, found, trouble)

    def _answered(self, address: MachineAddress, found: Found, trouble: str) -> None:
        if found:
            self._known[address] = found
        self._asking.pop(address).set_result(trouble)


def _look_up(address: MachineAddress, flags: int) -> Found:
    found = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM, flags=flags)
    return [(family, where) for family, _, _, _, where in found]


async def _connected(family: socket.AddressFamily, where: tuple[Any, ...]) -> socket.socket:
    with contextlib.ExitStack() as unless_connected:
        connection = unless_connected.enter_context(socket.socket(family, socket.SOCK_STREAM))
        set_nodelay(connection)
        await asyncio.get_running_loop().sock_connect(connection, where)
        unless_connected.pop_all()
    return connection
