"""All that seals and opens with this node's keys: they change together."""

import os

import msgspec

from heartbeat.config.authkeys import AuthKeys
from heartbeat.crypto.datagram_seal import SALT_BYTES, DatagramOpener, DatagramSealer, OpenedDatagram
from heartbeat.daemon.last_words_process import LastWordsProcess
from heartbeat.messages import Member
from heartbeat.network.streams import StreamHub
from heartbeat.packets import Echo, OtherEngine, Packet, SizePacket
from heartbeat.tiebreak.messages import Ask

_encode = msgspec.msgpack.Encoder().encode


class KeyRing:
    """The keys of authkeys, in use by one life after the other."""

    def __init__(self, keys: AuthKeys, streams: StreamHub, will: LastWordsProcess) -> None:
        self.keys = keys
        self._streams = streams
        self._will = will
        self._opener = DatagramOpener(keys)
        self._sealer: DatagramSealer | None = None
        self._me: Member | None = None

    def new_life(self, me: Member | None) -> None:
        """From now on this node is `me` (None: not yet anybody)."""
        self._me = me
        self._sealer = None if me is None else DatagramSealer(self.keys, me, os.urandom(SALT_BYTES))
        self._streams.new_life(me)
        self._seal_will()

    def take(self, keys: AuthKeys) -> None:
        """authkeys changed; this life goes on."""
        self.keys = keys
        self._opener.take(keys)
        self._streams.take(keys)
        if self._sealer is not None:
            self._sealer.use(keys.active)
            self._seal_will()

    def _seal_will(self) -> None:
        if self._me is not None and self._sealer is not None:
            self._will.seal(self._sealer, self._me, _encode)

    def seal(self, packet: Packet | SizePacket | Echo | OtherEngine | Ask) -> bytes | None:
        """The datagram that carries it; None while this node is nobody."""
        return None if self._sealer is None else self._sealer.seal(_encode(packet))

    def open(self, data: bytes, link: str) -> OpenedDatagram:
        """Check a datagram that came on this link. Raises `datagram_seal.DatagramRefused`."""
        return self._opener.open(data, link)
