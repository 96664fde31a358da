"""Syntax highlighting and quoting for output in crm syntax."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from msgspec import Struct

_BARE = re.compile(r"[\w.\-]+$", re.ASCII)


_SCORE = re.compile(r"([+-]?)INFINITY$", re.IGNORECASE)


class Style(Struct, frozen=True):
    """A syntax highlighting style, with one formatting function for each type of word."""

    keyword: Callable[[str], str]
    identifier: Callable[[str], str]
    name: Callable[[str], str]
    value: Callable[[str], str]
    reference: Callable[[str], str]
    score: Callable[[str], str]


def _same(text: str) -> str:
    return text


_COLOUR_CODES = ("black", "red", "green", "yellow", "blue", "magenta", "cyan", "white")


def _colour(name: str) -> Callable[[str], str]:
    if name not in _COLOUR_CODES:
        return _same
    code = 30 + _COLOUR_CODES.index(name)
    return lambda text: f"\x1b[{code}m{text}\x1b[0m"


def coloured(names: Sequence[str]) -> Style:
    """Build a syntax highlighting style from a list of colour names.

    The colours apply, in order, to keywords, IDs, names, values, references and scores. The name `normal` means no
    colour.
    """
    return Style(*map(_colour, names))


PLAIN = Style(_same, _same, _same, _same, _same, _same)


UPPERCASE = Style(str.upper, _same, _same, _same, _same, _same)


def style_for(display: str, colours: Sequence[str]) -> Style:
    """Return the style for a `--display` mode. An empty `colours` disables colour."""
    if display == "uppercase":
        return UPPERCASE
    return coloured(colours) if colours else PLAIN


class Writer(Struct, frozen=True):
    """The settings for formatting configuration objects in crm syntax.

    The ID of a nested element is shown only if it is listed in `referenced`. Values whose names match a pattern in
    `obscure` are masked.
    """

    style: Style = PLAIN
    referenced: frozenset[str] = frozenset()
    obscure: tuple[str, ...] = ()
    node_names: tuple[str, ...] = ()

    def head(self, keyword: str, identifier: str) -> str:
        """Format the keyword and ID that start a line."""
        return f"{self.style.keyword(keyword)} {self.style.identifier(identifier)}"

    def id_setting(self, identifier: str) -> str:
        """Format `$id=ID` if the ID is referenced elsewhere, and otherwise return an empty string."""
        return f"$id={quoted(identifier)} " if identifier in self.referenced else ""

    def option(self, name: str, value: str) -> str:
        """Format `name=value`, with quoting and highlighting."""
        return f"{self.style.name(quoted_word(name))}={self.style.value(quoted(value))}"


def score_word(text: str) -> str:
    """Format a score for crm syntax, abbreviating INFINITY to inf."""
    match = _SCORE.match(text)
    return f"{match.group(1)}inf" if match else text


def quoted(value: str) -> str:
    """Return a value in double quotes unless it is a plain word."""
    return value if _BARE.match(value) else always_quoted(value)


def always_quoted(value: str) -> str:
    """Return a value escaped and in double quotes."""
    escaped = re.sub(r'\\(?=["\\]|$)', r"\\\\", value).replace('"', '\\"')
    return f'"{escaped}"'


def quoted_word(word: str) -> str:
    """Quote a word only if it is empty or contains whitespace, quotes or backslashes."""
    is_plain = word.isalnum() or (word and not re.search(r"""[\s"'\\]""", word))
    return word if is_plain else always_quoted(word)
