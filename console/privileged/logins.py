"""Creates and validates console sessions.

Remote users (`crm cluster remote`) log in with a password, API clients with a token, and root with a one-time code from
`crm console open`. A session ends on every node when its password or token becomes invalid. Removing `console.key` ends
all sessions.
"""

from __future__ import annotations

import hashlib
import secrets
import time
from pathlib import Path

import msgspec

from cib.access.acls import EXEMPT
from console.privileged.sessions import KEY_BYTES, VALID_S, LoginSession, read, renewed, sign
from crmd.remote_access.credential_files import SESSIONS, USERS, UnusableFile, file_stamp, read_private, users_of
from crmd.remote_access.replicated_accounts import ReplicatedAccounts
from crmd.remote_access.users import Password, RemoteUsers, without_token
from ipc.files.atomic_write import replace_file
from ipc.files.node_directories import NodeDirectories

WORD_S = 60
"""The lifetime of a one-time code from `crm console open`."""
WORDS_MAX = 20
LEFT_MAX = 10_000
"""The maximum number of revoked sessions to remember."""
_WORD = "word"
"""The `proof` of a session that began with a one-time code."""
_TOKEN = "token "
"""The prefix of the `proof` of a session that began with an API token. The token's digest follows."""


class SessionManager:
    """Manages sessions and one-time codes. `directory` holds the user file and the signing key."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._stamp: object = None
        self._users = RemoteUsers({}, {})
        self._key = b""
        self._words: dict[str, int] = {}
        """The expiry time of each one-time code."""
        self._left: dict[str, int] = {}
        """The revoked sessions, each with its latest possible expiry time."""

    @property
    def users(self) -> RemoteUsers:
        """Return the accounts in the remote users file.

        If the file is missing, there are no accounts, and only root can log in, with a one-time code.
        """
        self._reload_files()
        return self._users

    def make_key(self) -> None:
        """Generate a new key for signing session cookies if the key file is missing or readable by other users."""
        self._reload_files()
        if not self._key:
            self._key = secrets.token_bytes(KEY_BYTES)
            (self._directory / SESSIONS).unlink(missing_ok=True)
            replace_file(self._directory / SESSIONS, self._key, 0o600)

    def new_login_code(self, now: int) -> str:
        """Return a one-time code that logs in as root within WORD_S seconds."""
        word = secrets.token_urlsafe(18)
        self._words = dict([*self._words.items(), (word, now + WORD_S)][-WORDS_MAX:])
        return word

    def enter(self, word: str, now: int, *, looks_only: bool = False) -> str | None:
        """Consume a one-time code and return a signed root session, or None if the code is invalid."""
        known = next((each for each in self._words if secrets.compare_digest(each.encode(), word.encode())), "")
        return self._begin("root", _WORD, now, looks_only) if known and now < self._words.pop(known) else None

    def log_in(self, user: str, now: int, *, looks_only: bool = False) -> str:
        """Return a signed session for a user whose password has been verified."""
        return self._begin(user, _proof(self.users.passwords[user]), now, looks_only)

    def use_token(self, secret: str, now: int) -> str | None:
        """Log in with an API token and return the signed session, or None if the token is invalid.

        The session's login time is set to the time at which the token was created.
        """
        digest = hashlib.sha256(secret.encode()).hexdigest()
        known = self.users.token(digest, now)
        if known is None:
            return None
        self.make_key()
        ends = min(now + VALID_S, known.ends)
        session = LoginSession(
            known.user, _TOKEN + digest, secrets.token_urlsafe(9), now, ends, known.made, known.looks_only
        )
        return sign(session, self._key)

    def switched(self, session: LoginSession, *, looks_only: bool) -> str | None:
        """Turn a session's read-only mode on or off, and return the newly signed session.

        Return None if the session began with an API token, because a token's mode cannot be changed.
        """
        if is_of_token(session):
            return None
        return sign(msgspec.structs.replace(session, looks_only=looks_only), self._key)

    def validate(self, token: str, now: int) -> LoginSession | None:
        """Return the session in a signed token if it is still valid."""
        self._reload_files()
        session = read(token, self._key, now) if self._key else None
        return session if session is not None and self._is_valid(session) else None

    def is_revoked(self, token: str, now: int) -> bool:
        """Return whether an unexpired session has been revoked."""
        session = read(token, self._key, now) if self._key else None
        return session is not None and session.id in self._left

    def renew(self, session: LoginSession, now: int) -> str:
        """Return a renewed session token if renewal is due, otherwise an empty string."""
        later = renewed(session, now)
        return sign(later, self._key) if later is not None else ""

    def revoke_session(self, session: str, now: int) -> None:
        """Revoke a session on this node. Revocations are kept only in memory."""
        self._left = {each: end for each, end in self._left.items() if end > now} | {session: now + VALID_S}
        for old in list(self._left)[:-LEFT_MAX]:
            del self._left[old]

    def owner_of_token(self, name: str) -> str | None:
        """Return the owner of the API token whose digest starts with `name`."""
        digest = self._token(name)
        return self.users.tokens[digest].user if digest else None

    def revoke(self, name: str, directories: NodeDirectories) -> None:
        """Remove an API token from the user file, and record that for the other members. Raises OSError."""
        digest = self._token(name)
        ReplicatedAccounts(directories, self._directory).change(lambda text: without_token(text, digest))

    def _token(self, name: str) -> str:
        found = [digest for digest in self.users.tokens if digest.startswith(name)]
        return found[0] if len(found) == 1 and name else ""

    def may_stay(self, session: LoginSession) -> bool:
        """Return whether a session's open connections may remain open."""
        self._reload_files()
        return self._is_valid(session)

    def _begin(self, user: str, proof: str, now: int, looks_only: bool) -> str:
        self.make_key()
        return sign(LoginSession(user, proof, secrets.token_urlsafe(9), now, now + VALID_S, now, looks_only), self._key)

    def _is_valid(self, session: LoginSession) -> bool:
        if session.id in self._left:
            return False
        if session.proof == _WORD:
            return session.user in EXEMPT
        if is_of_token(session):
            token = self._users.token(session.proof.removeprefix(_TOKEN), int(time.time()))
            return token is not None and (token.user, token.looks_only) == (session.user, session.looks_only)
        password = self._users.passwords.get(session.user)
        return password is not None and secrets.compare_digest(_proof(password), session.proof)

    def _reload_files(self) -> None:
        """Reload the users and the signing key if their files have changed."""
        now = [file_stamp(self._directory / name) for name in (USERS, SESSIONS)]
        if now == self._stamp:
            return
        self._stamp = now
        try:
            self._users = users_of(self._directory)
        except UnusableFile:
            self._users = RemoteUsers({}, {})
        try:
            key = read_private(self._directory / SESSIONS)
        except UnusableFile:
            key = b""
        self._key = key if len(key) == KEY_BYTES else b""


def is_of_token(session: LoginSession) -> bool:
    """Return whether a session began with an API token."""
    return session.proof.startswith(_TOKEN)


def _proof(password: Password) -> str:
    """Return a fingerprint that changes with the password but does not help to recover it."""
    return hashlib.sha256(repr(password.cost).encode() + password.salt + password.digest).hexdigest()
