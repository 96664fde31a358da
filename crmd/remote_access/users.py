"""Parses and edits the file of remote users, and verifies their passwords.

Each line is `USER scrypt N R P SALT DIGEST`, `USER certificate SHA256` or `USER token SHA256 MADE ENDS all|look`. Salts
and digests are hexadecimal, and times are seconds since the epoch. `#` begins a comment. A user can have one password
and any number of certificates and web console tokens.

`USER limited` marks an account to which ACLs always apply. Accounts that release 1.2 created lack this line.
"""

from __future__ import annotations

import hashlib
import hmac
import re
from dataclasses import dataclass, field

COST = (2**14, 8, 5)
"""scrypt's N, r and p for new passwords: 16 MiB and some 0.2 s for each guess (OWASP, Password Storage)."""
MEMORY_MAX = 64 * 1024 * 1024
"""The maximum memory for one password check. Entries that need more are rejected."""
SALT_BYTES = 16
_HEAD = "# Users for remote administration, managed by 'crm cluster remote'.\n"
_NAME = re.compile(r"[^\s:,#/\\]{1,64}")
"""Matches the user names that ACLs and the encoded form of a user with groups can represent."""


@dataclass(frozen=True, slots=True)
class Password:
    """A password's scrypt hash, with its salt and cost parameters."""

    cost: tuple[int, int, int]
    salt: bytes
    digest: bytes = field(repr=False)

    def matches(self, password: str) -> bool:
        """Hash a password and compare it with the stored hash in constant time."""
        return hmac.compare_digest(_digest(password, self.salt, self.cost), self.digest)


@dataclass(frozen=True, slots=True)
class StoredToken:
    """The owner, lifetime and rights of an API token for the web console. Times are seconds since the epoch."""

    user: str
    made: int
    ends: int
    looks_only: bool
    """Whether the token is read-only, regardless of its user's permissions."""


@dataclass(frozen=True, slots=True)
class RemoteUsers:
    """The parsed contents of the remote users file."""

    passwords: dict[str, Password]
    certificates: dict[str, str]
    """The user of each certificate, by its lower-case SHA-256 fingerprint."""
    wrong_lines: tuple[int, ...] = ()
    """The numbers of the invalid lines, counted from 1. They grant no access."""
    tokens: dict[str, StoredToken] = field(default_factory=dict)
    """The API tokens, by the lower-case SHA-256 digest of their secret."""
    limited: set[str] = field(default_factory=set)
    """The users to whom ACLs apply even without `enable-acl`."""

    def token(self, digest: str, now: int) -> StoredToken | None:
        """Return the token with this digest if it has not expired and its user still exists."""
        found = self.tokens.get(digest)
        return found if found is not None and now < found.ends and found.user in self.names() else None

    def names(self) -> list[str]:
        """Return all users, sorted."""
        return sorted({*self.passwords, *self.certificates.values()})


NOBODY = Password(COST, bytes(SALT_BYTES), bytes(64))
"""A hash that matches no password. It is checked for unknown users, so that timing does not reveal them."""


class PasswordCache:
    """Caches verified passwords, so that repeated logins avoid the cost of scrypt."""

    def __init__(self, key: bytes) -> None:
        """Create an empty cache of verified passwords.

        `key` must be random and never stored, because it protects the cached digests.
        """
        self._key = key
        self._seen: dict[str, tuple[Password, bytes]] = {}

    def knows(self, users: RemoteUsers, user: str, password: str) -> bool:
        """Return whether this password was verified before and has not changed since, without running scrypt."""
        seen = self._seen.get(user)
        return (
            seen is not None
            and seen[0] == users.passwords.get(user)
            and hmac.compare_digest(seen[1], self._code(password))
        )

    def matches(self, users: RemoteUsers, user: str, password: str) -> bool:
        """Verify a password with scrypt, and cache it if it is correct.

        The check takes equally long for an unknown user, so that timing does not reveal which users exist.
        """
        wanted = users.passwords.get(user, NOBODY)
        if not wanted.matches(password) or wanted is NOBODY:
            return False
        self._seen[user] = (wanted, self._code(password))
        return True

    def _code(self, password: str) -> bytes:
        return hmac.digest(self._key, password.encode(), "sha256")


def is_user_name(name: str) -> bool:
    """Return whether `name` is a valid name for a remote user."""
    return name.isprintable() and _NAME.fullmatch(name) is not None


def read_users(text: str) -> RemoteUsers:
    """Parse the contents of the users file."""
    users = RemoteUsers({}, {})
    wrong: list[int] = []
    for number, (_, words) in enumerate(split_lines(text), 1):
        match words:
            case []:
                pass
            case [name, "limited"] if is_user_name(name):
                users.limited.add(name)
            case [name, "certificate", fingerprint] if is_user_name(name) and _is_hex(fingerprint, 32):
                users.certificates[fingerprint.lower()] = name
            case [name, "token", digest, made, ends, ("all" | "look") as rights] if (
                is_user_name(name) and _is_hex(digest, 32) and _is_number(made) and _is_number(ends)
            ):
                users.tokens[digest.lower()] = StoredToken(name, int(made), int(ends), rights == "look")
            case [name, "scrypt", *rest] if is_user_name(name) and (password := _password(rest)):
                users.passwords[name] = password
            case _:
                wrong.append(number)
    return RemoteUsers(users.passwords, users.certificates, tuple(wrong), users.tokens, users.limited)


def with_account(text: str, user: str) -> str:
    """Return the file's contents prepared for a user's credential. A user who has none yet becomes limited."""
    return text if user in read_users(text).names() else _without(text, user, "limited") + f"{user} limited\n"


def with_password(text: str, user: str, password: str, salt: bytes) -> str:
    """Return the file's contents with the user's password set or replaced."""
    values = (*COST, salt.hex(), _digest(password, salt, COST).hex())
    return _without(text, user, "scrypt") + f"{user} scrypt {' '.join(map(str, values))}\n"


def with_certificate(text: str, user: str, fingerprint: str) -> str:
    """Return the file's content with one more certificate of the user."""
    return _without(text, user) + f"{user} certificate {fingerprint}\n"


def with_token(text: str, digest: str, token: StoredToken) -> str:
    """Return the file's contents with a token added. `digest` is the SHA-256 of its secret."""
    rights = "look" if token.looks_only else "all"
    return _without(text, token.user) + f"{token.user} token {digest} {token.made} {token.ends} {rights}\n"


def without_token(text: str, digest: str) -> str:
    """Return the file's content without a token."""
    return "".join(
        line for line, words in split_lines(text) if [word.lower() for word in words[1:3]] != ["token", digest]
    )


def without_user(text: str, user: str) -> str:
    """Return the file's contents without the user's password, certificates and tokens.

    The `limited` line remains, because another node may have changed the user's password at the same time.
    """
    return _without(text, user, "scrypt", "certificate", "token")


def _without(text: str, user: str, *kinds: str) -> str:
    return "".join(
        line for line, words in split_lines(text or _HEAD) if words[:2] not in [[user, kind] for kind in kinds]
    )


def split_lines(text: str) -> list[tuple[str, list[str]]]:
    """Split the users file into lines, each paired with its words.

    Parsing and editing both use this function, so that revoking access finds every line that grants it.
    """
    lines = text.removesuffix("\n").split("\n") if text else []
    return [(f"{line}\n", line.partition("#")[0].split()) for line in lines]


def _digest(password: str, salt: bytes, cost: tuple[int, int, int]) -> bytes:
    n, r, p = cost
    return hashlib.scrypt(password.encode(), salt=salt, n=n, r=r, p=p, maxmem=2 * MEMORY_MAX)


def _password(words: list[str]) -> Password | None:
    if len(words) != 5 or not all(map(_is_number, words[:3])):
        return None
    n, r, p = map(int, words[:3])
    if n < 2 or n & (n - 1) or not 0 < r * p <= 1024 or 128 * n * r > MEMORY_MAX:
        return None
    if not _is_hex(words[3], SALT_BYTES) or not _is_hex(words[4], 64):
        return None
    return Password((n, r, p), bytes.fromhex(words[3]), bytes.fromhex(words[4]))


def _is_number(word: str) -> bool:
    return word.isascii() and word.isdigit() and len(word) <= 12


def _is_hex(word: str, size: int) -> bool:
    return re.fullmatch(rf"[0-9a-fA-F]{{{2 * size}}}", word) is not None
