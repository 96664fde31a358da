"""The handshake and authenticated frames of a TCP stream between two nodes.

Each side sends a plaintext hello with its name, generation and a random nonce. The connecting side adds the key number.
The keys for both directions are derived from the shared secret and both hellos. Each side then sends an authenticated
empty frame, which proves that it has the secret and is not replaying another connection. Later frames are numbered
consecutively, and any deviation closes the connection.
"""

import struct

from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.crypto.message_auth import BadSeal, Seal, derive_seal
from heartbeat.messages import STACK_NAMES, Engine, Member

NONCE_BYTES = 32
FRAME_BYTES_MAX = 32 * 1024
"""The size limit for a session chunk plus authentication overhead. A larger frame is rejected before it is read."""

_MAGICS: dict[Engine, bytes] = {"heartbeat": b"PKS\x01", "corosync": b"PKC\x01"}
_HELLO = struct.Struct(">4sBQ32sB")


class HandshakeFailed(ValueError):
    """The peer failed to authenticate as a node of this cluster."""


class StreamHandshake:
    """One side of the handshake in which two nodes prove that they have the shared secret."""

    def __init__(
        self, keys: AuthKeys, me: Member, nonce: bytes, expected: str | None, engine: Engine = "heartbeat"
    ) -> None:
        """Prepare the authentication handshake for one TCP connection.

        `expected` is the peer's name for an outgoing connection, or None for an incoming connection.
        """
        assert len(nonce) == NONCE_BYTES
        self._keys = keys
        self._me = me
        self._engine = engine
        self._expected = expected
        self.hello = _encode_hello(keys.active.number if expected is not None else 0, me, nonce, engine)
        """The first message to send."""
        self._seals: tuple[Seal, Seal] | None = None
        self.peer: Member | None = None
        self.key: Key | None = keys.active if expected is not None else None
        """The key for both directions. The connecting side chooses it, so keys can be rotated one node at a time."""

    def receive_hello(self, data: bytes) -> bytes:
        """Process the peer's hello and return the proof to send. Raises HandshakeFailed."""
        number, peer, engine = _decode_hello(data)
        if engine != self._engine:
            raise HandshakeFailed(
                f"{peer.name!a} runs on {STACK_NAMES[engine]}, and {self._me.name} on {STACK_NAMES[self._engine]}"
            )
        if self._expected is not None and peer.name != self._expected:
            raise HandshakeFailed(f"{peer.name} answered where {self._expected} was expected")
        if peer.name == self._me.name:
            raise HandshakeFailed("the peer has the same name as this node")
        if self.key is None:
            self.key = self._keys.keys.get(number)
        if self.key is None:
            raise HandshakeFailed(f"the peer uses key {number}, which is not in authkeys")
        connector, acceptor = (self.hello, data) if self._expected is not None else (data, self.hello)
        both = connector + acceptor
        forth = derive_seal(self.key, b"stream connector " + both)
        back = derive_seal(self.key, b"stream acceptor " + both)
        self._seals = (forth, back) if self._expected is not None else (back, forth)
        self.peer = peer
        return self._seals[0].seal(0, b"", b"")

    def verify_proof(self, data: bytes) -> StreamSeals:
        """Verify the peer's first authenticated frame, completing the handshake. Raises HandshakeFailed."""
        assert self._seals is not None, "the hello comes first"
        try:
            payload = self._seals[1].open(0, b"", data)
        except BadSeal as error:
            raise HandshakeFailed(f"the peer does not have the cluster's key ({error})") from None
        if payload:
            raise HandshakeFailed("the peer's authentication frame contains unexpected data")
        return StreamSeals(*self._seals)


class StreamSeals:
    """Protects outgoing frames and verifies incoming frames of an established connection, in strict order."""

    def __init__(self, outbound: Seal, inbound: Seal) -> None:
        self._outbound = outbound
        self._inbound = inbound
        self._sent = 0
        self._received = 0

    def seal(self, payload: bytes) -> bytes:
        """Return the next outgoing frame, containing `payload`."""
        self._sent += 1
        return self._outbound.seal(self._sent, b"", payload)

    def open(self, frame: bytes) -> bytes:
        """Verify the next incoming frame and return its payload. On BadSeal, the caller must close the connection."""
        payload = self._inbound.open(self._received + 1, b"", frame)
        self._received += 1
        return payload


def _encode_hello(number: int, me: Member, nonce: bytes, engine: Engine) -> bytes:
    name = me.name.encode()
    return _HELLO.pack(_MAGICS[engine], number, me.generation, nonce, len(name)) + name


def _decode_hello(data: bytes) -> tuple[int, Member, Engine]:
    try:
        magic, number, generation, _nonce, length = _HELLO.unpack_from(data)
        name = data[_HELLO.size :].decode("utf-8")
    except struct.error, UnicodeDecodeError:
        raise HandshakeFailed("the peer does not use the Pacekeeper protocol") from None
    engine = next((engine for engine, own in _MAGICS.items() if own == magic), None)
    if engine is None or len(data) - _HELLO.size != length or not name:
        raise HandshakeFailed("the peer does not use the Pacekeeper protocol")
    return number, Member(name, generation), engine
