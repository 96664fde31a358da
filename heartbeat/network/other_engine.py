"""On Corosync, the port of the other engine's datagrams: a node that sends them there is told that it is wrong here."""

import asyncio
import socket
from collections.abc import Callable

from ipc.note import Note

_RECEIVE_BYTES = 65_536


class OtherEnginePort:
    """It hears what is sent to this machine or broadcast; nobody here is in a multicast group."""

    def __init__(self, answer: Callable[[bytes, tuple[str, int]], bytes | None]) -> None:
        """`answer`: to a datagram from there; None: nothing."""
        self._answer = answer
        self._socket: socket.socket | None = None

    def open(self, port: int) -> list[Note]:
        """The node does without where the port is taken."""
        is_dual = socket.has_dualstack_ipv6()
        sock = socket.socket(socket.AF_INET6 if is_dual else socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        try:
            if is_dual:
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            sock.bind(("", port))
        except OSError as error:
            sock.close()
            text = f"A node with engine heartbeat would not be noticed: UDP port {port}: {error.strerror}"
            return [Note("warning", "engine.unwatched", text)]
        self._socket = sock
        asyncio.get_running_loop().add_reader(sock, self._receive, sock)
        return []

    def close(self) -> None:
        """Give the port back."""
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
            return  # it says the same again a keepalive later
