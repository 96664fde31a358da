"""Sealed datagrams with protection against replay: who sent it, in which life, as which one of that life.

Layout: `PK`, version 1, key number, length of the name, name, generation (8), salt (16), sequence (8), sealed payload.
The salt is random for each life, so that even a node that lost its disk, and with it the memory of its generations,
never uses a key and nonce of AES-GCM a second time.
"""

import struct
from collections.abc import Iterable
from dataclasses import dataclass

from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.crypto.seal import BadSeal, Seal, derive_seal
from heartbeat.messages import Member

DATAGRAM_BYTES_MAX = 60_000
SALT_BYTES = 16
WINDOW = 1024
"""How far behind the newest sequence a datagram may come (links differ in delay) and still be told from a replay."""

SENDERS_MAX = 512
"""So many names are remembered; only nodes that know the secret can add one."""

_LAST_SEQUENCES = 1 << 48
"""From here on sequences belong to last words. A life with a million datagrams a second comes here in 9 years."""

_MAGIC = b"PK\x01"
_PREFIX = struct.Struct(">3sBB")
_LIFE = struct.Struct(">Q16sQ")


class DatagramRefused(ValueError):
    """The datagram is not accepted: malformed, not authenticated, or seen before."""


class DatagramSealer:
    """Seals what one life of this node sends."""

    def __init__(self, keys: AuthKeys, me: Member, salt: bytes) -> None:
        """`salt` is SALT_BYTES of randomness that no other life uses."""
        assert len(salt) == SALT_BYTES
        self._me = me
        self._salt = salt
        self._sequence = 0
        self._last_sequence = _LAST_SEQUENCES
        self.use(keys.active)

    def use(self, key: Key) -> None:
        """Seal with this key from now on. The sequences go on, for one key may come back."""
        name = self._me.name.encode()
        self._prefix = _PREFIX.pack(_MAGIC, key.number, len(name)) + name
        self._seal = derive_seal(key, _context(self._me, self._salt))

    def seal(self, payload: bytes) -> bytes:
        """The datagram that carries this payload, with the next sequence."""
        self._sequence += 1
        assert self._sequence < _LAST_SEQUENCES, "no sequence is used twice under one key"
        return self._seal_as(self._sequence, payload)

    def seal_last(self, payloads: Iterable[bytes]) -> tuple[bytes, ...]:
        """Datagrams to be sent, in this order, when this life has ended. Later ones replace those sealed before.

        Their sequences are above all that the life uses: whoever sends them needs no key, and repeats no nonce.
        """
        sealed = tuple(
            self._seal_as(sequence, payload) for sequence, payload in enumerate(payloads, self._last_sequence)
        )
        self._last_sequence += len(sealed)
        return sealed

    def _seal_as(self, sequence: int, payload: bytes) -> bytes:
        header = self._prefix + _LIFE.pack(self._me.generation, self._salt, sequence)
        return header + self._seal.seal(sequence, header, payload)


@dataclass(frozen=True, slots=True)
class OpenedDatagram:
    """An authenticated datagram that is new on its link."""

    sender: Member
    payload: bytes
    repeated: bool
    """It came on another link before: it shows that this link works, and says nothing new."""


class DatagramOpener:
    """Opens what other nodes sealed. What it refuses changes nothing in it."""

    def __init__(self, keys: AuthKeys) -> None:
        self._keys = keys
        self._senders: dict[str, _Sender] = {}

    def take(self, keys: AuthKeys) -> None:
        """Open with these keys from now on. What was seen before stays seen."""
        for sender in self._senders.values():
            if self._keys.keys.get(sender.number) != keys.keys.get(sender.number):
                sender.number = 0  # no key has it: the next datagram is looked at as the first under another key
        self._keys = keys

    def open(self, data: bytes, link: str) -> OpenedDatagram:
        """Check one datagram that came on this link. Raises DatagramRefused with the reason."""
        number, member, salt, sequence, header = _parse(data)
        key = self._keys.keys.get(number)
        if key is None:
            raise DatagramRefused(f"sealed with key {number}, which is not in authkeys")
        known = self._senders.get(member.name)
        if known is not None and member.generation < known.member.generation:
            raise DatagramRefused(f"of an earlier life of {member.name}")
        same = known if known is not None and known.is_life(member, salt, number) else None
        seal = same.seal if same is not None else derive_seal(key, _context(member, salt))
        try:
            payload = seal.open(sequence, header, data[len(header) :])
        except BadSeal as error:
            raise DatagramRefused(str(error)) from None
        if same is None:
            same = self._admit(known, member, salt, number, seal)
        if not same.window(link).take(sequence):
            raise DatagramRefused(f"seen before, or too late, from {member.name}")
        return OpenedDatagram(member, payload, repeated=not same.overall.take(sequence))

    def _admit(self, known: "_Sender | None", member: Member, salt: bytes, number: int, seal: Seal) -> "_Sender":
        """An authenticated first datagram of a life, or the first under another key of the same life."""
        if known is not None and member == known.member and salt != known.salt:
            raise DatagramRefused(f"of another life of {member.name} with the same generation")
        if known is not None and member == known.member:
            known.number, known.seal = number, seal  # authkeys changed there; the sequence goes on
            return known
        if known is None and len(self._senders) >= SENDERS_MAX:
            raise DatagramRefused("too many senders")
        sender = _Sender(member, salt, number, seal)
        self._senders[member.name] = sender
        return sender


class _Sender:
    """What is known of the newest life of one name."""

    def __init__(self, member: Member, salt: bytes, number: int, seal: Seal) -> None:
        self.member = member
        self.salt = salt
        self.number = number
        self.seal = seal
        self.overall = ReplayWindow()
        self._links: dict[str, ReplayWindow] = {}

    def is_life(self, member: Member, salt: bytes, number: int) -> bool:
        return member == self.member and salt == self.salt and number == self.number

    def window(self, link: str) -> "ReplayWindow":
        if link not in self._links:
            self._links[link] = ReplayWindow()
        return self._links[link]


class ReplayWindow:
    """Takes each number once; numbers more than WINDOW behind the newest are not taken."""

    def __init__(self) -> None:
        self._newest = 0
        self._seen = 0
        """Bit i: `newest - i` was taken."""

    def take(self, sequence: int) -> bool:
        """Whether this number is new; then it is not new any more."""
        ahead = sequence - self._newest
        if ahead > 0:
            self._seen = 1 if ahead >= WINDOW else ((self._seen << ahead) | 1) & ((1 << WINDOW) - 1)
            self._newest = sequence
            return True
        if -ahead >= WINDOW or sequence <= 0 or self._seen >> -ahead & 1:
            return False
        self._seen |= 1 << -ahead
        return True


def _context(member: Member, salt: bytes) -> bytes:
    return b"datagram " + member.name.encode() + b" " + str(member.generation).encode() + b" " + salt


def _parse(data: bytes) -> tuple[int, Member, bytes, int, bytes]:
    try:
        magic, number, length = _PREFIX.unpack_from(data)
        name = data[_PREFIX.size : _PREFIX.size + length].decode("utf-8")
        generation, salt, sequence = _LIFE.unpack_from(data, _PREFIX.size + length)
    except (struct.error, UnicodeDecodeError):
        raise DatagramRefused("not a datagram of this kind of cluster") from None
    if magic != _MAGIC or not name or len(data) > DATAGRAM_BYTES_MAX:
        raise DatagramRefused("not a datagram of this kind of cluster")
    header = data[: _PREFIX.size + length + _LIFE.size]
    return number, Member(name, generation), salt, sequence, header
