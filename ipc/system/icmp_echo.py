"""Send ICMP echo requests and parse the replies.

Unprivileged ping sockets are used if `net.ipv4.ping_group_range` allows them. Otherwise raw sockets are used, which
require root. Sources: RFC 792, RFC 4443, RFC 1071 (checksum), icmp(7) and raw(7).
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
"""The number of bytes read from a reply. Only its beginning is needed."""


class EchoSocket:
    """A non-blocking ping socket. A random token distinguishes its replies from those for other processes."""

    def __init__(self, family: socket.AddressFamily = socket.AF_INET) -> None:
        """Open the socket. Raises OSError if this process is not permitted to send pings."""
        self.family = family
        self._token = os.urandom(_TOKEN_BYTES)
        try:
            self.socket = socket.socket(family, socket.SOCK_DGRAM, _PROTOCOL[family])
        except PermissionError:
            self.socket = socket.socket(family, socket.SOCK_RAW, _PROTOCOL[family])
            self._filter_replies()
        self.socket.setblocking(False)

    def send_request(self, number: int, address: tuple[str, int] | tuple[str, int, int, int], length: int = 0) -> None:
        """Send an echo request with about `length` bytes of payload. A send error is treated like a lost packet."""
        data = self._token.ljust(length & ~1, b"\0")
        # Derive the identifier from the token. On a ping socket, the kernel overrides it.
        kind, (identifier,) = _REQUEST[self.family], struct.unpack_from("!H", self._token)
        # For ICMPv6, the kernel replaces the checksum with one that also covers the addresses.
        summed = checksum(_HEADER.pack(kind, 0, 0, identifier, number) + data)
        try:
            self.socket.sendto(_HEADER.pack(kind, 0, summed, identifier, number) + data, address)
        except OSError:
            return

    def receive_reply(self) -> tuple[str, int] | None:
        """Read one packet and return its source and sequence number, or None if it is not a reply to this socket.

        Raises OSError if no packet is pending, or if a router reported an error for an earlier request.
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

    def _filter_replies(self) -> None:
        """Make a raw socket drop all ICMP types except echo replies.

        In the kernel's filter mask, for both IPv4 and IPv6, a set bit means that the type is dropped.
        """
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
