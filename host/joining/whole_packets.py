"""Whether whole packets get through to machines that run: by echo requests, as the cluster's own ports are in use."""

from __future__ import annotations

import contextlib
import select
import time
from collections.abc import Iterator, Sequence

from msgspec import Struct

from heartbeat.addresses import without_zone
from heartbeat.network.interfaces import family_of, socket_address, uncut
from host.joining.messages import Finding
from host.joining.paths import headers_bytes
from ipc.echo import EchoSocket

PATIENCE_S = 2.0
_EVERY_S = 0.2
_SMALL, _WHOLE = 1, 2
_BOTH = _SMALL | _WHOLE


class AddressPair(Struct, frozen=True):
    """From an address of this machine to one of another."""

    own: str
    other: str
    """With its zone, if it needs one."""
    mtu: int
    name: str
    """Of the other machine."""


def about_packets(ways: Sequence[AddressPair]) -> Iterator[Finding]:
    """Ways that carry small packets and no whole ones; nothing is said of those that carry none at all."""
    heard = _ask(ways) if ways else []
    for way, sizes in zip(ways, heard, strict=True):
        if sizes == _SMALL:
            other = f"{way.name} ({without_zone(way.other)})"
            text = f"packets of {way.mtu} bytes, the MTU here, do not get through to {other}"
            yield Finding(
                text, "give all interfaces of this network the MTU that it carries: 'ip link set DEVICE mtu …'"
            )


def _ask(ways: Sequence[AddressPair]) -> list[int]:
    """Which sizes were answered on each way."""
    heard = [0] * len(ways)
    with contextlib.ExitStack() as stack:
        families = {family_of(way.other) for way in ways}
        echoes = {family: stack.enter_context(contextlib.closing(EchoSocket(family))) for family in families}
        for echo in echoes.values():
            stack.enter_context(uncut(echo.socket))
        until = time.monotonic() + PATIENCE_S
        while time.monotonic() < until and any(sizes != _BOTH for sizes in heard):
            for number, way in enumerate(ways):
                for size, length in ((_SMALL, 0), (_WHOLE, way.mtu - headers_bytes(way.other))):
                    echoes[family_of(way.other)].ask(number << 2 | size, socket_address(way.other, 0), length)
            _hear(list(echoes.values()), heard)
    return heard


def _hear(echoes: Sequence[EchoSocket], heard: list[int]) -> None:
    """Take the answers that come until it is time to ask again."""
    by_socket = {echo.socket: echo for echo in echoes}
    until = time.monotonic() + _EVERY_S
    while (left := until - time.monotonic()) > 0:
        for ready in select.select(list(by_socket), [], [], left)[0]:
            with contextlib.suppress(OSError):
                if (answer := by_socket[ready].hear()) is not None and answer[1] >> 2 < len(heard):
                    heard[answer[1] >> 2] |= answer[1] & _BOTH
