"""Sessions that any node of the cluster can check: what is signed is kept by the browser (pure)."""

from __future__ import annotations

import base64
import binascii
import hmac

import msgspec

VALID_S = 12 * 3600
"""Without use; in use a session is renewed."""
RENEWED_S = 3600
"""So old is what is signed anew."""
TOKEN_CHARACTERS_MAX = 1024
KEY_BYTES = 32


class LoginSession(msgspec.Struct, frozen=True, array_like=True):
    """Somebody who has logged in. Times in seconds since the epoch."""

    user: str
    proof: str
    """What the login rests on, and ends with: see `logins`."""
    id: str
    """The same for as long as it is renewed."""
    signed: int
    ends: int
    began: int = 1
    """When the password or the word was given. Long ago, where an earlier version signed it."""
    looks_only: bool = False
    """It gives no orders."""


def sign(session: LoginSession, key: bytes) -> str:
    """What a browser keeps."""
    content = _text(msgspec.msgpack.encode(session))
    return f"{content}.{_code(content, key)}"


def read(token: str, key: bytes, now: int) -> LoginSession | None:
    """What was signed with this key and has not ended yet."""
    if len(token) > TOKEN_CHARACTERS_MAX or not token.isascii():
        return None
    content, _, code = token.partition(".")
    if not hmac.compare_digest(_code(content, key), code):
        return None
    try:
        data = base64.urlsafe_b64decode(content + "=" * (-len(content) % 4))
        session = msgspec.msgpack.decode(data, type=LoginSession)
    except (binascii.Error, msgspec.DecodeError):
        return None
    return session if session.signed <= session.ends and now < session.ends else None


def renewed(session: LoginSession, now: int) -> LoginSession | None:
    """The same session for longer, where it is time for that."""
    if now - session.signed < RENEWED_S:
        return None
    return msgspec.structs.replace(session, signed=now, ends=now + VALID_S)


def _code(content: str, key: bytes) -> str:
    return _text(hmac.digest(key, content.encode(), "sha256"))


def _text(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
