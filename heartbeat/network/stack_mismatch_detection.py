"""On a Corosync node, listen on the native stack's UDP port to detect peers that use the wrong cluster stack."""

import asyncio
import socket
from collections.abc import Callable

from ipc.log.record import Note

_RECEIVE_BYTES = 65_536


class OtherEnginePort:
    """Answers native-stack heartbeats on a node that uses Corosync, so that a mix of cluster stacks is detected.

    It receives unicast and broadcast, but joins no multicast group.
    """

    def __init__(self, answer: Callable[[bytes, tuple[str, int]], bytes | None]) -> None:
        """Create the listener for heartbeats from nodes on the native stack.

        `answer` returns the reply to a datagram from a given source, or None for no reply.
        """
        self._answer = answer
        self._socket: socket.socket | None = None

    def open(self, port: int) -> list[Note]:
        """Start listening. If the port is unavailable, return a warning and continue without it."""
        is_dual = socket.has_dualstack_ipv6()
        sock = socket.socket(socket.AF_INET6 if is_dual else socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        try:
            if is_dual:
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            sock.bind(("", port))
        except OSError as error:
            sock.close()
            text = (
                f"Cannot listen on UDP port {port}: {error.strerror}. Nodes that wrongly use 'engine "
                "heartbeat' will not be detected"
            )
            return [Note("warning", "engine.unwatched", text)]
        self._socket = sock
        asyncio.get_running_loop().add_reader(sock, self._receive, sock)
        return []

    def close(self) -> None:
        """Close the socket."""
        if self._socket is not None:
            asyncio.get_running_loop().remove_reader(self._socket)
            self._socket.close()
            self._socket = None

    def _receive(self, sock: socket.socket) -> None:
        try:
            data, source = sock.recvfrom(_RECEIVE_BYTES)
            if (answer := self._answer(data, source[:2])) is not None:
                sock.sendto(answer, source)
        except OSError:
            return  # the peer's next heartbeat triggers another reply
