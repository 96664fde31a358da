"""Signed session cookies that any node of the cluster can verify. This module performs no I/O."""

from __future__ import annotations

import base64
import binascii
import hmac

import msgspec

VALID_S = 12 * 3600
"""The idle timeout of a session."""
RENEWED_S = 3600
"""The age at which a session cookie is renewed on use."""
TOKEN_CHARACTERS_MAX = 1024
KEY_BYTES = 32


class LoginSession(msgspec.Struct, frozen=True, array_like=True):
    """The content of a session cookie. Times are in seconds since the epoch."""

    user: str
    proof: str
    """A fingerprint of the credential used to log in. The session ends when that credential becomes invalid."""
    id: str
    """The session ID, which stays the same across renewals."""
    signed: int
    ends: int
    began: int = 1
    """The time of authentication. Cookies from versions without this field count as old logins."""
    looks_only: bool = False
    """Whether the session is read-only."""


def sign(session: LoginSession, key: bytes) -> str:
    """Encode and sign a session as a cookie value."""
    content = _text(msgspec.msgpack.encode(session))
    return f"{content}.{_code(content, key)}"


def read(token: str, key: bytes, now: int) -> LoginSession | None:
    """Decode a cookie value. Return None if the signature is invalid or the session has expired."""
    if len(token) > TOKEN_CHARACTERS_MAX or not token.isascii():
        return None
    content, _, code = token.partition(".")
    if not hmac.compare_digest(_code(content, key), code):
        return None
    try:
        data = base64.urlsafe_b64decode(content + "=" * (-len(content) % 4))
        session = msgspec.msgpack.decode(data, type=LoginSession)
    except binascii.Error, msgspec.DecodeError:
        return None
    return session if session.signed <= session.ends and now < session.ends else None


def renewed(session: LoginSession, now: int) -> LoginSession | None:
    """Return the session with a later expiry time, or None if renewal is not yet due."""
    if now - session.signed < RENEWED_S:
        return None
    return msgspec.structs.replace(session, signed=now, ends=now + VALID_S)


def _code(content: str, key: bytes) -> str:
    return _text(hmac.digest(key, content.encode(), "sha256"))


def _text(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
