"""ICMP echo: the socket, a request, and what an answer says.

Sources: RFC 792 and RFC 4443 (echo request and reply), RFC 1071 (checksum), icmp(7) and raw(7). The kernel's ping
sockets need no privilege where `net.ipv4.ping_group_range` allows them; elsewhere raw ones do, which root may open.
"""

import os
import socket
import struct

_HEADER = struct.Struct("!BBHHH")
_REQUEST = {socket.AF_INET: 8, socket.AF_INET6: 128}
_REPLY = {socket.AF_INET: 0, socket.AF_INET6: 129}
_PROTOCOL = {socket.AF_INET: socket.IPPROTO_ICMP, socket.AF_INET6: socket.IPPROTO_ICMPV6}
_SOL_RAW, _ICMP_FILTER, _ICMP6_FILTER = 255, 1, 1
_TOKEN_BYTES = 8
_PACKET_BYTES = 2048
"""So much is read of an answer: its beginning tells all."""


class EchoSocket:
    """Never blocks. Its token tells our replies from those to other processes, which a raw socket sees too."""

    def __init__(self, family: socket.AddressFamily = socket.AF_INET) -> None:
        """Raises OSError where this process may not ask at all."""
        self.family = family
        self._token = os.urandom(_TOKEN_BYTES)
        try:
            self.socket = socket.socket(family, socket.SOCK_DGRAM, _PROTOCOL[family])
        except PermissionError:
            self.socket = socket.socket(family, socket.SOCK_RAW, _PROTOCOL[family])
            self._hear_only_replies()
        self.socket.setblocking(False)

    def ask(self, number: int, address: tuple[str, int] | tuple[str, int, int, int], length: int = 0) -> None:
        """Send a request, with about so many bytes behind its head; one that can't leave is as good as lost."""
        data = self._token.ljust(length & ~1, b"\0")
        # The identifier is the token's, where the kernel does not set one of its own.
        kind, (identifier,) = _REQUEST[self.family], struct.unpack_from("!H", self._token)
        # That of ICMPv6 covers addresses too, and the kernel fills it in.
        summed = checksum(_HEADER.pack(kind, 0, 0, identifier, number) + data)
        try:
            self.socket.sendto(_HEADER.pack(kind, 0, summed, identifier, number) + data, address)
        except OSError:
            return

    def hear(self) -> tuple[str, int] | None:
        """Take one packet: who has answered which request; None for anything else.

        Raises OSError where there is none, and for what routers say of an earlier request.
        """
        packet, source = self.socket.recvfrom(_PACKET_BYTES)
        if self.socket.type == socket.SOCK_RAW and self.family == socket.AF_INET:
            packet = packet[(packet[0] & 0x0F) * 4 :]
        if not packet.startswith(self._token, _HEADER.size):
            return None
        kind, _, _, _, number = _HEADER.unpack_from(packet)
        return (source[0], number) if kind == _REPLY[self.family] else None

    def close(self) -> None:
        """Close the socket."""
        self.socket.close()

    def _hear_only_replies(self) -> None:
        """A raw socket gets every ICMP packet of the machine. In both filters a set bit drops the type."""
        reply = _REPLY[self.family]
        if self.family == socket.AF_INET:
            self.socket.setsockopt(_SOL_RAW, _ICMP_FILTER, struct.pack("=I", 0xFFFFFFFF & ~(1 << reply)))
        else:
            words = [0xFFFFFFFF] * 8
            words[reply >> 5] &= ~(1 << (reply & 31))
            self.socket.setsockopt(socket.IPPROTO_ICMPV6, _ICMP6_FILTER, struct.pack("=8I", *words))


def checksum(packet: bytes) -> int:
    """The Internet checksum of an even number of bytes."""
    total: int = sum(struct.unpack(f"!{len(packet) // 2}H", packet))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF
