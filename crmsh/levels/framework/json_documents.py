"""The documents that several commands report with `crm --json`."""

from __future__ import annotations

from msgspec import Struct


class Names(Struct, frozen=True):
    """A list of names."""

    names: list[str]


class Value(Struct, frozen=True):
    """A single value."""

    value: str | None
    """Null if the value is not set."""


class Settings(Struct, frozen=True):
    """The effective values of settings, by name."""

    values: dict[str, str | None]


class Text(Struct, frozen=True):
    """A result that is itself text, such as a file, a Graphviz graph, a help page or another program's output."""

    text: str


class Diff(Struct, frozen=True):
    """The differences between two texts."""

    diff: str
    """Empty if there is no difference."""


class Files(Struct, frozen=True):
    """A list of files."""

    paths: list[str]
