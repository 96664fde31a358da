"""Keep datagrams, streams and crash announcements on the same set of authentication keys."""

import os

import msgspec

from heartbeat.config.authkeys import AuthKeys
from heartbeat.crypto.datagram_auth import SALT_BYTES, DatagramOpener, DatagramSealer
from heartbeat.daemon.crash_announcer_process import CrashAnnouncerProcess
from heartbeat.messages import Member
from heartbeat.network.tcp_streams import StreamHub
from heartbeat.packets import Echo, OtherEngine, Packet, SizePacket
from heartbeat.session.messages import Fragment
from heartbeat.tiebreak.messages import Ask

_encode = msgspec.msgpack.Encoder().encode


class KeyRing:
    """Holds the keys from authkeys.

    It updates the components that use them when the keys change or the messaging layer restarts.
    """

    def __init__(self, keys: AuthKeys, streams: StreamHub, will: CrashAnnouncerProcess) -> None:
        self.keys = keys
        self._streams = streams
        self._crash_announcer = will
        self.opener = DatagramOpener(keys)
        self._sealer: DatagramSealer | None = None
        self._me: Member | None = None

    def set_incarnation(self, me: Member | None) -> None:
        """Set the sender identity for outgoing authenticated messages.

        `me` is this node's name and the generation number of its current run. Pass None while the messaging layer is
        restarting and has no generation number yet.
        """
        self._me = me
        self._sealer = None if me is None else DatagramSealer(self.keys, me, os.urandom(SALT_BYTES))
        self._streams.set_incarnation(me)
        self._seal_crash_announcements()

    def set_keys(self, keys: AuthKeys) -> None:
        """Switch to new keys without restarting the messaging layer."""
        self.keys = keys
        self.opener.set_keys(keys)
        self._streams.set_keys(keys)
        if self._sealer is not None:
            self._sealer.use(keys.active)
            self._seal_crash_announcements()

    def _seal_crash_announcements(self) -> None:
        if self._me is not None and self._sealer is not None:
            self._crash_announcer.seal(self._sealer, self._me, _encode)

    def seal(self, packet: Packet | SizePacket | Echo | OtherEngine | Ask) -> bytes | None:
        """Return an authenticated datagram containing the packet, or None while the messaging layer is restarting."""
        if self._sealer is None:
            return None
        return self._sealer.seal(_encode(packet), is_confidential=isinstance(packet, Fragment))
