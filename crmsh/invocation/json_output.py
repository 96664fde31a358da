"""Collects the output of `crm --json`: one object with the command's document, its messages and its outcome."""

from __future__ import annotations

import json
from typing import Literal

import msgspec
from msgspec import UNSET, Struct, UnsetType


class Message(Struct, frozen=True):
    """A message in a command's JSON output. The same message is also written to standard error."""

    level: str
    """`error`, `warning` or `info`."""
    text: str
    details: list[str]
    """Additional lines."""


class Outcome(Struct, frozen=True):
    """The fields that every command's JSON output has in common: whether the command succeeded, and its messages."""

    ok: bool
    """Whether the command ran without an error. A check that finds a problem reports an error."""
    messages: list[Message]
    result: Literal["failed"] | UnsetType = UNSET
    """Present if the command failed."""


def json_text(document: Struct) -> str:
    """Return a document without the keys of `Outcome`, for commands that have their own --json argument."""
    return msgspec.json.format(msgspec.json.encode(document)).decode()


class JsonOutput:
    """Collects a command's results and messages, so that they can be printed as one JSON object."""

    def __init__(self) -> None:
        self._keys: dict[str, object] = {}
        self._messages: list[Message] = []

    def add(self, document: Struct, *, append: bool = False) -> None:
        """Add the fields of a document as top-level keys. With `append`, lists extend those reported earlier."""
        for key, value in msgspec.to_builtins(document, str_keys=True).items():
            if append and isinstance(earlier := self._keys.get(key), list):
                earlier.extend(value)
            else:
                self._keys[key] = value

    def add_message(self, level: str, text: str, details: list[str]) -> None:
        """Record a message."""
        self._messages.append(Message(level.lower(), text, details))

    def text(self, *, ok: bool) -> str:
        """Return the command's complete JSON output.

        Non-ASCII characters are escaped, so that printing works in any locale, even if a name contains invalid bytes.
        """
        self.add(Outcome(ok, self._messages, UNSET if ok else "failed"))
        return json.dumps(self._keys, indent=2) + "\n"
