"""Parses a POSIX extended regular expression into a syntax tree.

The syntax is that of glibc's regcomp(3) with REG_EXTENDED, including the GNU word escapes. Two features are rejected
because their matching time cannot be bounded: backreferences, and repetitions that expand to more than `SIZE_MAX`
characters.

Source: POSIX 1003.1, chapter 9.4; regex(7); the manual of GNU's regular expressions.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from ipc.text.integer_parsing import is_number

SIZE_MAX = 1000
"""The maximum size of an expression with repetitions expanded. `a{1,100}` counts `a` 100 times."""
_UNROLLED_MAX = 16 * SIZE_MAX
"""The maximum size after compilation. `a+` becomes `aa*`, so each nested `+` doubles the size."""
_DEPTH_MAX = 100
_STACKED_MAX = 32
"""The maximum number of stacked repetition operators, as in `a??`. Each one deepens the tree."""
_BOUND_MAX = 32_767

START, END, WORD_START, WORD_END, AT_WORD, IN_WORD = range(6)
"""The kinds of anchor."""

Test = Callable[[str], bool]


class PatternError(ValueError):
    """The text is not a valid POSIX extended regular expression."""


class Letter(msgspec.Struct):
    """Matches one character that satisfies a predicate."""

    passes: Test


class Anchor(msgspec.Struct):
    """Matches a position between characters, such as the start of the text or a word boundary."""

    place: int


class Sequence(msgspec.Struct):
    """Matches its parts in order. Without parts, it matches the empty string."""

    parts: tuple[Tree, ...]


class Alternation(msgspec.Struct):
    """Matches any one of its branches."""

    branches: tuple[Tree, ...]


class Capture(msgspec.Struct):
    """A parenthesised capture group, numbered from 1."""

    number: int
    inner: Tree


class Repeat(msgspec.Struct):
    """Matches `inner` from `low` to `high` times. A `high` of None means no limit."""

    inner: Tree
    low: int
    high: int | None


Tree = Letter | Anchor | Sequence | Alternation | Capture | Repeat


def is_word(character: str) -> bool:
    """Return whether a character is a letter, digit or underscore."""
    return character == "_" or character.isalnum()


def _is_punctuation(character: str) -> bool:
    return character.isprintable() and not character.isspace() and not character.isalnum()


_CLASSES: dict[str, Test] = {
    "alnum": str.isalnum,
    "alpha": str.isalpha,
    "blank": lambda character: character in " \t",
    "cntrl": lambda character: character < " " or "\x7f" <= character < "\xa0",
    "digit": lambda character: "0" <= character <= "9",
    "graph": lambda character: character.isprintable() and not character.isspace(),
    "lower": str.islower,
    "print": str.isprintable,
    "punct": _is_punctuation,
    "space": str.isspace,
    "upper": str.isupper,
    "xdigit": lambda character: character in "0123456789abcdefABCDEF",
}
_ESCAPES: dict[str, Test] = {
    "w": is_word,
    "W": lambda character: not is_word(character),
    "s": str.isspace,
    "S": lambda character: not character.isspace(),
}
_PLACES = {"<": WORD_START, ">": WORD_END, "b": AT_WORD, "B": IN_WORD, "`": START, "'": END}


def size_of(tree: Tree, *, unrolled: bool = False) -> int:
    """Return the size that a regular expression's syntax tree has when repetitions are expanded.

    For example, `x{2,5}` counts as five copies of `x`. The unbounded `x{2,}` counts as two copies, or as three if
    `unrolled` is true.
    """
    match tree:
        case Sequence(parts=parts) | Alternation(branches=parts):
            return 1 + sum(size_of(part, unrolled=unrolled) for part in parts)
        case Capture(inner=inner):
            return 2 + size_of(inner, unrolled=unrolled)
        case Repeat(inner=inner, low=low, high=high):
            return 1 + (size_of(inner, unrolled=unrolled) + 1) * max(1, low + unrolled if high is None else high)
        case _:
            return 1


class RegexParser:
    """The parser for one regular expression. `groups` counts the capture groups seen so far."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0
        self._depth = self._stacked = 0
        self.groups = 0

    def read(self) -> Tree:
        """Parse the whole expression. Raise `PatternError` if it is invalid or too large."""
        tree = self._choice()
        if size_of(tree) > SIZE_MAX or size_of(tree, unrolled=True) > _UNROLLED_MAX:
            raise PatternError(f"the pattern expands to more than {SIZE_MAX} characters")
        return tree

    def _next(self) -> str:
        return self._text[self._at : self._at + 1]

    def _choice(self) -> Tree:
        branches = [self._branch()]
        while self._next() == "|":
            self._at += 1
            branches.append(self._branch())
        return branches[0] if len(branches) == 1 else Alternation(tuple(branches))

    def _branch(self) -> Tree:
        parts: list[Tree] = []
        while (character := self._next()) and character != "|" and not (character == ")" and self._depth):
            parts.append(self._repeated())
        return parts[0] if len(parts) == 1 else Sequence(tuple(parts))

    def _repeated(self) -> Tree:
        """Parse an atom and its repetition operators. Anchors cannot be repeated."""
        tree = self._single()
        if isinstance(tree, Anchor):
            return tree
        while (operator := self._next()) and operator in "*+?{":
            self._at += 1
            low, high = self._bounds() if operator == "{" else _OPERATORS[operator]
            self._stacked += isinstance(tree, Repeat)
            if self._stacked > _STACKED_MAX:
                raise PatternError(
                    f"the pattern has more than {_STACKED_MAX} stacked repetition operators (one applied to "
                    "another, as in 'a**')"
                )
            tree = Repeat(tree, low, high)
            if size_of(tree) > SIZE_MAX:
                raise PatternError(f"the pattern expands to more than {SIZE_MAX} characters")
        return tree

    def _single(self) -> Tree:
        character = self._next()
        self._at += 1
        match character:
            case "(":
                return self._group()
            case "[":
                return Letter(self._bracket())
            case ".":
                return Letter(_any)
            case "^":
                return Anchor(START)
            case "$":
                return Anchor(END)
            case "\\":
                return self._escaped()
            case "*" | "+" | "?" | "{":
                raise PatternError(f"'{character}' at character {self._at} has nothing before it to repeat")
            case _:
                return Letter(character.__eq__)

    def _group(self) -> Tree:
        if self._depth >= _DEPTH_MAX:
            raise PatternError(f"parentheses are nested more than {_DEPTH_MAX} levels deep")
        opened = self._at
        self.groups += 1
        number = self.groups
        self._depth += 1
        inner = self._choice()
        self._depth -= 1
        if self._next() != ")":
            raise PatternError(f"the '(' at character {opened} is not closed")
        self._at += 1
        return Capture(number, inner)

    def _escaped(self) -> Tree:
        character = self._next()
        self._at += 1
        if not character:
            raise PatternError("the pattern ends with a backslash")
        if character in _PLACES:
            return Anchor(_PLACES[character])
        if "1" <= character <= "9":
            raise PatternError(f"the backreference '\\{character}' is not supported in extended regular expressions")
        return Letter(_ESCAPES.get(character, character.__eq__))

    def _bounds(self) -> tuple[int, int | None]:
        opened = self._at
        inner, closed, _ = self._text[opened:].partition("}")
        if not closed:
            raise PatternError(f"the '{{' at character {opened} is not closed")
        self._at += len(inner) + 1
        low, comma, high = inner.partition(",")
        if not is_number(low or "0") or not is_number(high or "0") or not (low or comma):
            raise PatternError(
                f"'{{{inner}}}' is not a valid repetition count. Use a form such as {{2}}, {{2,}} or {{2,5}}"
            )
        first = int(low or "0")
        last = int(high) if high else None if comma else first
        if max(first, last or 0) > _BOUND_MAX:
            raise PatternError(f"the repetition count {{{inner}}} is larger than {_BOUND_MAX}")
        if last is not None and first > last:
            raise PatternError(f"the minimum in {{{inner}}} is greater than the maximum")
        return first, last

    # Bracket expressions

    def _bracket(self) -> Test:
        opened = self._at
        inverted = self._next() == "^"
        self._at += inverted
        tests: list[Test] = []
        begin = self._at
        while self._at == begin or self._next() != "]":
            if self._next() == "-" and self._at > begin and self._text[self._at + 1 : self._at + 2] != "]":
                raise PatternError("a '-' in brackets must be first, last, or between two characters")
            tests.append(self._bracket_item(opened))
        self._at += 1
        return _none_of(tests) if inverted else _one_of(tests)

    def _bracket_item(self, opened: int) -> Test:
        low = self._bracket_end(opened)
        following = self._text[self._at : self._at + 2]
        if not following.startswith("-") or following == "-]":
            return low if callable(low) else low.__eq__
        self._at += 1
        high = self._bracket_end(opened)
        if callable(low) or callable(high):
            raise PatternError("a range in brackets cannot begin or end with a character class")
        if low > high:
            raise PatternError(f"the range {low}-{high} ends before it begins")
        return lambda character: low <= character <= high

    def _bracket_end(self, opened: int) -> str | Test:
        """Parse one item of a `[...]` expression.

        Return its character, or a test function for a class like `[:alpha:]`.
        """
        character = self._next()
        if not character:
            raise PatternError(f"the '[' at character {opened} is not closed")
        self._at += 1
        kind = self._next()
        if character != "[" or kind not in (":", ".", "="):
            return character
        name, closed, _ = self._text[self._at + 1 :].partition(f"{kind}]")
        if not closed:
            raise PatternError(f"the '[{kind}' at character {self._at} is not closed")
        self._at += len(name) + 3
        if kind == ":":
            if name not in _CLASSES:
                raise PatternError(f"there is no class [:{name}:], expected one of {', '.join(_CLASSES)}")
            return _CLASSES[name]
        if len(name) != 1:
            raise PatternError(f"[{kind}{name}{kind}] must contain exactly one character")
        return name if kind == "." else name.__eq__


_OPERATORS: dict[str, tuple[int, int | None]] = {"*": (0, None), "+": (1, None), "?": (0, 1)}


def _any(character: str) -> bool:
    return character != "\0"


def _one_of(tests: list[Test]) -> Test:
    return lambda character: any(test(character) for test in tests)


def _none_of(tests: list[Test]) -> Test:
    return lambda character: not any(test(character) for test in tests)
