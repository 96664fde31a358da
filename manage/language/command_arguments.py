"""Joins a program's arguments into one line of crm syntax, reading quotes, tabs and empty arguments as crmsh does."""

from __future__ import annotations

import re
from collections.abc import Sequence

from manage.language.word_splitting import quote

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


def line_of_arguments(arguments: Sequence[str]) -> str:
    """Return the line that a list of arguments stands for.

    An argument that contains a space is one literal word. The others may come from a line that was split at spaces, so
    tabs separate words, and quotes around a whole word or value may span several arguments. Unlike in crmsh, any other
    quote or backslash is literal. An empty argument is omitted, unless it may be the value of an option or `set NAME`.
    """
    words: list[str] = []
    for found in _WORD.finditer("".join(each + _BOUNDARY for each in arguments)):
        if found["quoted"]:
            words.append(found["quoted"].replace(_BOUNDARY, " "))
        elif (word := found["spaced"] or _unescaped(found["plain"].rstrip("\r\n"))) or _expects_value(words):
            words.append(quote(word))
    return " ".join(words)


def _unescaped(word: str) -> str:
    """Remove the backslashes before a word's quotes, if all of its quotes have one."""
    return word if _BARE_QUOTE.search(word) else _ESCAPED_QUOTE.sub(r"\1", word)


def _expects_value(words: list[str]) -> bool:
    return words[-2:-1] == ["set"] or any(word.startswith("-") for word in words[-1:])
