"""Runs a `PathTest` over the same ports and link types as the cluster's heartbeats.

On the inviting node the port is already in use, but a socket that is connected to the new machine receives that
machine's datagrams.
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
from heartbeat.network.interfaces import (
    SocketAddress,
    family_of,
    needs_device_binding,
    socket_address,
    without_fragmentation,
)
from heartbeat.network.links import open_links, udp_socket
from manage.nodes.joining.link_check import PathTest
from manage.nodes.joining.messages import Heard

PATIENCE_S = 6.0
"""The timeout of the link test."""
_EVERY_S = 0.05
_BYTES_MAX = 65536


class PathEnds(Struct, frozen=True):
    """The local and remote endpoints of a link under test."""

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
    """The peer's UDP port, if it differs from `port`."""


class _LinkSocket(Struct, frozen=True):
    socket: socket.socket
    target: SocketAddress | None
    """The destination address, or None for a connected socket."""


class Probes:
    """The sockets that one machine uses to test the cluster links before a join.

    Open them before asking the other machine to start sending.
    """

    def __init__(self, ends: Sequence[PathEnds], *, listens: bool) -> None:
        """Open the sockets for testing the cluster links before a join.

        The joining machine passes `listens=True`, so that it also listens on the TCP ports. Raises LinkError or
        OSError.
        """
        self._ends = ends
        self._open = contextlib.ExitStack()
        try:
            self._ways = [self._open_socket(end) for end in ends]
            for place in dict.fromkeys(socket_address(end.own, end.stream_port, end.device) for end in ends if listens):
                self._open.enter_context(socket.create_server(place, family=family_of(place[0])))
        except BaseException:
            self._open.close()
            raise

    def _open_socket(self, end: PathEnds) -> _LinkSocket:
        if end.kind == "ucast":
            device = end.device if needs_device_binding(end.own, end.other) else ""
            connected = self._open.enter_context(udp_socket(device, family_of(end.own)))
            connected.bind(socket_address(end.own, end.port, end.device))
            connected.connect(socket_address(end.other, end.other_port or end.port, end.device))
            way = _LinkSocket(connected, None)
        else:
            config = (
                Bcast(end.device, end.port)
                if end.kind == "bcast"
                else Mcast(end.device, end.group, end.port, end.ttl, loop=False)
            )
            link = open_links((config,), None)[0]
            self._open.callback(link.close)
            way = _LinkSocket(link.socket, socket_address(*link.targets[0], end.device))
        self._open.enter_context(without_fragmentation(way.socket))
        return way

    def run(self, test: PathTest) -> tuple[Heard, ...]:
        """Run the test until it completes or times out, and return the result for each link."""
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
            # An error means that the network is down, or that the peer was not yet listening for an earlier datagram.
            with contextlib.suppress(OSError):
                if way.target is None:
                    way.socket.send(data)
                else:
                    way.socket.sendto(data, way.target)

    def _receive(self, test: PathTest) -> None:
        """Pass incoming datagrams to the link test until it is time to send the next round of test packets."""
        until = time.monotonic() + _EVERY_S
        while (left := until - time.monotonic()) > 0:
            for ready in select.select([way.socket for way in self._ways], [], [], left)[0]:
                with contextlib.suppress(OSError):
                    test.receive(ready.recv(_BYTES_MAX))

    def close(self) -> None:
        """Close all sockets."""
        self._open.close()

    def __enter__(self) -> Probes:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _connects(end: PathEnds) -> bool:
    """Return whether a TCP connection can be made to the peer's cluster port."""
    try:
        with socket.socket(family_of(end.own)) as trying:
            trying.settimeout(PATIENCE_S)
            trying.bind(socket_address(end.own, 0, end.device))
            trying.connect(socket_address(end.other, end.stream_port, end.device))
    except OSError:
        return False
    return True
