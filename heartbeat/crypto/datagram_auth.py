"""Authenticated datagrams with replay protection.

The layout is `PK`, version 1, key number, name length, sender name, generation (8 bytes), salt (16 bytes), sequence
number (8 bytes) and the protected payload. Each incarnation has a random salt. A node that loses its disk may repeat a
generation, but it never reuses an AES-GCM key and nonce.

Version 2 has the same layout, and is encrypted whatever the key's method. It is for controller messages, which may
contain passwords and would be readable by the whole subnet on a broadcast or multicast link.
"""

import struct
from collections.abc import Iterable
from dataclasses import dataclass

from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.crypto.message_auth import BadSeal, Seal, derive_seal
from heartbeat.messages import Member

DATAGRAM_BYTES_MAX = 60_000
SALT_BYTES = 16
WINDOW = 1024
"""The size of the replay window. Datagrams can arrive out of order because links have different delays."""

SENDERS_MAX = 512
"""The maximum number of senders tracked. Only authenticated nodes can add an entry."""

_LAST_SEQUENCES = 1 << 48
"""The first sequence number reserved for crash announcements. A million datagrams per second reach it in 9 years."""

_MAGIC = b"PK\x01"
_CONFIDENTIAL_MAGIC = b"PK\x02"
_PREFIX = struct.Struct(">3sBB")
_INCARNATION = struct.Struct(">Q16sQ")


class DatagramRefused(ValueError):
    """A datagram was rejected because it is malformed, unauthenticated or replayed."""


class DuplicateDatagram(DatagramRefused):
    """A recent datagram arrived again on the same link.

    This is normal if the sender uses two addresses of this node, or if the network duplicates packets.
    """


class DatagramSealer:
    """Authenticates this node's outgoing datagrams, for one run (incarnation) of the messaging layer."""

    def __init__(self, keys: AuthKeys, me: Member, salt: bytes) -> None:
        """Prepare to authenticate outgoing datagrams with the active key.

        `salt` is SALT_BYTES of random data, unique to this run (incarnation) of the messaging layer.
        """
        assert len(salt) == SALT_BYTES
        self._me = me
        self._salt = salt
        self._sequence = 0
        self._last_sequence = _LAST_SEQUENCES
        self.use(keys.active)

    def use(self, key: Key) -> None:
        """Switch to another key for outgoing datagrams.

        Sequence numbers are not reset, because an earlier key may be used again.
        """
        name = self._me.name.encode()
        self._prefix = _PREFIX.pack(_MAGIC, key.number, len(name)) + name
        self._seal = derive_seal(key, _context(self._me, self._salt))
        self._confidential_seal = _derive_confidential_seal(key, self._me, self._salt)

    def seal(self, payload: bytes, *, is_confidential: bool = False) -> bytes:
        """Return an authenticated datagram with the payload and the next sequence number."""
        self._sequence += 1
        assert self._sequence < _LAST_SEQUENCES, "a packet sequence number must not be used twice with the same key"
        return self._seal_as(self._sequence, payload, is_confidential=is_confidential)

    def seal_last(self, payloads: Iterable[bytes]) -> tuple[bytes, ...]:
        """Prepare authenticated datagrams for a helper process to send, in order, if this daemon crashes.

        The helper therefore needs no key. Each call replaces the datagrams of earlier calls. Their sequence numbers are
        higher than any that the daemon uses, so no nonce is used twice.
        """
        sealed = tuple(
            self._seal_as(sequence, payload) for sequence, payload in enumerate(payloads, self._last_sequence)
        )
        self._last_sequence += len(sealed)
        return sealed

    def _seal_as(self, sequence: int, payload: bytes, *, is_confidential: bool = False) -> bytes:
        header = self._prefix + _INCARNATION.pack(self._me.generation, self._salt, sequence)
        if is_confidential:
            header = _CONFIDENTIAL_MAGIC + header.removeprefix(_MAGIC)
            return header + self._confidential_seal.seal(sequence, header, payload)
        return header + self._seal.seal(sequence, header, payload)


@dataclass(frozen=True, slots=True)
class OpenedDatagram:
    """An authenticated datagram that has not been received on its link before."""

    sender: Member
    payload: bytes
    repeated: bool
    """Whether another link delivered the datagram first. The copy then only shows that this link works."""


@dataclass(slots=True)
class VerifiedDatagram:
    """An authenticated datagram that may be a replay."""

    sender: Member
    payload: bytes
    salt: bytes
    sequence: int
    key_number: int
    seal: Seal


class DatagramOpener:
    """Authenticates datagrams from other nodes and detects replays.

    Only accepted datagrams update the stored state of a sender.
    """

    def __init__(self, keys: AuthKeys) -> None:
        self._keys = keys
        self._senders: dict[str, _Sender] = {}

    def set_keys(self, keys: AuthKeys) -> None:
        """Switch to new authentication keys.

        The record of sequence numbers already received is kept, so that replays are still detected.
        """
        for sender in self._senders.values():
            if self._keys.keys.get(sender.number) != keys.keys.get(sender.number):
                sender.number = 0  # an invalid key number, so the next datagram derives the key again
        self._keys = keys

    def open(self, data: bytes, link: str) -> OpenedDatagram:
        """Verify and decode a datagram received on `link`. Raises DatagramRefused."""
        return self.accept(self.verify(data), link)

    def verify(self, data: bytes) -> VerifiedDatagram:
        """Authenticate and decode a datagram without changing any state. Raises DatagramRefused."""
        number, member, salt, sequence, header = _parse(data)
        key = self._keys.keys.get(number)
        if key is None:
            raise DatagramRefused(f"signed with key {number}, which is not in authkeys")
        known = self._senders.get(member.name)
        same = known if known is not None and known.matches(member, salt, number) else None
        seal = same.seal if same is not None else derive_seal(key, _context(member, salt))
        used = _derive_confidential_seal(key, member, salt) if header.startswith(_CONFIDENTIAL_MAGIC) else seal
        try:
            payload = used.open(sequence, header, data[len(header) :])
        except BadSeal as error:
            raise DatagramRefused(str(error)) from None
        return VerifiedDatagram(member, payload, salt, sequence, number, seal)

    def accept(self, datagram: VerifiedDatagram, link: str) -> OpenedDatagram:
        """Record a datagram as received on `link`, and reject its sender's earlier incarnations from now on.

        Raises DatagramRefused if the datagram is a replay.
        """
        member = datagram.sender
        known = self._senders.get(member.name)
        if known is not None and member.generation < known.member.generation:
            raise DatagramRefused(f"sent before {member.name} last restarted")
        if known is None or not known.matches(member, datagram.salt, datagram.key_number):
            known = self._admit(known, member, datagram.salt, datagram.key_number, datagram.seal)
        window = known.window(link)
        if not window.accept(datagram.sequence):
            kind = DatagramRefused if window.is_outdated(datagram.sequence) else DuplicateDatagram
            raise kind(f"duplicate or outdated packet from {member.name}")
        return OpenedDatagram(member, datagram.payload, repeated=not known.overall.accept(datagram.sequence))

    def _admit(self, known: _Sender | None, member: Member, salt: bytes, number: int, seal: Seal) -> _Sender:
        """Start tracking a peer's key and sequence numbers.

        This is called for the first valid datagram after the peer has restarted or changed its key.
        """
        if known is not None and member == known.member and salt != known.salt:
            raise DatagramRefused(
                f"two different senders use the name {member.name} and the same generation number (restart counter)"
            )
        if known is not None and member == known.member:
            known.number, known.seal = number, seal  # the sender switched keys; its sequence numbers continue
            return known
        if known is None and len(self._senders) >= SENDERS_MAX:
            raise DatagramRefused("too many senders")
        sender = _Sender(member, salt, number, seal)
        self._senders[member.name] = sender
        return sender


class _Sender:
    """The key and the replay protection state for verifying one peer's datagrams since that peer last restarted."""

    def __init__(self, member: Member, salt: bytes, number: int, seal: Seal) -> None:
        self.member = member
        self.salt = salt
        self.number = number
        self.seal = seal
        self.overall = ReplayWindow()
        self._links: dict[str, ReplayWindow] = {}

    def matches(self, member: Member, salt: bytes, number: int) -> bool:
        return member == self.member and salt == self.salt and number == self.number

    def window(self, link: str) -> ReplayWindow:
        if link not in self._links:
            self._links[link] = ReplayWindow()
        return self._links[link]


class ReplayWindow:
    """Accepts each sequence number once, and rejects numbers that are WINDOW or more behind the newest."""

    def __init__(self) -> None:
        self._newest = 0
        self._seen = 0
        """A bit mask in which bit i is set if `newest - i` was accepted."""

    def accept(self, sequence: int) -> bool:
        """Return whether the sequence number is new, and mark it as seen."""
        ahead = sequence - self._newest
        if ahead > 0:
            self._seen = 1 if ahead >= WINDOW else ((self._seen << ahead) | 1) & ((1 << WINDOW) - 1)
            self._newest = sequence
            return True
        if self.is_outdated(sequence) or self._seen >> -ahead & 1:
            return False
        self._seen |= 1 << -ahead
        return True

    def is_outdated(self, sequence: int) -> bool:
        """Return whether the sequence number lies before the window."""
        return sequence <= max(0, self._newest - WINDOW)


def _context(member: Member, salt: bytes) -> bytes:
    return b"datagram " + member.name.encode() + b" " + str(member.generation).encode() + b" " + salt


def _derive_confidential_seal(key: Key, member: Member, salt: bytes) -> Seal:
    return derive_seal(Key(key.number, "aes256-gcm", key.secret), b"confidential " + _context(member, salt))


def _parse(data: bytes) -> tuple[int, Member, bytes, int, bytes]:
    try:
        magic, number, length = _PREFIX.unpack_from(data)
        name = data[_PREFIX.size : _PREFIX.size + length].decode("utf-8")
        generation, salt, sequence = _INCARNATION.unpack_from(data, _PREFIX.size + length)
    except struct.error, UnicodeDecodeError:
        raise DatagramRefused("not a Pacekeeper datagram") from None
    if magic not in (_MAGIC, _CONFIDENTIAL_MAGIC) or not name or len(data) > DATAGRAM_BYTES_MAX:
        raise DatagramRefused("not a Pacekeeper datagram")
    header = data[: _PREFIX.size + length + _INCARNATION.size]
    return number, Member(name, generation), salt, sequence, header
