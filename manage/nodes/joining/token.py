"""The join token, which consists of a one-time secret and the fingerprint of the inviting node's certificate.

Its text form avoids the digits 0 and 1 and includes a checksum, so that a typing error is detected before connecting.
"""

from __future__ import annotations

import base64
import hashlib

from msgspec import Struct

SECRET_BYTES = 12
FINGERPRINT_BYTES = 16
"""The length of the truncated SHA-256 fingerprint. An impostor would need a certificate with the same prefix."""
_CHECK_BYTES = 2
_GROUP = 8


class InvalidToken(ValueError):
    """The text is not a valid join token."""


class JoinToken(Struct, frozen=True):
    """A join token. `fingerprint` authenticates the inviting node, and `secret` authenticates the new node."""

    fingerprint: bytes
    secret: bytes

    def __repr__(self) -> str:
        """Return a representation without the secret, because it may appear in an error message."""
        return f"JoinToken({self.fingerprint.hex()})"

    @property
    def text(self) -> str:
        """The token as hyphen-separated groups of lower-case letters and digits."""
        content = self.fingerprint + self.secret
        whole = base64.b32encode(content + _check(content)).decode("ascii").lower()
        return "-".join(whole[start : start + _GROUP] for start in range(0, len(whole), _GROUP))

    @classmethod
    def parse(cls, text: str) -> JoinToken:
        """Parse a token that a user entered. Raises `InvalidToken`."""
        letters = "".join(text.split()).replace("-", "").upper().replace("0", "O").replace("1", "L")
        size = FINGERPRINT_BYTES + SECRET_BYTES
        wanted = (size + _CHECK_BYTES) * 8 // 5
        if len(letters) != wanted:
            raise InvalidToken(
                f"the token has {len(letters)} letters and digits, but a token from 'crm cluster add' has {wanted}"
            )
        try:
            whole = base64.b32decode(letters)
        except ValueError:
            raise InvalidToken(
                "the token contains invalid characters; expected letters and the digits 2 to 7"
            ) from None
        content = whole[:size]
        if whole[size:] != _check(content):
            raise InvalidToken("the checksum is wrong. Compare the token with the output of 'crm cluster add'")
        return cls(content[:FINGERPRINT_BYTES], content[FINGERPRINT_BYTES:])


def fingerprint_of(certificate: bytes) -> bytes:
    """Return the truncated SHA-256 fingerprint of a DER certificate."""
    return hashlib.sha256(certificate).digest()[:FINGERPRINT_BYTES]


def _check(content: bytes) -> bytes:
    return hashlib.sha256(b"token" + content).digest()[:_CHECK_BYTES]
