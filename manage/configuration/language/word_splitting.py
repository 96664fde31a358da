"""Split a line into words as a POSIX shell does, recording the position of each word."""

from __future__ import annotations

import re

from msgspec import Struct


class Word(Struct, frozen=True):
    """A word without its quotes, and the columns (from 0) of its text in the line."""

    text: str
    start: int
    end: int
    quoted: bool = False


class UnbalancedQuote(ValueError):
    """A line has an opening quote without a closing one."""

    def __init__(self, column: int, quote: str) -> None:
        super().__init__(f"no closing quotation for {quote}")
        self.column = column


_PROTECTING, _PLAIN_WORD = re.compile(r"""['"\\]"""), re.compile(r"\S+")
_XML_STATEMENT = re.compile(r"\s*(xml)\s+(<.*)", re.IGNORECASE | re.DOTALL)


def split_words(line: str, partial: bool = False) -> list[Word]:
    """Split a line into words. With `partial`, accept an unclosed quote in a line that is still being typed.

    Within double quotes, a backslash escapes only a double quote or another backslash. The XML of an `xml`
    statement is one word, because it has its own rules for quotes. Raises UnbalancedQuote.
    """
    if statement := _XML_STATEMENT.match(line.rstrip()):
        return [Word(statement[number], *statement.span(number)) for number in (1, 2)]
    if _PROTECTING.search(line) is None:
        return [Word(found[0], *found.span()) for found in _PLAIN_WORD.finditer(line)]
    words: list[Word] = []
    at, length = 0, len(line)
    while at < length:
        if line[at].isspace():
            at += 1
            continue
        word, at = _read_word(line, at, partial)
        words.append(word)
    return words


def _read_word(line: str, start: int, partial: bool) -> tuple[Word, int]:
    out: list[str] = []
    quote, opened, quoted = "", start, False
    at, length = start, len(line)
    while at < length:
        char = line[at]
        if quote:
            if char == quote:
                quote = ""
            elif char == "\\" and quote == '"' and at + 1 < length and line[at + 1] in '"\\':
                at += 1
                out.append(line[at])
            else:
                out.append(char)
        elif char in "'\"":
            quote, opened, quoted = char, at, True
        elif char == "\\" and at + 1 < length:
            at += 1
            out.append(line[at])
        elif char.isspace():
            break
        else:
            out.append(char)
        at += 1
    if quote and not partial:
        raise UnbalancedQuote(opened, quote)
    return Word("".join(out), start, at, quoted), at


def quote(word: str) -> str:
    """Quote a word if necessary, so that `split_words` reads it back unchanged."""
    if word and not any(char.isspace() or char in "'\"\\" for char in word):
        return word
    escaped = word.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
