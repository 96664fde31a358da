"""Accepts TCP connections and enforces connection limits before the TLS handshake."""

from __future__ import annotations

import asyncio
import re
import socket

from uvicorn import Server

from console.web.connection_limits import Caller, ConnectionLimits
from console.web.server import HeaderTimeoutProtocol
from crmd.remote_access.login_limits import block_of

HANDSHAKE_S = 10.0
SHUTDOWN_S = 1.0
PAUSE_S = 0.1
"""The delay after a failed accept, for example when file descriptors are exhausted."""
_HEAD_BYTES = 16 << 10
_HOST = re.compile(rb"\r\nhost: *([\w.:\[\]-]{1,260})\r\n", re.IGNORECASE)


async def accept_connections(listener: socket.socket, server: Server, callers: ConnectionLimits) -> None:
    """Accept connections and pass them to the HTTP server until cancelled."""
    listener.setblocking(False)
    loop = asyncio.get_running_loop()
    greeting: set[asyncio.Task[None]] = set()
    while True:
        try:
            accepted, address = await loop.sock_accept(listener)
        except OSError:
            await asyncio.sleep(PAUSE_S)
            continue
        caller = callers.admit(block_of(str(address[0])))
        if caller is None:
            accepted.close()
            continue
        task = asyncio.create_task(_attach(accepted, server, caller))
        greeting.add(task)
        task.add_done_callback(greeting.discard)


async def _attach(accepted: socket.socket, server: Server, caller: Caller) -> None:
    """Attach a connection to the server with a TLS handshake timeout. Redirect plain HTTP to HTTPS."""
    config = server.config
    protocol = HeaderTimeoutProtocol(config, server.server_state, {}, caller=caller)
    loop = asyncio.get_running_loop()
    try:
        if config.ssl is None:
            await loop.connect_accepted_socket(lambda: protocol, accepted)
        elif await _is_plain_http(accepted):
            await _redirect_to_https(accepted)
            caller.release()
            accepted.close()
        else:
            await loop.connect_accepted_socket(
                lambda: protocol, accepted, ssl=config.ssl,
                ssl_handshake_timeout=HANDSHAKE_S, ssl_shutdown_timeout=SHUTDOWN_S,
            )  # fmt: skip
    except OSError:
        caller.release()
        accepted.close()


async def _is_plain_http(accepted: socket.socket) -> bool:
    """Return whether the client sent plain HTTP instead of TLS. Raise OSError on an error or timeout."""
    loop, readable = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(accepted, readable.set)
    try:
        await asyncio.wait_for(readable.wait(), HANDSHAKE_S)
    finally:
        loop.remove_reader(accepted)
    return accepted.recv(1, socket.MSG_PEEK).isalpha()


async def _redirect_to_https(accepted: socket.socket) -> None:
    """Redirect a plain HTTP request to the HTTPS start page on the same host. Raises OSError."""
    loop = asyncio.get_running_loop()
    host = _HOST.search(await loop.sock_recv(accepted, _HEAD_BYTES))
    head = b"307 Temporary Redirect\r\nLocation: https://%s/" % host[1] if host is not None else b"400 Bad Request"
    body = b"This console speaks https:// only.\n"
    rest = b"Content-Type: text/plain\r\nConnection: close\r\nContent-Length: %d" % len(body)
    await asyncio.wait_for(loop.sock_sendall(accepted, b"HTTP/1.1 %s\r\n%s\r\n\r\n%s" % (head, rest, body)), SHUTDOWN_S)
