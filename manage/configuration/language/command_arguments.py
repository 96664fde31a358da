"""Joins a program's arguments into one line of crm syntax, reading quotes, tabs and empty arguments as crmsh does."""

from __future__ import annotations

import re
from collections.abc import Sequence

from manage.configuration.language.word_splitting import quote

_BOUNDARY = "\0"
"""Ends each argument. No argument of a program can contain it."""
_WORD = re.compile(
    r"""
    (?<![^\0]) (?P<spaced> [^\0 ]* [ ] [^\0]* ) \0
    | [\t\r\n]*
      (?: (?P<quoted> (?: [^\s\0'"\\=]+= | [\w-]+: )? (?: "(?: [^ "\\] | \\[^ ] )*" | '[^ ']*' ) :? ) [\r\n]*
        | (?P<plain> [^\0\t]* )
      )
      (?: \0 | \t [\t\r\n]* \0? )
    """,
    re.VERBOSE,
)
_ESCAPED_QUOTE = re.compile(r"""\\(['"])""")
_BARE_QUOTE = re.compile(r"""(?<!\\)['"]""")
_LEVELS_WITH_DEFAULT_NODE = ("cluster", "node", "query")
"""Without a node name, the commands of these levels apply to the local node or to all nodes."""


def line_of_arguments(arguments: Sequence[str]) -> str:
    """Return the line that a list of arguments stands for.

    An argument that contains a space is one literal word. The others may come from a line that was split at spaces, so
    tabs separate words, and quotes around a whole word or value may span several arguments. Unlike in crmsh, any other
    quote or backslash is literal. Most empty arguments are omitted (see `_keeps_empty`).
    """
    words: list[str] = []
    for found in _WORD.finditer("".join(each + _BOUNDARY for each in arguments)):
        if found["quoted"]:
            words.append(found["quoted"].replace(_BOUNDARY, " "))
        elif (word := found["spaced"] or _unescaped(found["plain"].rstrip("\r\n"))) or _keeps_empty(words):
            words.append(quote(word))
    return " ".join(words)


def _unescaped(word: str) -> str:
    """Remove the backslashes before a word's quotes, if all of its quotes have one."""
    return word if _BARE_QUOTE.search(word) else _ESCAPED_QUOTE.sub(r"\1", word)


def _keeps_empty(words: list[str]) -> bool:
    """Return whether an empty argument after `words` may be a value, or a missing node name that must be an error."""
    if not words:
        return False
    is_value = words[-2:-1] == ["set"] or words[-1].startswith("-")
    return is_value or any(level.startswith(words[0]) for level in _LEVELS_WITH_DEFAULT_NODE)
