"""The protocol that tests whether small and MTU-sized datagrams pass between two machines. It performs no I/O.

Both sides send repeatedly until each has received all datagrams and their acknowledgements, or until a timeout. Either
side can therefore start first, and lost datagrams are sent again.
"""

from __future__ import annotations

from collections.abc import Sequence

from heartbeat.ip_addresses import UDP_HEADER_BYTES, ip_header_bytes
from manage.nodes.joining.messages import Heard

MARKER_BYTES = 16
_SMALL, _WHOLE = 1, 2
_ALL = _SMALL | _WHOLE
_LAST_ROUNDS = 3
"""The extra rounds after completion, which deliver the last acknowledgements to the peer."""


def headers_bytes(address: str) -> int:
    """Return the size of the IP and UDP headers for an address. An ICMP echo request has the same overhead."""
    return ip_header_bytes(address) + UDP_HEADER_BYTES


class PathTest:
    """Tracks one machine's progress in the network test that a joining machine and the inviting node run over all
    cluster links.
    """

    def __init__(self, marker: bytes, side: int, mtus: Sequence[int], headers: Sequence[int]) -> None:
        """Start a connectivity test between a joining machine and the inviting node.

        `side` is 0 or 1, so that a machine can ignore its own datagrams. `mtus` and `headers` give the local MTU and
        the header size for each link.
        """
        assert len(marker) == MARKER_BYTES
        self._head = marker + bytes((side,))
        self._wanted = marker + bytes((1 - side,))
        self._wholes = [mtu - header for mtu, header in zip(mtus, headers, strict=True)]
        self._heard = [0] * len(mtus)
        self._confirmed = [0] * len(mtus)
        self._last_rounds = _LAST_ROUNDS

    def round(self) -> list[tuple[int, bytes]]:
        """Return the (link number, datagram) pairs to send in the next round."""
        if self._is_complete:
            self._last_rounds -= 1
        found = []
        for link, whole in enumerate(self._wholes):
            for kind in (_SMALL, _WHOLE):
                data = self._head + bytes((link, kind, self._heard[link]))
                found.append((link, data.ljust(whole, b"\0") if kind == _WHOLE else data))
        return found

    def receive(self, data: bytes) -> None:
        """Process a received datagram. Ignore it if it is not from the peer in this test."""
        head = len(self._wanted)
        if data[:head] != self._wanted or len(data) < head + 3:
            return
        link, kind, theirs = data[head : head + 3]
        if link < len(self._wholes):
            self._heard[link] |= kind & _ALL
            self._confirmed[link] |= theirs & _ALL

    @property
    def is_over(self) -> bool:
        """Whether both sides have received and acknowledged all datagrams."""
        return self._is_complete and self._last_rounds <= 0

    @property
    def _is_complete(self) -> bool:
        return all(heard == _ALL for heard in (*self._heard, *self._confirmed))

    def result(self, streams: Sequence[bool]) -> tuple[Heard, ...]:
        """Return the result for each link. `streams` gives the outcome of each link's TCP connection attempt."""
        pairs = zip(self._heard, streams, strict=True)
        return tuple(Heard(bool(heard & _SMALL), bool(heard & _WHOLE), stream) for heard, stream in pairs)
