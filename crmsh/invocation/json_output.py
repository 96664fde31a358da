"""Collects the output of `crm --json`: one object with the command's document, its messages and its outcome."""

from __future__ import annotations

import json
from typing import Literal

import msgspec
from msgspec import Struct


class Message(Struct, frozen=True):
    """A message that the command also wrote to standard error."""

    level: str
    """`error`, `warning` or `info`."""
    text: str
    details: list[str]
    """Additional lines."""


class Outcome(Struct, frozen=True, omit_defaults=True):
    """The keys that are added to the document of every command."""

    ok: bool
    """Whether the exit code is 0."""
    messages: list[Message]
    result: Literal["failed"] | None = None
    """Present if the command failed."""


class JsonOutput:
    """The keys and messages that a command has reported so far."""

    def __init__(self) -> None:
        self._keys: dict[str, object] = {}
        self._messages: list[Message] = []

    def add(self, document: Struct) -> None:
        """Add the fields of a document as top-level keys."""
        self._keys |= msgspec.to_builtins(document, str_keys=True)

    def add_message(self, level: str, text: str, details: list[str]) -> None:
        """Record a message."""
        self._messages.append(Message(level.lower(), text, details))

    def text(self, *, ok: bool, failed: bool) -> str:
        """Return the complete object. It is ASCII, so that neither the locale nor an undecodable name can break it."""
        self.add(Outcome(ok, self._messages, "failed" if failed else None))
        return json.dumps(self._keys, indent=2) + "\n"
