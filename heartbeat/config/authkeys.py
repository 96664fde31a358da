"""The parser for authkeys, the file that contains the cluster's shared secrets.

`auth N` selects the key for outgoing messages. Every `N METHOD KEY` line is accepted for incoming messages, so keys can
be rotated one node at a time. The format follows authkeys(5) of Heartbeat 3.0, with sha256 and aes256-gcm added.
"""

import os
import shlex
import stat
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from ipc.files.descriptors import closing_descriptor
from ipc.text.config_file_errors import Problem, Severity, checked_lines, has_errors

Method = Literal["crc", "md5", "sha1", "sha256", "aes256-gcm"]
METHODS: tuple[Method, ...] = ("crc", "md5", "sha1", "sha256", "aes256-gcm")

FILE_BYTES_MAX = 64 * 1024
KEY_ID_MAX = 15
SECRET_BYTES_ADVISED = 16
"""The recommended minimum length. aes256-gcm derives its keys from the secret, so the secret must not be guessable."""

_WEAK: dict[Method, str] = {
    "crc": "crc provides NO AUTHENTICATION: anyone on the network can control this cluster; use sha256 or aes256-gcm",
    "md5": "md5 is BROKEN AND DEPRECATED as a digest; use sha256 or aes256-gcm",
}


@dataclass(frozen=True, slots=True)
class Key:
    """One numbered key in authkeys."""

    number: int
    method: Method
    secret: bytes = field(repr=False)


@dataclass(frozen=True, slots=True)
class AuthKeys:
    """The content of a valid authkeys file: the active key, and all keys by number."""

    active: Key
    keys: dict[int, Key]


@dataclass(frozen=True, slots=True)
class AuthKeysResult:
    """The result of parsing authkeys: the problems found, and the keys if there were no errors."""

    keys: AuthKeys | None
    problems: tuple[Problem, ...]


def read_authkeys(path: Path) -> AuthKeysResult:
    """Open authkeys, check its owner and mode, and parse it."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
    except OSError as error:
        text = f"cannot be read ({error.strerror})"
        expected = "a readable authkeys file with mode 600 that contains the lines `auth N` and `N METHOD KEY`"
        return AuthKeysResult(None, (Problem("error", path, 0, text, expected=expected),))
    with closing_descriptor(descriptor):
        refusals = check_permissions(os.fstat(descriptor), path, os.geteuid())
        if refusals:
            return AuthKeysResult(None, refusals)
        data = os.read(descriptor, FILE_BYTES_MAX + 1)
    return parse_authkeys(data, path)


def check_permissions(status: os.stat_result, path: Path, uid: int) -> tuple[Problem, ...]:
    """Return errors unless the file is a regular file with mode 600 that `uid` owns."""
    if not stat.S_ISREG(status.st_mode):
        return (Problem("error", path, 0, "is not a regular file", expected="a regular file, mode 600"),)
    problems: list[Problem] = []
    mode = stat.S_IMODE(status.st_mode)
    if mode != 0o600:
        expected = f"file mode 600, so that nobody else can read the secret: run 'chmod 600 {shlex.quote(str(path))}'"
        problems.append(Problem("error", path, 0, "wrong mode", f"{mode:03o}", expected))
    if status.st_uid != uid:
        expected = (
            f"the owner to be uid {uid}, the user that heartbeat runs as: run 'chown {uid} {shlex.quote(str(path))}'"
        )
        problems.append(Problem("error", path, 0, "wrong owner", f"uid {status.st_uid}", expected))
    return tuple(problems)


def parse_authkeys(data: bytes, path: Path) -> AuthKeysResult:
    """Parse the content of authkeys. Messages never contain a secret."""
    parser = _Parser(path)
    lines, unreadable = checked_lines(data, path, FILE_BYTES_MAX)
    if unreadable:
        parser.problems.append(unreadable)
    else:
        for number, line in enumerate(lines, start=1):
            parser.line(number, line.encode(errors="surrogateescape"))  # A key is a sequence of bytes.
        parser.check()
    keys = None if has_errors(parser.problems) else parser.keys()
    return AuthKeysResult(keys, tuple(parser.problems))


@dataclass(slots=True)
class _Parser:
    path: Path
    problems: list[Problem] = field(default_factory=list)
    found: dict[int, Key] = field(default_factory=dict)
    lines: dict[int, int] = field(default_factory=dict)
    """The line number of each key, by key number."""
    auth: int = 0
    auth_line: int = 0

    def report(self, severity: Severity, line: int, text: str, value: str = "", expected: str = "") -> None:
        self.problems.append(Problem(severity, self.path, line, text, value, expected))

    def line(self, number: int, line: bytes) -> None:
        words = line.split()
        if not words or words[0].startswith(b"#"):
            return
        first = words[0].decode("utf-8", errors="replace")
        if first == "auth":
            self._auth(number, [word.decode("utf-8", errors="replace") for word in words[1:]])
        elif first.startswith("auth") and first[4:].isdigit():
            self._auth(number, [first[4:], *(word.decode("utf-8", errors="replace") for word in words[1:])])
        elif first.isascii() and first.isdigit():
            self._key(number, first, words[1:])
        else:
            # Do not quote the word. It may be a secret whose key number is missing.
            self.report("error", number, "syntax error", expected="`auth N` or `N METHOD KEY`")

    def _auth(self, number: int, words: list[str]) -> None:
        words = words[:1] if words[1:2] and words[1].startswith("#") else words
        if self.auth_line:
            self.report(
                "error", number, f"duplicate auth line (first on line {self.auth_line})", expected="one auth line"
            )
            return
        self.auth_line = number
        if len(words) != 1 or not _is_key_id(words[0]):
            expected = f"a line 'auth N', where N is a key number from 1 to {KEY_ID_MAX}"
            self.report("error", number, "auth: invalid value", " ".join(words), expected)
            return
        self.auth = int(words[0])

    def _key(self, number: int, first: str, words: list[bytes]) -> None:
        if not _is_key_id(first):
            self.report("error", number, "invalid key number", first, f"a number from 1 to {KEY_ID_MAX}")
            return
        key_id = int(first)
        if key_id in self.lines:
            text = f"key {key_id} is already defined on line {self.lines[key_id]}"
            self.report("error", number, text, expected="unique key numbers")
            return
        self.lines[key_id] = number
        method = words[0].decode("utf-8", errors="replace").lower() if words else ""
        if method not in METHODS:
            # Do not quote a single word. It may be a secret whose method is missing.
            shown = method if len(words) > 1 else ""
            self.report("error", number, f"key {key_id}: unknown method", shown, "one of " + ", ".join(METHODS))
            return
        self._add(number, key_id, METHODS[METHODS.index(method)], words[1:])

    def _add(self, number: int, key_id: int, method: Method, words: list[bytes]) -> None:
        if words[1:] and words[1].startswith(b"#"):
            words = words[:1]
        if method == "crc":
            if words and not words[0].startswith(b"#"):
                self.report("warning", number, f"key {key_id}: crc uses no key; the rest of the line is ignored")
            words = [b""]
        if not words or words[0].startswith(b"#"):
            self.report(
                "error",
                number,
                f"key {key_id}: the secret is missing",
                expected=f"a line of the form '{key_id} {method} KEY', with no spaces in KEY",
            )
            return
        if len(words) > 1:
            text = f"key {key_id}: only the first word is used as the secret, as in classic Heartbeat"
            self.report(
                "warning", number, text, expected=f"a line of the form '{key_id} {method} KEY', with no spaces in KEY"
            )
        if method in _WEAK:
            self.report("warning", number, f"key {key_id}: {_WEAK[method]}")
        elif method == "aes256-gcm" and len(words[0]) < SECRET_BYTES_ADVISED:
            text = f"key {key_id}: the key is short ({len(words[0])} characters) and may be guessed"
            self.report("warning", number, text, expected=f"at least {SECRET_BYTES_ADVISED} characters")
        self.found[key_id] = Key(key_id, method, words[0])

    def check(self) -> None:
        """Check that an `auth` line exists and refers to a defined key."""
        if not self.auth_line:
            self.report("error", 0, "no auth line", expected="`auth N`, naming the key to use")
        elif self.auth and self.auth not in self.lines:
            expected = f"a line `{self.auth} METHOD KEY`"
            self.report("error", self.auth_line, "auth: undefined key number", str(self.auth), expected)

    def keys(self) -> AuthKeys:
        return AuthKeys(self.found[self.auth], dict(sorted(self.found.items())))


def _is_key_id(word: str) -> bool:
    return word.isascii() and word.isdigit() and len(word) <= 3 and 1 <= int(word) <= KEY_ID_MAX
