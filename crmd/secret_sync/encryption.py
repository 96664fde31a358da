"""Encrypts secrets between two controllers, whether or not the cluster stack encrypts its traffic."""

from __future__ import annotations

import hmac
from collections.abc import Iterable

import msgspec

from crmd.secret_sync.messages import Envelope, TransferError
from crmd.secret_sync.records import SecretRecord
from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.crypto.key_wrapping import WrappingKeyPair, wrap_key


class SecretCipher:
    """Holds an X25519 key pair that exists only in this controller's memory. All methods raise TransferError."""

    def __init__(self) -> None:
        self._pair = WrappingKeyPair()

    def seal(self, keys: AuthKeys, records: Iterable[SecretRecord], recipient: bytes) -> Envelope:
        """Encrypt records for the public key `recipient`, which must come from an envelope that `open` accepted."""
        if not _authenticates(keys.active):
            raise TransferError("authkeys uses crc, which cannot authenticate a node; run 'crm cluster rotate-key'")
        own, listed = self._pair.show(keys).lock, list(records)
        box = wrap_key(msgspec.msgpack.encode(listed), recipient) if listed else b""
        return Envelope(own, box, _signature(keys.active, own, box))

    def open(self, keys: AuthKeys, envelope: Envelope) -> list[SecretRecord]:
        """Verify that the sender has a cluster key, and return the enclosed records."""
        valid = (
            _signature(key, envelope.public_key, envelope.box) for key in keys.keys.values() if _authenticates(key)
        )
        if not any(hmac.compare_digest(each, envelope.signature) for each in valid):
            raise TransferError("the nodes have different keys in authkeys")
        try:
            return (
                msgspec.msgpack.decode(self._pair.open(envelope.box), type=list[SecretRecord]) if envelope.box else []
            )
        except ValueError, msgspec.DecodeError:
            raise TransferError("the secrets cannot be decrypted, probably because a controller restarted") from None


def _authenticates(key: Key) -> bool:
    return key.method != "crc"


def _signature(key: Key, public_key: bytes, box: bytes) -> bytes:
    return hmac.digest(key.secret, msgspec.msgpack.encode(("pacekeeper resource secrets", public_key, box)), "sha256")
