"""Checks whether MTU-sized packets reach running nodes. It uses ICMP echo, since the cluster's ports are in use."""

from __future__ import annotations

import contextlib
import select
import time
from collections.abc import Iterator, Sequence

from msgspec import Struct

from heartbeat.ip_addresses import without_zone
from heartbeat.network.interfaces import family_of, socket_address, without_fragmentation
from ipc.system.icmp_echo import EchoSocket
from manage.nodes.joining.link_check import headers_bytes
from manage.nodes.joining.messages import Finding

PATIENCE_S = 2.0
_EVERY_S = 0.2
_SMALL, _WHOLE = 1, 2
_BOTH = _SMALL | _WHOLE


class AddressPair(Struct, frozen=True):
    """A network path from a local address to another machine's address."""

    own: str
    other: str
    """The peer's address, including its IPv6 zone if it needs one."""
    mtu: int
    name: str
    """The peer's name."""


def about_packets(ways: Sequence[AddressPair]) -> Iterator[Finding]:
    """Report the paths that deliver small packets but drop MTU-sized ones. Paths that deliver nothing are ignored."""
    heard = _ping_all(ways) if ways else []
    for way, sizes in zip(ways, heard, strict=True):
        if sizes == _SMALL:
            other = f"{way.name} ({without_zone(way.other)})"
            text = f"packets of {way.mtu} bytes (the local MTU) do not reach {other}"
            yield Finding(
                text, "run 'ip link set DEVICE mtu SIZE' on all nodes, with the MTU that the network supports"
            )


def _ping_all(ways: Sequence[AddressPair]) -> list[int]:
    """Ping each path with small and large packets, and return a bit mask of the sizes that were answered."""
    heard = [0] * len(ways)
    with contextlib.ExitStack() as stack:
        families = {family_of(way.other) for way in ways}
        echoes = {family: stack.enter_context(contextlib.closing(EchoSocket(family))) for family in families}
        for echo in echoes.values():
            stack.enter_context(without_fragmentation(echo.socket))
        until = time.monotonic() + PATIENCE_S
        while time.monotonic() < until and any(sizes != _BOTH for sizes in heard):
            for number, way in enumerate(ways):
                for size, length in ((_SMALL, 0), (_WHOLE, way.mtu - headers_bytes(way.other))):
                    echoes[family_of(way.other)].send_request(number << 2 | size, socket_address(way.other, 0), length)
            _receive_replies(list(echoes.values()), heard)
    return heard


def _receive_replies(echoes: Sequence[EchoSocket], heard: list[int]) -> None:
    """Record ping replies in `heard` until it is time to send the next round of pings."""
    by_socket = {echo.socket: echo for echo in echoes}
    until = time.monotonic() + _EVERY_S
    while (left := until - time.monotonic()) > 0:
        for ready in select.select(list(by_socket), [], [], left)[0]:
            with contextlib.suppress(OSError):
                if (answer := by_socket[ready].receive_reply()) is not None and answer[1] >> 2 < len(heard):
                    heard[answer[1] >> 2] |= answer[1] & _BOTH
