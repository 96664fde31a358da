"""Parse preprocessed keepalived.conf lines into a tree of statements."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from msgspec import Struct

from manage.importers.keepalived.preprocessor import Line
from manage.importers.proposal import NotImported, Place

_WORD = re.compile(r"""[{}]|(?:\$\{[^{}]*\}|"(?:[^"\\]|\\.)*"|(?<!\S)'[^']*'|[^\s{}"])+|\"""")
_QUOTED = re.compile(r"""^'([^']*)'|"((?:[^"\\]|\\.)*)\"""")
_DEPTH_MAX = 10
_TRUTH = {"on": True, "true": True, "yes": True, "off": False, "false": False, "no": False}


class Statement(Struct):
    """A keepalived statement with its optional block. `written` holds the words with their original quotes."""

    place: Place
    written: list[str]
    block: list[Statement] | None = None

    @property
    def words(self) -> list[str]:
        """The statement's words with quotes removed."""
        return [_unquoted(word) for word in self.written]

    @property
    def keyword(self) -> str:
        """The statement's first word."""
        return self.written[0]

    @property
    def inner(self) -> list[Statement]:
        """The statements in this statement's block. Raises NotImported if it has no block."""
        if self.block is None:
            raise self.error("a block in { }")
        return self.block

    def error(self, expected: str) -> NotImported:
        """Return an import error that quotes this statement and describes the expected input."""
        hint = "; the $ parameter in this line is not defined" if any("$" in word for word in self.written) else ""
        return NotImported((self.place, f"'{' '.join(self.written)}': expected {expected}{hint}"))

    def value(self, expected: str = "a value") -> str:
        """Return the statement's first argument. Raises NotImported if it is missing."""
        if len(self.written) < 2 or not self.words[1]:
            raise self.error(expected)
        return self.words[1]

    def number(self, least: int, most: int, at: int = 1) -> int:
        """Return the word at index `at` as an integer within the given range. Raises NotImported."""
        word = "".join(self.words[at : at + 1])
        if not re.fullmatch(r"[-+]?[0-9]{1,10}", word) or not least <= int(word) <= most:
            raise self.error(f"a whole number from {least} to {most}")
        return int(word)

    def seconds(self) -> float:
        """Return the first argument as seconds, which may be fractional. Raises NotImported."""
        if not re.fullmatch(r"[0-9]{1,6}(\.[0-9]*)?|\.[0-9]+", self.value("seconds")):
            raise self.error("a number of seconds, such as 2 or 0.5")
        return float(self.value())

    def flag(self) -> bool:
        """Return the first argument as a boolean, or True if there is none. Raises NotImported."""
        word = self.words[1].lower() if self.written[1:] else "on"
        if word not in _TRUTH:
            raise self.error("on or off")
        return _TRUTH[word]

    def lines(self, indent: str = "") -> Iterator[str]:
        """Yield the statement and its block in keepalived.conf syntax."""
        yield indent + " ".join(self.written) + ("" if self.block is None else " {")
        if self.block is not None:
            for inner in self.block:
                yield from inner.lines(f"{indent}    ")
            yield f"{indent}}}"


def _unquoted(word: str) -> str:
    def inside(found: re.Match[str]) -> str:
        return found[1] if found[1] is not None else re.sub(r'\\(["\\])', r"\1", found[2])

    return _QUOTED.sub(inside, word).replace("${_HASH}", "#").replace("${_BANG}", "!")


def parse(lines: Sequence[Line]) -> list[Statement]:
    """Parse lines into statements. Raises NotImported.

    A statement ends at the end of its line or at a brace. Its block may open on the next line.
    """
    top: list[Statement] = []
    opened: list[Statement] = []
    for line in lines:
        current: Statement | None = None
        for word in _WORD.findall(line.text):
            here = opened[-1].inner if opened else top
            if word == '"':
                raise NotImported((line.place, 'a closing " is missing in this line'))
            if word == "{":
                if len(opened) >= _DEPTH_MAX:
                    text = f"blocks are nested more than {_DEPTH_MAX} levels deep: check for a missing }} above"
                    raise NotImported((line.place, text))
                if not here or here[-1].block is not None:
                    raise NotImported((line.place, "unexpected {: expected a keyword before it"))
                here[-1].block, current = [], None
                opened.append(here[-1])
            elif word == "}":
                if not opened:
                    raise NotImported((line.place, "unmatched }: remove it, or add the missing { above"))
                opened.pop()
                current = None
            elif current is None:
                current = Statement(line.place, [word])
                here.append(current)
            else:
                current.written.append(word)
    if opened:
        head = " ".join(opened[-1].written)
        raise NotImported((opened[-1].place, f"the block of '{head}' is not closed: a }} is missing"))
    return top
