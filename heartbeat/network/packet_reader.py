"""Decode datagram payloads into packets (pure).

Most of a large heartbeat is the list of reachable peers, which rarely changes. It is cached, because decoding and
comparing it would otherwise dominate the CPU time in a cluster of a hundred nodes.
"""

import msgspec
from msgspec import Raw
from msgspec.structs import replace

from heartbeat.messages import Member
from heartbeat.packets import Echo, Heartbeat, OtherEngine, Packet, SizePacket
from ipc.transport.safe_decoding import msgpack_decoder

LARGE_BYTES = 512

_HEARS = 1 + Heartbeat.__struct_fields__.index("hears")
"""The index of the `hears` field in an encoded heartbeat, whose first element is the tag."""
_NOBODY = Raw(msgspec.msgpack.encode(()))
_HEARTBEAT = Raw(msgspec.msgpack.encode(Heartbeat.__struct_config__.tag))

_decode = msgpack_decoder(Packet | SizePacket | Echo | OtherEngine)
_split = msgpack_decoder(list[Raw])


class PacketReader:
    """Decodes packets from peers.

    It caches the list of reachable nodes in each peer's heartbeat, to avoid decoding an unchanged list again.
    """

    def __init__(self) -> None:
        self._hears: dict[str, tuple[Raw, tuple[Member, ...]]] = {}

    def read(self, peer: str, payload: bytes) -> Packet | SizePacket | Echo | OtherEngine:
        """Decode the payload of an authenticated datagram from `peer`. Raises MsgspecError."""
        parts = _split(payload) if len(payload) >= LARGE_BYTES else []
        if len(parts) <= _HEARS or parts[0] != _HEARTBEAT:
            packet: Packet | SizePacket | Echo | OtherEngine = _decode(payload)
            return packet
        written, parts[_HEARS] = parts[_HEARS], _NOBODY
        known = self._hears.get(peer)
        if known is not None and known[0] == written:
            rest: Heartbeat = _decode(msgspec.msgpack.encode(parts))
            return replace(rest, hears=known[1])
        heartbeat: Heartbeat = _decode(payload)
        self._hears[peer] = written, heartbeat.hears
        return heartbeat
