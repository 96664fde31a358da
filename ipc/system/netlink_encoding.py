"""Encode and decode netlink messages and their attributes. See netlink(7).

Importing any part of pyroute2 loads all of it, which would add 14 MiB to each daemon that uses netlink.
"""

import struct
from collections.abc import Iterator, Mapping
from typing import NamedTuple

NESTED = 0x8000
"""The flag in an attribute's type that marks its value as a list of attributes."""

_HEADER, _ATTRIBUTE = struct.Struct("=IHHI4x"), struct.Struct("=HH")
_TYPE_MASK = 0x3FFF


class Message(NamedTuple):
    """A netlink message."""

    kind: int
    flags: int
    sequence: int
    body: bytes

    def encode(self) -> bytes:
        """Return the message as a datagram."""
        return _HEADER.pack(_HEADER.size + len(self.body), self.kind, self.flags, self.sequence) + self.body


def decode_messages(datagram: bytes) -> Iterator[Message]:
    """Yield the messages of a datagram."""
    for (kind, flags, sequence), body in _records(datagram, _HEADER):
        yield Message(kind, flags, sequence, body)


def encode_attributes(attributes: Mapping[int, bytes]) -> bytes:
    """Encode attributes, which are given as values by type."""
    return b"".join(
        _ATTRIBUTE.pack(_ATTRIBUTE.size + len(value), kind) + value + bytes(-len(value) % 4)
        for kind, value in attributes.items()
    )


def decode_attributes(data: bytes) -> dict[int, bytes]:
    """Return the values of encoded attributes by type."""
    return {kind & _TYPE_MASK: value for (kind,), value in _records(data, _ATTRIBUTE)}


def _records(data: bytes, header: struct.Struct) -> Iterator[tuple[list[int], bytes]]:
    """Yield the header fields and payload of records that start with their length and are aligned to four bytes."""
    offset = 0
    while offset + header.size <= len(data):
        length, *fields = header.unpack_from(data, offset)
        yield fields, data[offset + header.size : offset + length]
        offset += max(header.size, length + -length % 4)
