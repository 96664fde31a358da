"""Lists the console's users, credentials and active sessions for the Access page."""

from __future__ import annotations

import time

from msgspec import Struct

from console.privileged.sessions import VALID_S, LoginSession
from crmd.remote_access.users import RemoteUsers

SESSIONS_MAX = 1000
"""The number of recently seen sessions to track."""
TOKEN_ID = 8
"""The length of the digest prefix that identifies a token."""


class TokenInfo(Struct, frozen=True):
    """The public details of an API token. Times are in seconds since the epoch."""

    id: str
    made: int
    ends: int
    looks_only: bool


class Person(Struct, frozen=True):
    """A remote user and a summary of that user's credentials."""

    name: str
    password: bool
    certificates: int
    tokens: list[TokenInfo]
    is_limited: bool = False


class ActiveLogin(Struct, frozen=True):
    """A session that has sent requests to this node."""

    id: str
    user: str
    address: str
    """The client address. Empty if the user logged in on another node and has not connected to this controller."""
    began: int
    seen: int
    looks_only: bool
    program: bool


class Certificate(Struct, frozen=True):
    """The details of the TLS certificate that this node presents to browsers."""

    names: list[str]
    ends: int
    fingerprint: str
    """The SHA-256 fingerprint."""
    is_own: bool
    """Whether an administrator installed the certificate and is responsible for renewing it."""


class AccessRegister(Struct, frozen=True):
    """The users, sessions and certificate of a console. If `whole` is false, only the requesting user is listed."""

    whole: bool
    people: list[Person]
    logins: list[ActiveLogin]
    certificate: Certificate | None = None


class SessionTracker:
    """Tracks the sessions that this node has seen."""

    def __init__(self) -> None:
        self._logins: dict[str, ActiveLogin] = {}

    def note(self, session: LoginSession, *, program: bool, address: str = "") -> None:
        """Record that this node has just received a request from a login session."""
        known = self._logins.pop(session.id, None)
        where = address or (known.address if known is not None else "")
        seen = int(time.time())
        self._logins[session.id] = ActiveLogin(
            session.id, session.user, where, session.began, seen, session.looks_only, program
        )
        for old in list(self._logins)[:-SESSIONS_MAX]:
            del self._logins[old]

    def forget(self, name: str) -> str | None:
        """Stop tracking a login session. Return its user if the session was known."""
        known = self._logins.pop(name, None)
        return known.user if known is not None else None

    def user_of(self, name: str) -> str | None:
        """Return the user of a session, if known."""
        known = self._logins.get(name)
        return known.user if known is not None else None

    def logins(self) -> list[ActiveLogin]:
        """Return the sessions that may still be valid, most recently used first."""
        oldest = time.time() - VALID_S
        return [each for each in reversed(self._logins.values()) if each.seen > oldest]


def register_of(
    users: RemoteUsers, presence: SessionTracker, certificate: Certificate | None, user: str
) -> AccessRegister:
    """Return the credentials and sessions of `user`, or of all users if `user` is empty."""
    people = [_person(users, name) for name in users.names() if user in ("", name)]
    return AccessRegister(
        not user, people, [each for each in presence.logins() if user in ("", each.user)], certificate
    )


def _person(users: RemoteUsers, name: str) -> Person:
    tokens = [
        TokenInfo(digest[:TOKEN_ID], token.made, token.ends, token.looks_only)
        for digest, token in users.tokens.items()
        if token.user == name
    ]
    certificates = list(users.certificates.values()).count(name)
    return Person(
        name, name in users.passwords, certificates, sorted(tokens, key=lambda each: each.ends), name in users.limited
    )
