"""Keys on their way to a node: locked so that this node alone can open them.

What nodes tell each other is protected by the present key. One that is replaced may be known to somebody who listens,
and must not give the next one away: so each node has a lock of its own (X25519), made at its start, and never on disk.
"""

import os

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.file_changes import Keys, KeyShown

_PUBLIC_BYTES = 32
_MARK_BYTES = 8
_NONCE = bytes(12)
"""Each box has a key of its own, which seals once."""


class BadBox(ValueError):
    """A box was not made for this node's lock."""


def new_secret() -> bytes:
    """A random key, as one word of authkeys."""
    return os.urandom(32).hex().encode()


def close_box(secret: bytes, lock: bytes) -> bytes:
    """Lock a secret for the node that showed this lock. Raises ValueError for what is no lock."""
    own = X25519PrivateKey.generate()
    public = own.public_key().public_bytes_raw()
    shared = own.exchange(X25519PublicKey.from_public_bytes(lock))
    return public + AESGCM(_box_key(shared, public, lock)).encrypt(_NONCE, secret, None)


class KeyLock:
    """This node's lock."""

    def __init__(self) -> None:
        self._private = X25519PrivateKey.generate()
        self._public = self._private.public_key().public_bytes_raw()

    def open(self, box: bytes) -> bytes:
        """The secret in a box. Raises BadBox."""
        public, sealed = box[:_PUBLIC_BYTES], box[_PUBLIC_BYTES:]
        try:
            shared = self._private.exchange(X25519PublicKey.from_public_bytes(public))
            return AESGCM(_box_key(shared, public, self._public)).decrypt(_NONCE, sealed, None)
        except (InvalidTag, ValueError):
            raise BadBox("the key was locked for another start of this node") from None

    def show(self, keys: AuthKeys) -> Keys:
        """What others may know of this node's keys."""
        shown = tuple(KeyShown(key.number, key.method, _mark(key)) for key in keys.keys.values())
        return Keys(keys.active.number, shown, self._public)


def _box_key(shared: bytes, public: bytes, lock: bytes) -> bytes:
    return HKDF(hashes.SHA256(), 32, salt=None, info=b"pacekeeper key box " + public + lock).derive(shared)


def _mark(key: Key) -> bytes:
    return HKDF(hashes.SHA256(), _MARK_BYTES, salt=None, info=b"pacekeeper mark").derive(key.secret or b"-")
