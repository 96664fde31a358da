"""How much work an XPath expression can be at the most, told from its text: libxml2 has no limit of its own.

An expression is read once from left to right, and for each part of it is known how often it is evaluated and how many
elements that can find. `//*[count(//*)>1]` looks at all elements for each of all elements, and `//a[@id='x']` at each
of them a few times: the first grows with the square of the document, the second in proportion to it.

The bounds go by how libxml2 evaluates: one step after the other, each for all that the step before it found; where two
of these may find the same element, every new one is compared with those that are there.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from typing import NamedTuple

from cib.errors import CibError
from cib.values.section_names import SECTIONS
from ipc import exit_codes

EXPRESSION_MAX = 4096
"""Longer expressions are not read here."""
DEPTH = 8
"""So many elements are around another one on average. Only who writes the CIB could make them more."""
SINGLE = frozenset({"cib", "configuration", *SECTIONS})
"""There is one element of each of these names."""
IDENTITIES = frozenset({"id", "uname"})
"""What one element has for itself; in the status it may be a small part of that of each node."""
PER_ELEMENT_MAX = 60.0
"""Units of work for each element of a document of any size: a look at it is one, and takes some 30 ns."""
UNITS_MAX = 600_000.0
"""Units of work in a document where it may be more for each element: 20 ms."""
_LARGE = 1e7
_SHOWN = 200
_COPIED = 10.0
"""Units that it takes to copy an element and to write it as text."""
_COMPARED = 1 / 60
"""Units that it takes to compare an element with another that was found."""

_NODE_TYPES = frozenset({"comment", "text", "node", "processing-instruction"})
_ON_STRINGS = frozenset({"string", "concat", "starts-with", "contains", "substring-before", "substring-after",
                         "substring", "string-length", "normalize-space", "number", "sum", "boolean",
                         "not"})  # fmt: skip
_CHEAP = frozenset({"last", "position", "count", "local-name", "namespace-uri", "name", "lang", "true", "false",
                    "floor", "ceiling", "round"})  # fmt: skip


class _Found(NamedTuple):
    """What a part of the expression finds, in all its evaluations together."""

    times: float
    """How often it is evaluated."""
    total: float
    """How many elements all evaluations find."""
    repeated: float
    """In how many evaluations one element can be found."""
    size: float
    """How many elements one evaluation can find."""
    attributes: bool = False
    nested: bool = False
    """Whether there may be elements among them that are in others of them."""


class CostlyExpression(CibError):
    """The expression could keep its evaluator busy for long."""

    rc = exit_codes.TIMEOUT

    def __init__(self, expression: str) -> None:
        shown = expression if len(expression) <= _SHOWN else f"{expression[:_SHOWN]}…"
        super().__init__(
            f"the XPath {shown} could take too long: what it looks at grows faster than the CIB",
            ("say more directly what is meant, or let a query with --node-path tell what it is first",),
        )


def is_costly(expression: str, elements: Callable[[], int], *, answered: bool = False) -> bool:
    """Whether it may take more than a time in proportion to the document, and more than a short one in a document of
    so many elements. What is not understood here counts as costly.

    `answered`: what is found is also written as an answer, in which an element stands once more for each one around it
    that is found, too.
    """
    if not expression:
        return False
    expression = shape_of(expression)
    try:
        if work(expression, _LARGE, answered) <= PER_ELEMENT_MAX * _LARGE:
            return False
        return work(expression, elements(), answered) > UNITS_MAX
    except NotEstimated:
        return True


class CostGuard:
    """Whether this process refuses costly expressions wherever one is evaluated: others wait for its event loop."""

    on = False


@lru_cache(1024)
def work(expression: str, elements: float, answered: bool = False) -> float:
    """Return the most units of work that it can take among so many elements. Raises `NotEstimated`."""
    if len(expression) > EXPRESSION_MAX:
        raise NotEstimated(f"an expression of {len(expression)} characters")
    reader = _Reader(expression, elements)
    try:
        found = reader.expression(1.0, 1.0)
    except RecursionError:
        raise NotEstimated("too many parts inside each other") from None
    reader.expect(END)
    copied = found is not None and answered and found.nested
    return reader.work + (elements * DEPTH * _COPIED if copied else 0)


class _Reader:
    """Reads an expression and adds up what its parts take."""

    def __init__(self, expression: str, elements: float) -> None:
        self.work = 0.0
        self._elements = elements
        self._length = 1 + len(expression) / 64
        self._tokens = words_of(expression)
        self._at = 0

    # --- words

    def _next(self) -> str:
        return self._tokens[self._at][1]

    def _kind(self) -> str:
        return self._tokens[self._at][0]

    def _take(self) -> str:
        word = self._next()
        self._at += 1
        return word

    def _skip(self, *words: str) -> str:
        """Take the next word if it is one of these; empty otherwise."""
        return self._take() if self._kind() == "sign" and self._next() in words else ""

    def expect(self, word: str) -> None:
        """Take this word. Raises `NotEstimated` where there is another one."""
        if self._next() != word or self._kind() == "literal":
            raise NotEstimated(f"'{self._next()}' where '{word}' is expected")
        self._at += 1

    # --- expressions

    def expression(self, times: float, repeated: float) -> _Found | None:
        """Read operands and operators; what is found where it is only one operand that finds elements.

        `times`: how often it is evaluated; `repeated`: how often for the same element.
        """
        before = self._operand(times, repeated)
        alone = True
        while self._kind() == "operator":
            comparison = self._take() in COMPARISONS
            operand = self._operand(times, repeated)
            self.work += times
            if comparison and before is not None and operand is not None:
                self.work += before.total * operand.size * _COMPARED
            for side in (before, operand):
                if side is not None:
                    self._as_text(side)
            before, alone = operand, False
        return before if alone else None

    def _operand(self, times: float, repeated: float) -> _Found | None:
        while self._kind() == "operator" and self._next() == "-":
            self._take()
        found = self._path(times, repeated)
        while self._skip("|"):
            other = self._path(times, repeated)
            if found is None or other is None:
                raise NotEstimated("'|' with something that finds no elements")
            size = found.size + other.size
            self.work += (found.total + other.total) * size * _COMPARED
            repeated_in_both, nested = found.repeated + other.repeated, found.nested or other.nested
            found = _Found(times, found.total + other.total, repeated_in_both, size, nested=nested)
        return found

    def _as_text(self, found: _Found) -> None:
        """The text of an element is looked for in all that it contains."""
        if found.attributes:
            self.work += found.total * self._length
        else:
            self.work += min(self._elements * found.repeated * DEPTH, found.total * self._elements)

    # --- paths

    def _path(self, times: float, repeated: float) -> _Found | None:
        start = _Found(times, times, repeated, 1.0)
        root = self._skip("/", "//")
        if root:
            found = _Found(times, times, times, 1.0)
            if root == "/" and not self._begins_step():
                return found
            return self._steps(self._everything_in(found) if root == "//" else found)
        if self._begins_step():
            return self._steps(start)
        value = self._value(times, repeated)
        while self._next() == "[" and self._kind() == "sign":
            if value is None:
                raise NotEstimated("a condition for something that finds no elements")
            self._condition(value.total, value.repeated)
        if separator := self._skip("/", "//"):
            if value is None:
                raise NotEstimated("a path from something that finds no elements")
            return self._steps(self._everything_in(value) if separator == "//" else value)
        return value

    def _begins_step(self) -> bool:
        if self._kind() == "sign":
            return self._next() in (".", "..", "@", "*")
        following = self._tokens[min(self._at + 1, len(self._tokens) - 1)][1]
        return self._kind() == "name" and (following != "(" or self._next() in _NODE_TYPES)

    def _steps(self, found: _Found) -> _Found:
        found = self._step(found)
        while separator := self._skip("/", "//"):
            found = self._step(self._everything_in(found) if separator == "//" else found)
        self.work += found.total
        return found

    def _step(self, found: _Found) -> _Found:
        if short := self._skip(".", ".."):
            return found if short == "." else self._along("parent", found)[0]._replace(nested=True)
        axis = "attribute" if self._skip("@") else "child"
        name = self._take() if self._next() == "*" or self._kind() == "name" else ""
        if axis == "child" and self._skip("::"):
            axis, name = name, self._take()
        if not name:
            raise NotEstimated(f"'{self._next()}' where a step is expected")
        if self._skip("("):
            if self._kind() == "literal":
                self._take()
            self.expect(")")
        result, looked_at, repeated = self._along(axis, found)
        anything = name in ("*", "node") and not result.attributes
        result = result._replace(nested=anything and (found.nested or axis not in ("child", "self")))
        single = name in SINGLE and axis in ("child", "descendant", "descendant-or-self")
        while self._next() == "[" and self._kind() == "sign":
            single = single or self._names_one()
            self._condition(looked_at, repeated)
        return _Found(result.times, min(result.total, result.times), result.repeated, 1.0) if single else result

    def _names_one(self) -> bool:
        """Whether the condition that follows is `[@id='…']`."""
        words = self._tokens[self._at : self._at + 6]
        literal = [kind for kind, _ in words][4:5] == ["literal"]
        return literal and [word for _, word in (*words[:4], *words[5:])] in [
            ["[", "@", name, "=", "]"] for name in IDENTITIES
        ]

    def _everything_in(self, found: _Found) -> _Found:
        return self._along("descendant-or-self", found)[0]._replace(nested=True)

    def _along(self, axis: str, found: _Found) -> tuple[_Found, float, float]:
        """Take a step; also how many elements are looked at, and how often one of them."""
        times, total, repeated, size = found[:4]
        n = self._elements
        several = size > 1
        looked_at, again = total, repeated
        match axis:
            case "child":
                looked_at = min(n * repeated, total * n)
                result = _Found(times, looked_at, repeated, n)
            case "attribute" | "namespace":
                result = _Found(times, total, repeated, size, attributes=True)
            case "self":
                result = found
            case "parent":
                again = min(total, repeated * n)
                result = _Found(times, total, min(times, again), size)
            case "descendant" | "descendant-or-self":
                again = min(total, repeated * DEPTH)
                looked_at = n * again
                each = min(times, again)
                result = _Found(times, n * each, each, n)
            case "ancestor" | "ancestor-or-self":
                looked_at, again = total * DEPTH, min(total, repeated * n)
                result = _Found(times, looked_at, min(times, again), n if several else DEPTH)
            case "following" | "preceding" | "following-sibling" | "preceding-sibling":
                looked_at, again = total * n, total
                result = _Found(times, min(looked_at, times * n), min(times, total), n)
            case _:
                raise NotEstimated(f"the axis '{axis}'")
        self.work += looked_at
        if several and axis not in ("child", "attribute", "self"):
            self.work += looked_at * result.size * _COMPARED
        return result, looked_at, again

    def _condition(self, times: float, repeated: float) -> None:
        self.expect("[")
        self.work += 2 * times
        self.expression(times, repeated)
        self.expect("]")

    # --- values

    def _value(self, times: float, repeated: float) -> _Found | None:
        kind, word = self._kind(), self._take()
        if kind in ("literal", "number"):
            return None
        if kind == "sign" and word == "(":
            inner = self.expression(times, repeated)
            self.expect(")")
            return inner
        if kind != "name" or word not in _ON_STRINGS | _CHEAP | {"translate", "id"}:
            raise NotEstimated(f"'{word}'")
        self.expect("(")
        while not self._skip(")"):
            argument = self.expression(times, repeated)
            if argument is not None and word not in _CHEAP:
                self._as_text(argument)
            if self._next() != ")":
                self.expect(",")
        match word:
            case "translate":  # looks for each letter in all of another text
                self.work += times * self._length * 16
            case "id":
                return _Found(times, times, times, 1.0)
            case _:
                self.work += times * (1 if word in _CHEAP else self._length)
        return None


# The words of an XPath 1.0 expression.


_TOKEN = re.compile(
    r"""\s*(?:(?P<literal>"[^"]*"|'[^']*')|(?P<number>\d+(?:\.\d*)?|\.\d+)"""
    r"""|(?P<name>[^\W\d][\w.-]*(?::(?!:)(?:\*|[^\W\d][\w.-]*))?)|(?P<sign>::|//|\.\.|!=|<=|>=|[][()@,./|+=<>*$-]))"""
)
_LITERAL = re.compile(r"""'[^']*'|"[^"]*\"""")
_SHORT = 64
END = ""
_OPERATORS = frozenset({"or", "and", "=", "!=", "<", ">", "<=", ">=", "+", "-", "*", "div", "mod"})
COMPARISONS = frozenset({"=", "!=", "<", ">", "<=", ">="})
_BEFORE_OPERANDS = _OPERATORS | {END, "::", "(", "[", ",", "/", "//", "|", "@", "$"}
"""After these `*` and the names of operators are names of elements."""
_SIGNS = COMPARISONS | {"+", "-"}


def shape_of(expression: str) -> str:
    """The expression without what its short texts say: what tools ask again and again differs in names and ids only."""
    return _LITERAL.sub(lambda literal: "''" if len(literal[0]) <= _SHORT else literal[0], expression)


class NotEstimated(ValueError):
    """The expression is wrong, or has something that is not known here."""


def words_of(expression: str) -> list[tuple[str, str]]:
    """Kind and text of each word, and the end."""
    found: list[tuple[str, str]] = []
    at, before = 0, END
    while expression[at:].strip():
        match = _TOKEN.match(expression, at)
        if match is None:
            raise NotEstimated(f"'{expression[at:]}'")
        kind = match.lastgroup or ""
        word = match[kind]
        if word in _OPERATORS and kind in ("name", "sign") and (before not in _BEFORE_OPERANDS or word in _SIGNS):
            kind = "operator"
        found.append((kind, word))
        at, before = match.end(), "" if kind == "operator" else word if kind == "sign" and word != "*" else "operand"
    return [*found, ("end", END)]
