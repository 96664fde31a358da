"""Message authentication and encryption with the cluster's shared secret.

To seal a payload is to authenticate it and, depending on the method, encrypt it. Each direction and purpose has its own
key, derived from the secret and a context string, so data sealed for one purpose is rejected for any other.

- sha1, md5, sha256: HMAC with that digest. The payload is not encrypted.
- aes256-gcm: authenticated encryption. The sequence number is the nonce and must never repeat within a context.
- crc: CRC-32, which detects only accidental corruption.
"""

import struct
import zlib
from typing import Protocol

from cryptography.exceptions import InvalidSignature, InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hmac import HMAC
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from heartbeat.config.authkeys import Key

_SEQUENCE = struct.Struct(">Q")
_CRC = struct.Struct(">I")


class BadSeal(ValueError):
    """A message failed authentication."""


class Seal(Protocol):
    """Authenticates, and optionally encrypts, the payloads sent in one direction."""

    def seal(self, sequence: int, header: bytes, payload: bytes) -> bytes:
        """Return the protected payload. The sequence number and header are authenticated but not included."""
        ...

    def open(self, sequence: int, header: bytes, sealed: bytes) -> bytes:
        """Verify a protected payload and return the plaintext. Raises BadSeal."""
        ...


def derive_seal(key: Key, context: bytes) -> Seal:
    """Derive an authenticator from a cluster key. `context` must uniquely identify the purpose and direction."""
    if key.method == "crc":
        return _CrcSeal(context)
    derived = HKDF(hashes.SHA256(), 32, salt=None, info=b"pacekeeper " + key.method.encode() + b" " + context)
    material = derived.derive(key.secret)
    match key.method:
        case "aes256-gcm":
            return _GcmSeal(material)
        case "sha256":
            return _MacSeal(HMAC(material, hashes.SHA256()), 32)
        case "sha1":
            return _MacSeal(HMAC(material, hashes.SHA1()), 20)
        case "md5":
            return _MacSeal(HMAC(material, hashes.MD5()), 16)


class _MacSeal:
    """Authenticates a payload by appending an HMAC."""

    def __init__(self, empty: HMAC, size: int) -> None:
        self._empty = empty
        self._size = size

    def _mac(self, sequence: int, header: bytes, payload: bytes) -> HMAC:
        mac = self._empty.copy()
        mac.update(_SEQUENCE.pack(sequence) + _SEQUENCE.pack(len(header)) + header)
        mac.update(payload)
        return mac

    def seal(self, sequence: int, header: bytes, payload: bytes) -> bytes:
        return payload + self._mac(sequence, header, payload).finalize()

    def open(self, sequence: int, header: bytes, sealed: bytes) -> bytes:
        if len(sealed) < self._size:
            raise BadSeal("the packet is too short to contain a digest")
        payload = sealed[: -self._size]
        try:
            self._mac(sequence, header, payload).verify(sealed[-self._size :])
        except InvalidSignature:
            raise BadSeal("wrong digest") from None
        return payload


class _GcmSeal:
    """Encrypts and authenticates a payload with AES-256-GCM, using the sequence number as the nonce."""

    def __init__(self, material: bytes) -> None:
        self._cipher = AESGCM(material)

    def seal(self, sequence: int, header: bytes, payload: bytes) -> bytes:
        return self._cipher.encrypt(bytes(4) + _SEQUENCE.pack(sequence), payload, header)

    def open(self, sequence: int, header: bytes, sealed: bytes) -> bytes:
        try:
            return self._cipher.decrypt(bytes(4) + _SEQUENCE.pack(sequence), sealed, header)
        except InvalidTag, ValueError:
            raise BadSeal("wrong authentication tag") from None


class _CrcSeal:
    """Appends a CRC-32 to a payload. This provides no authentication."""

    def __init__(self, context: bytes) -> None:
        self._start = zlib.crc32(context)

    def _crc(self, sequence: int, header: bytes, payload: bytes) -> bytes:
        crc = zlib.crc32(_SEQUENCE.pack(sequence) + _SEQUENCE.pack(len(header)) + header, self._start)
        return _CRC.pack(zlib.crc32(payload, crc))

    def seal(self, sequence: int, header: bytes, payload: bytes) -> bytes:
        return payload + self._crc(sequence, header, payload)

    def open(self, sequence: int, header: bytes, sealed: bytes) -> bytes:
        if len(sealed) < _CRC.size:
            raise BadSeal("the packet is too short to contain a checksum")
        payload = sealed[: -_CRC.size]
        if self._crc(sequence, header, payload) != sealed[-_CRC.size :]:
            raise BadSeal("wrong checksum")
        return payload
