"""Programs, which say with each request who they are: by user and password, or by a token."""

from __future__ import annotations

import base64
import binascii
import hmac
import secrets
import time

from msgspec.structs import replace
from starlette.requests import Request

from console.privileged.client import PrivilegedClient
from console.privileged.messages import LoggedIn, Refused

REMEMBERED_MAX = 100
"""So many of them need no new login with each request."""


class Programs:
    """Their sessions."""

    def __init__(self, privileged: PrivilegedClient) -> None:
        self._privileged = privileged
        self._key = secrets.token_bytes(32)
        self._sessions: dict[bytes, str] = {}
        """By a digest of what they sent as Authorization."""

    async def known(self, request: Request, address: str) -> LoggedIn | Refused | None:
        """Who a request says that it is from, with his session; None: it does not say so in a way that there is."""
        given = request.headers["authorization"]
        key = hmac.digest(self._key, given.encode(), "sha256")
        session = self._sessions.get(key, "")
        found: LoggedIn | Refused | None = await self._privileged.check(session) if session else None
        if isinstance(found, LoggedIn):
            found = replace(found, token=found.token or session)
        else:
            found = await self._log_in(given, address)
        if not isinstance(found, LoggedIn):
            return found
        self._sessions = dict([*self._sessions.items(), (key, found.token)][-REMEMBERED_MAX:])
        # Who sends the password each time has just given it.
        return found if found.is_program else replace(found, at=int(time.time()))

    async def _log_in(self, given: str, address: str) -> LoggedIn | Refused | None:
        kind, _, rest = given.partition(" ")
        if kind.lower() == "bearer":
            return await self._privileged.use_token(rest.strip(), address)
        if kind.lower() != "basic":
            return None
        try:
            user, _, password = base64.b64decode(rest, validate=True).decode().partition(":")
        except (binascii.Error, UnicodeDecodeError):
            return None
        return await self._privileged.log_in(user, password, address)
