"""Add, activate and remove keys in authkeys, preserving the rest of the file."""

import re

from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.ha_cf_editing import CannotChange
from ipc.text.integer_parsing import is_number

METHOD = "aes256-gcm"
"""The method of newly added keys."""


def with_key(data: bytes, keys: AuthKeys, number: int, secret: bytes) -> bytes:
    """Return the file content with a key added. Raises CannotChange."""
    known = keys.keys.get(number)
    if known is not None:
        if known.method == METHOD and known.secret == secret:
            return data
        raise CannotChange(f"a different key with number {number} already exists on this node")
    lines = data.splitlines(keepends=True)
    last = max(index for index, line in enumerate(lines) if _number(line) is not None)
    end = b"\r\n" if lines[last].endswith(b"\r\n") else b"\n"
    if not lines[last].endswith((b"\n", b"\r")):
        lines[last] += end
    lines.insert(last + 1, f"{number} {METHOD} ".encode() + secret + end)
    return b"".join(lines)


def with_active_key(data: bytes, keys: AuthKeys, number: int) -> bytes:
    """Return the file content with key `number` as the active key. Raises CannotChange."""
    if number not in keys.keys:
        raise CannotChange(f"key {number} does not exist on this node (in authkeys)")
    if number == keys.active.number:
        return data
    lines = data.splitlines(keepends=True)
    place = next(index for index, line in enumerate(lines) if _first_word(line).rstrip(b"0123456789") == b"auth")
    lines[place] = re.sub(rb"(auth\s*)\d+", rb"\g<1>" + str(number).encode(), lines[place], count=1)
    return b"".join(lines)


def without_others(data: bytes, keys: AuthKeys, but: int) -> bytes:
    """Return the content of authkeys with all keys removed except one.

    The argument `but` is the number of the key to keep, which must be the active key. Raises CannotChange.
    """
    if but != keys.active.number:
        raise CannotChange(
            f"cannot remove the other keys: the active key on this node is {keys.active.number}, not {but}"
        )
    return b"".join(line for line in data.splitlines(keepends=True) if _number(line) in (None, but))


def _number(line: bytes) -> int | None:
    """Return the number of the key that a line defines, or None."""
    word = _first_word(line)
    return int(word) if is_number(word) else None


def _first_word(line: bytes) -> bytes:
    return (line.removeprefix(b"\xef\xbb\xbf").split() or [b""])[0]
