"""Who may log in to the console of this node, and who still is logged in.

These are the users who may use the cluster from other machines (`crm cluster remote`), their programs by tokens, and
root by a word that `crm console open` prints on the node. A session rests on the password or token that it began with,
or on such a word: it ends everywhere when that holds no more, and all sessions end when `console.key` is removed.
"""

from __future__ import annotations

import hashlib
import secrets
import time
from pathlib import Path

import msgspec

from cib.access.lists import EXEMPT
from console.privileged.sessions import KEY_BYTES, VALID_S, LoginSession, read, renewed, sign
from crmd.remote_access.files import SESSIONS, USERS, UnusableFile, read_private, users_of
from crmd.remote_access.users import Password, RemoteUsers, without_token
from ipc.whole_files import replace_file

WORD_S = 60
"""How long a word of `crm console open` lets somebody in."""
WORDS_MAX = 20
LEFT_MAX = 10_000
"""So many sessions are known to have ended before their time."""
_WORD = "word"
"""The proof of who came in by one."""
_TOKEN = "token "
"""Before the digest of a token: the proof of a program that has it."""


class People:
    """Sessions and words. `directory`: where users and key are kept."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._stamp: object = None
        self._users = RemoteUsers({}, {})
        self._key = b""
        self._words: dict[str, int] = {}
        """Until when each one lets somebody in."""
        self._left: dict[str, int] = {}
        """Sessions that were logged out, with their last end."""

    @property
    def users(self) -> RemoteUsers:
        """Those of the file as it is now. Nobody where it is missing: root can always come in by a word."""
        self._look_at_files()
        return self._users

    def make_key(self) -> None:
        """Where there is none, or one that others could read."""
        self._look_at_files()
        if not self._key:
            self._key = secrets.token_bytes(KEY_BYTES)
            (self._directory / SESSIONS).unlink(missing_ok=True)
            replace_file(self._directory / SESSIONS, self._key, 0o600)

    def new_word(self, now: int) -> str:
        """Let somebody in as root, once, within WORD_S."""
        word = secrets.token_urlsafe(18)
        self._words = dict([*self._words.items(), (word, now + WORD_S)][-WORDS_MAX:])
        return word

    def enter(self, word: str, now: int, *, looks_only: bool = False) -> str | None:
        """A session for whoever has the word, which is of no use from then on."""
        known = next((each for each in self._words if secrets.compare_digest(each.encode(), word.encode())), "")
        return self._begin("root", _WORD, now, looks_only) if known and now < self._words.pop(known) else None

    def log_in(self, user: str, now: int, *, looks_only: bool = False) -> str:
        """A session for whose password was right."""
        return self._begin(user, _proof(self.users.passwords[user]), now, looks_only)

    def use_token(self, secret: str, now: int) -> str | None:
        """A session for a program that has a token. It is as old as that: no password was given since."""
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
        """The same session with or without orders. None: a token says itself what it is for."""
        if is_of_token(session):
            return None
        return sign(msgspec.structs.replace(session, looks_only=looks_only), self._key)

    def holds(self, token: str, now: int) -> LoginSession | None:
        """The session, if it still holds."""
        self._look_at_files()
        session = read(token, self._key, now) if self._key else None
        return session if session is not None and self._is_in(session) else None

    def has_left(self, token: str, now: int) -> bool:
        """Whether it would still hold, had nobody ended it."""
        session = read(token, self._key, now) if self._key else None
        return session is not None and session.id in self._left

    def longer(self, session: LoginSession, now: int) -> str:
        """What the browser is to keep instead, where it is time for that; else nothing."""
        later = renewed(session, now)
        return sign(later, self._key) if later is not None else ""

    def leave(self, session: str, now: int) -> None:
        """End a session; on this node, for as long as this process lives, its token is of no use any more."""
        self._left = {each: end for each, end in self._left.items() if end > now} | {session: now + VALID_S}
        for old in list(self._left)[:-LEFT_MAX]:
            del self._left[old]

    def owner_of_token(self, name: str) -> str | None:
        """Whose token it is; `name`: the beginning of its digest, as a register has it."""
        digest = self._token(name)
        return self.users.tokens[digest].user if digest else None

    def revoke(self, name: str) -> None:
        """Let a token hold no more. Raises OSError."""
        path, errors = self._directory / USERS, "surrogateescape"  # what somebody else has written there stays as it is
        text = without_token(path.read_text(encoding="utf-8", errors=errors), self._token(name))
        replace_file(path, text.encode(errors=errors), 0o600)

    def _token(self, name: str) -> str:
        found = [digest for digest in self.users.tokens if digest.startswith(name)]
        return found[0] if len(found) == 1 and name else ""

    def may_stay(self, session: LoginSession) -> bool:
        """Whether what was begun for a session may go on."""
        self._look_at_files()
        return self._is_in(session)

    def _begin(self, user: str, proof: str, now: int, looks_only: bool) -> str:
        self.make_key()
        return sign(LoginSession(user, proof, secrets.token_urlsafe(9), now, now + VALID_S, now, looks_only), self._key)

    def _is_in(self, session: LoginSession) -> bool:
        if session.id in self._left:
            return False
        if session.proof == _WORD:
            return session.user in EXEMPT
        if is_of_token(session):
            token = self._users.token(session.proof.removeprefix(_TOKEN), int(time.time()))
            return token is not None and (token.user, token.looks_only) == (session.user, session.looks_only)
        password = self._users.passwords.get(session.user)
        return password is not None and secrets.compare_digest(_proof(password), session.proof)

    def _look_at_files(self) -> None:
        """Take over what was changed."""
        now = [_stamp_of(self._directory / name) for name in (USERS, SESSIONS)]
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
    """Whether a program began it by a token."""
    return session.proof.startswith(_TOKEN)


def _stamp_of(path: Path) -> tuple[int, int, int]:
    try:
        found = path.stat()
    except OSError:
        return (0, 0, 0)
    return (found.st_ctime_ns, found.st_ino, found.st_size)


def _proof(password: Password) -> str:
    """Another one for each password, and of no use to find it."""
    return hashlib.sha256(repr(password.cost).encode() + password.salt + password.digest).hexdigest()
