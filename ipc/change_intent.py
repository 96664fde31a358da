"""The intent of a configuration change, which the controller records with each of its commits."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Annotated

import msgspec
from msgspec.structs import replace

TEXT_MAX = 120
_NAME_MAX = 255
_Name = Annotated[str, msgspec.Meta(max_length=_NAME_MAX)]


class Intent(msgspec.Struct, frozen=True, omit_defaults=True):
    """The purpose of a commit. All commits with the same `id` form one recorded change."""

    id: _Name = ""
    text: Annotated[str, msgspec.Meta(max_length=TEXT_MAX)] = ""
    """What the user did, such as `moved web to node2`. If it is empty, the history describes the differences."""
    is_automatic: bool = False
    """Whether the cluster or a resource agent made the commit, and not an administrator."""
    moved: _Name = ""
    """The resource that the change moved. A finished move leaves no constraint that an undo could remove."""
    moved_from: _Name = ""
    user: str = ""
    """The author, which the DC fills in."""


AUTOMATIC = Intent(is_automatic=True)

_current: ContextVar[Intent | None] = ContextVar("intent", default=None)


@contextmanager
def intending(text: str = "", *, moved: str = "", moved_from: str = "", change_id: str = "") -> Iterator[None]:
    """Record all commits that this thread makes in the block as one change.

    `text` follows the user's name in the history. It may contain the names of objects but never a value, which could be
    a secret. A nested block belongs to the outer change, and its text is used only if the outer block has none. With
    a `change_id`, the block belongs to that change instead, which may span several processes.
    """
    intent = Intent(change_id) if change_id else _current.get() or Intent(new_change_id())
    text = intent.text or (text if len(text) <= TEXT_MAX else f"{text[: TEXT_MAX - 1]}…")
    if moved:
        intent = replace(intent, moved=moved[:_NAME_MAX], moved_from=moved_from[:_NAME_MAX])
    token = _current.set(replace(intent, text=text))
    try:
        yield
    finally:
        _current.reset(token)


def new_change_id() -> str:
    return os.urandom(8).hex()


def current_intent() -> Intent | None:
    """Return the intent to send with a commit, or None outside `intending`. An agent's commits are automatic."""
    return AUTOMATIC if os.environ.get("OCF_RESOURCE_INSTANCE") else _current.get()


def common_intent(intents: Sequence[Intent]) -> Intent:
    """Return the intent that the commits of one version share, or an empty intent if they belong to several changes."""
    if len(intents) == 1 or all(each.is_automatic for each in intents):
        return intents[0] if intents else Intent()
    return intents[0] if all(each.id and each.id == intents[0].id for each in intents) else Intent()
