"""The TLS listener of a remote node. Unauthenticated clients get limited resources and cannot lock out members."""

from __future__ import annotations

import asyncio
import errno
import socket
import ssl
from collections import Counter
from collections.abc import Callable

from crmd.daemon.remote_node_stream import SHUTDOWN_S, LinkStream, describe_connection_error, set_nodelay
from crmd.remote_messages import Inspect, MemberToMachine, Secrets, ToolBytes, Trust
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note
from ipc.transport.framing import MAX_FRAME_BYTES
from ipc.transport.safe_decoding import msgpack_decoder
from lrmd.systemd.guard_list import GuardList

IncomingMessage = MemberToMachine | ToolBytes | Secrets | Trust | Inspect | GuardList

HANDSHAKES_MAX = 128
"""The maximum number of concurrent handshakes. Beyond it, the oldest one from the busiest address is dropped."""
HANDSHAKE_S = 10.0
SHORTAGE_S = 0.1

_decode: Callable[[bytes], IncomingMessage] = msgpack_decoder(IncomingMessage)


def bind(port: int, address: str = "") -> socket.socket:
    """Listen on an IP address, on one address of a host name, or by default on all addresses. Raises OSError.

    IPv6 is preferred, as in Pacemaker. An IPv6 socket also accepts IPv4 clients where possible.
    """
    both = socket.has_dualstack_ipv6()
    try:
        found = socket.getaddrinfo(address or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    except UnicodeError:
        raise socket.gaierror(socket.EAI_NONAME, "invalid host name") from None
    preferred = socket.AF_INET6 if both else socket.AF_INET
    found.sort(key=lambda each: each[0] != preferred)
    while True:
        family, _, _, _, place = found.pop(0)
        try:
            bound = socket.create_server(
                place, family=family, dualstack_ipv6=both and family == preferred, backlog=HANDSHAKES_MAX
            )
            break
        except OSError as error:
            if not found or error.errno == errno.EADDRINUSE:
                raise
    bound.setblocking(False)
    return bound


class MemberListener:
    """Accepts TLS connections from cluster nodes on a remote node.

    Each authenticated connection is passed to the callback `linked` before any message is read from it.
    """

    def __init__(
        self,
        context: ssl.SSLContext,
        linked: Callable[[LinkStream[IncomingMessage]], None],
        note: Callable[[Note], None],
    ) -> None:
        self.context = context
        """The TLS context. Replacing it affects only new connections."""
        self._linked = linked
        self._notes = RateLimitedLog(note)
        self._handshakes: dict[asyncio.Task[None], str] = {}
        """The pending handshakes with their client addresses, oldest first."""

    async def run(self, bound: socket.socket) -> None:
        """Accept connections until cancelled."""
        while True:
            try:
                connection, (address, *_) = await asyncio.get_running_loop().sock_accept(bound)
            except OSError:
                await asyncio.sleep(SHORTAGE_S)
                continue
            if len(self._handshakes) >= HANDSHAKES_MAX:
                self._make_room()
            task = asyncio.create_task(self._shake_hands(connection, address))
            self._handshakes[task] = address
            task.add_done_callback(lambda done: self._handshakes.pop(done, None))
            await asyncio.sleep(0)  # let established connections run

    def _make_room(self) -> None:
        ((most, _),) = Counter(self._handshakes.values()).most_common(1)
        oldest = next(task for task, address in self._handshakes.items() if address == most)
        del self._handshakes[oldest]
        oldest.cancel()

    async def _shake_hands(self, connection: socket.socket, address: str) -> None:
        stream = LinkStream(_decode, MAX_FRAME_BYTES, paced=False)
        try:
            set_nodelay(connection)
            await asyncio.get_running_loop().connect_accepted_socket(
                lambda: stream,
                connection,
                ssl=self.context,
                ssl_handshake_timeout=HANDSHAKE_S,
                ssl_shutdown_timeout=SHUTDOWN_S,
            )
        except OSError as error:
            text = (
                f"{address.removeprefix('::ffff:')} did not present a valid cluster "
                f"certificate: {describe_connection_error(error)}"
            )
            self._notes.log("stranger", Note("warning", "link.stranger", text))
        else:
            self._linked(stream)
