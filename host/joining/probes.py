"""Sending and receiving the datagrams of a `PathTest` as the messaging layer would: same ports, same kinds of link.

On the inviting node that port is in use. A socket that is connected to the new machine gets what comes from there.
"""

from __future__ import annotations

import contextlib
import select
import socket
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Literal

from msgspec import Struct

from heartbeat.config.links import Bcast, Mcast
from heartbeat.network.interfaces import SocketAddress, family_of, socket_address, uncut
from heartbeat.network.links import open_links, udp_socket
from host.joining.messages import Heard
from host.joining.paths import PathTest

PATIENCE_S = 6.0
"""Datagrams that did not come in so long do not come at all."""
_EVERY_S = 0.05
_BYTES_MAX = 65536


class PathEnds(Struct, frozen=True):
    """A link as one side sees it."""

    kind: Literal["ucast", "bcast", "mcast"]
    device: str
    own: str
    """This side's address."""
    other: str
    port: int
    stream_port: int
    group: str = ""
    ttl: int = 1
    other_port: int = 0
    """Where it is not `port`."""


class _Way(Struct, frozen=True):
    socket: socket.socket
    target: SocketAddress | None
    """None: it is connected."""


class Probes:
    """The open sockets of one side, from before the other side is told to begin until the end of the test."""

    def __init__(self, ends: Sequence[PathEnds], *, listens: bool) -> None:
        """`listens`: nobody does so on the ports of the streams yet, as on a new machine. Raises LinkError, OSError."""
        self._ends = ends
        self._open = contextlib.ExitStack()
        try:
            self._ways = [self._way(end) for end in ends]
            for place in dict.fromkeys(socket_address(end.own, end.stream_port, end.device) for end in ends if listens):
                self._open.enter_context(socket.create_server(place, family=family_of(place[0])))
        except BaseException:
            self._open.close()
            raise

    def _way(self, end: PathEnds) -> _Way:
        if end.kind == "ucast":
            connected = self._open.enter_context(udp_socket(end.device, family_of(end.own)))
            connected.bind(socket_address(end.own, end.port, end.device))
            connected.connect(socket_address(end.other, end.other_port or end.port, end.device))
            way = _Way(connected, None)
        else:
            config = (
                Bcast(end.device, end.port)
                if end.kind == "bcast"
                else Mcast(end.device, end.group, end.port, end.ttl, loop=False)
            )
            link = open_links((config,), None)[0]
            self._open.callback(link.close)
            way = _Way(link.socket, socket_address(*link.targets[0], end.device))
        self._open.enter_context(uncut(way.socket))
        return way

    def run(self, test: PathTest) -> tuple[Heard, ...]:
        """Send and receive until all is known, or nothing more can be hoped for."""
        with ThreadPoolExecutor(len(self._ends)) as pool:
            streams = [pool.submit(_connects, end) for end in self._ends]
            until = time.monotonic() + PATIENCE_S
            while time.monotonic() < until and not (test.is_over and all(stream.done() for stream in streams)):
                self._send(test.round())
                self._receive(test)
            return test.result([stream.result() for stream in streams])

    def _send(self, datagrams: list[tuple[int, bytes]]) -> None:
        for number, data in datagrams:
            way = self._ways[number]
            # An error says that the network is down, or of an earlier datagram that nobody waited for yet.
            with contextlib.suppress(OSError):
                if way.target is None:
                    way.socket.send(data)
                else:
                    way.socket.sendto(data, way.target)

    def _receive(self, test: PathTest) -> None:
        """Take what comes until the next round."""
        until = time.monotonic() + _EVERY_S
        while (left := until - time.monotonic()) > 0:
            for ready in select.select([way.socket for way in self._ways], [], [], left)[0]:
                with contextlib.suppress(OSError):
                    test.take(ready.recv(_BYTES_MAX))

    def close(self) -> None:
        """Free the ports."""
        self._open.close()

    def __enter__(self) -> Probes:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _connects(end: PathEnds) -> bool:
    """Whether a connection to the port of the streams comes about."""
    try:
        with socket.socket(family_of(end.own)) as trying:
            trying.settimeout(PATIENCE_S)
            trying.bind(socket_address(end.own, 0, end.device))
            trying.connect(socket_address(end.other, end.stream_port, end.device))
    except OSError:
        return False
    return True
