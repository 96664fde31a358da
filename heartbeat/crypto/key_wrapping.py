"""Encrypt a new cluster key so that only the receiving node can read it.

An eavesdropper may know the key that is being replaced, so that key cannot protect its successor. Each daemon therefore
generates an X25519 key pair at startup, which is never written to disk.
"""

import os

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.file_changes import BadBox, Keys, KeyShown

_PUBLIC_BYTES = 32
_MARK_BYTES = 8
_NONCE = bytes(12)
"""A constant nonce is safe because each derived key encrypts only one message."""


def new_secret() -> bytes:
    """Return a random secret in the form that authkeys uses."""
    return os.urandom(32).hex().encode()


def wrap_key(secret: bytes, lock: bytes) -> bytes:
    """Encrypt a secret for the node with the public key `lock`. Raises ValueError if the public key is invalid."""
    own = X25519PrivateKey.generate()
    public = own.public_key().public_bytes_raw()
    shared = own.exchange(X25519PublicKey.from_public_bytes(lock))
    return public + AESGCM(_box_key(shared, public, lock)).encrypt(_NONCE, secret, None)


class WrappingKeyPair:
    """The X25519 key pair with which this daemon receives new cluster keys."""

    def __init__(self) -> None:
        self._private = X25519PrivateKey.generate()
        self._public = self._private.public_key().public_bytes_raw()

    def open(self, box: bytes) -> bytes:
        """Decrypt a secret that was encrypted for this daemon. Raises BadBox."""
        public, sealed = box[:_PUBLIC_BYTES], box[_PUBLIC_BYTES:]
        try:
            shared = self._private.exchange(X25519PublicKey.from_public_bytes(public))
            return AESGCM(_box_key(shared, public, self._public)).decrypt(_NONCE, sealed, None)
        except InvalidTag, ValueError:
            raise BadBox(
                "cannot decrypt the new key: this node has restarted since the key was encrypted for it"
            ) from None

    def show(self, keys: AuthKeys) -> Keys:
        """Return the fingerprints of this node's cluster keys, and its public key."""
        shown = tuple(KeyShown(key.number, key.method, _fingerprint(key)) for key in keys.keys.values())
        return Keys(keys.active.number, shown, self._public)


def _box_key(shared: bytes, public: bytes, lock: bytes) -> bytes:
    return HKDF(hashes.SHA256(), 32, salt=None, info=b"pacekeeper key box " + public + lock).derive(shared)


def _fingerprint(key: Key) -> bytes:
    return HKDF(hashes.SHA256(), _MARK_BYTES, salt=None, info=b"pacekeeper mark").derive(key.secret or b"-")
