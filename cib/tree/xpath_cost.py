"""Estimates the worst-case cost of an XPath expression from its text, because libxml2 imposes no limit.

One pass over the expression tracks how often each part is evaluated and how many elements it can match. For example,
`//*[count(//*)>1]` is quadratic in the document's size, while `//a[@id='x']` is linear.

The bounds follow libxml2's evaluation: each step runs for every result of the previous step. If results can overlap,
each new element is compared with all earlier ones to remove duplicates.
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
"""Longer expressions are treated as costly without being parsed."""
DEPTH = 8
"""The assumed average number of ancestors of an element. Only a user with write access could increase it."""
SINGLE = frozenset({"cib", "configuration", *SECTIONS})
"""Tags that occur only once in a CIB."""
IDENTITIES = frozenset({"id", "uname"})
"""Attributes that identify one element, or at most a small part of each node's status."""
PER_ELEMENT_MAX = 60.0
"""The work allowed per element in a document of any size. One unit is one element visit, about 30 ns."""
UNITS_MAX = 600_000.0
"""The total work allowed (20 ms) for an expression that exceeds the per-element limit."""
_LARGE = 1e7
_SHOWN = 200
_COPIED = 10.0
"""The cost of copying and serialising one element."""
_COMPARED = 1 / 60
"""The cost of comparing two matched elements."""

_NODE_TYPES = frozenset({"comment", "text", "node", "processing-instruction"})
_ON_STRINGS = frozenset({"string", "concat", "starts-with", "contains", "substring-before", "substring-after",
                         "substring", "string-length", "normalize-space", "number", "sum", "boolean",
                         "not"})  # fmt: skip
_CHEAP = frozenset({"last", "position", "count", "local-name", "namespace-uri", "name", "lang", "true", "false",
                    "floor", "ceiling", "round"})  # fmt: skip


class _NodeSetEstimate(NamedTuple):
    """Upper bounds on the number of XML nodes that an XPath subexpression matches, over all its evaluations."""

    times: float
    """The number of evaluations."""
    total: float
    """The total number of elements matched in all evaluations."""
    repeated: float
    """The number of evaluations that can match the same element."""
    size: float
    """The number of elements that one evaluation can match."""
    attributes: bool = False
    nested: bool = False
    """Whether some matches can be descendants of other matches."""


class CostlyExpression(CibError):
    """An XPath expression was rejected because its evaluation could take too long."""

    rc = exit_codes.TIMEOUT

    def __init__(self, expression: str) -> None:
        shown = expression if len(expression) <= _SHOWN else f"{expression[:_SHOWN]}…"
        super().__init__(
            f"the XPath {shown} could take too long to evaluate on a large CIB",
            (
                "use a more specific XPath, or first find the exact path with: cibadmin --query --node-path "
                "--xpath XPATH",
            ),
        )


def is_costly(expression: str, elements: Callable[[], int], *, answered: bool = False) -> bool:
    """Return whether an XPath expression is too expensive to evaluate.

    An expression is accepted if its estimated cost per element is within PER_ELEMENT_MAX, or if its total cost for this
    document is within UNITS_MAX. It is rejected if the cost cannot be estimated.

    Set `answered` to include the cost of serialising the matches. A match inside another match is serialised more than
    once.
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
    """A process-wide switch that rejects costly XPath expressions, for daemons whose event loop must not block."""

    on = False


@lru_cache(1024)
def work(expression: str, elements: float, answered: bool = False) -> float:
    """Return the worst-case cost of an XPath in a document with this many elements, or raise `NotEstimated`."""
    if len(expression) > EXPRESSION_MAX:
        raise NotEstimated(f"the expression is too long ({len(expression)} characters)")
    reader = _Estimator(expression, elements)
    try:
        found = reader.expression(1.0, 1.0)
    except RecursionError:
        raise NotEstimated("the expression is nested too deeply") from None
    reader.expect(END)
    copied = found is not None and answered and found.nested
    return reader.work + (elements * DEPTH * _COPIED if copied else 0)


class _Estimator:
    """Parses an XPath expression and sums the cost of its parts."""

    def __init__(self, expression: str, elements: float) -> None:
        self.work = 0.0
        self._elements = elements
        self._length = 1 + len(expression) / 64
        self._tokens = tokenise(expression)
        self._at = 0

    # --- tokens

    def _next(self) -> str:
        return self._tokens[self._at][1]

    def _kind(self) -> str:
        return self._tokens[self._at][0]

    def _consume(self) -> str:
        if self._kind() == "end":
            raise NotEstimated("the expression is incomplete")
        word = self._next()
        self._at += 1
        return word

    def _skip(self, *words: str) -> str:
        """Consume and return the next token if it is one of `words`. Otherwise return an empty string."""
        return self._consume() if self._kind() == "sign" and self._next() in words else ""

    def expect(self, word: str) -> None:
        """Consume the given token. Raise `NotEstimated` if the next token differs."""
        if self._next() != word or self._kind() == "literal":
            raise NotEstimated(f"expected '{word}', found '{self._next()}'")
        self._at += 1

    # --- expressions

    def expression(self, times: float, repeated: float) -> _NodeSetEstimate | None:
        """Parse the next XPath subexpression and add its cost to the running total.

        Return an estimate of the number of matches, or None if the subexpression is not a single XPath node set. A
        subexpression inside a predicate is evaluated many times: `times` is the total number of evaluations, and
        `repeated` is the number for any one element.
        """
        before = self._operand(times, repeated)
        alone = True
        while self._kind() == "operator":
            comparison = self._consume() in COMPARISONS
            operand = self._operand(times, repeated)
            self.work += times
            if comparison and before is not None and operand is not None:
                self.work += before.total * operand.size * _COMPARED
            for side in (before, operand):
                if side is not None:
                    self._as_text(side)
            before, alone = operand, False
        return before if alone else None

    def _operand(self, times: float, repeated: float) -> _NodeSetEstimate | None:
        while self._kind() == "operator" and self._next() == "-":
            self._consume()
        found = self._path(times, repeated)
        while self._skip("|"):
            other = self._path(times, repeated)
            if found is None or other is None:
                raise NotEstimated("the operands of '|' must be node sets")
            size = found.size + other.size
            self.work += (found.total + other.total) * size * _COMPARED
            repeated_in_both, nested = found.repeated + other.repeated, found.nested or other.nested
            found = _NodeSetEstimate(times, found.total + other.total, repeated_in_both, size, nested=nested)
        return found

    def _as_text(self, found: _NodeSetEstimate) -> None:
        """Add the cost of converting matched elements to strings. XPath visits all their descendants to do that."""
        if found.attributes:
            self.work += found.total * self._length
        else:
            self.work += min(self._elements * found.repeated * DEPTH, found.total * self._elements)

    # --- paths

    def _path(self, times: float, repeated: float) -> _NodeSetEstimate | None:
        start = _NodeSetEstimate(times, times, repeated, 1.0)
        root = self._skip("/", "//")
        if root:
            found = _NodeSetEstimate(times, times, times, 1.0)
            if root == "/" and not self._begins_step():
                return found
            return self._steps(self._everything_in(found) if root == "//" else found)
        if self._begins_step():
            return self._steps(start)
        value = self._value(times, repeated)
        while self._next() == "[" and self._kind() == "sign":
            if value is None:
                raise NotEstimated("a predicate requires a node set")
            self._condition(value.total, value.repeated)
        if separator := self._skip("/", "//"):
            if value is None:
                raise NotEstimated("a path must start from a node set")
            return self._steps(self._everything_in(value) if separator == "//" else value)
        return value

    def _begins_step(self) -> bool:
        if self._kind() == "sign":
            return self._next() in (".", "..", "@", "*")
        following = self._tokens[min(self._at + 1, len(self._tokens) - 1)][1]
        return self._kind() == "name" and (following != "(" or self._next() in _NODE_TYPES)

    def _steps(self, found: _NodeSetEstimate) -> _NodeSetEstimate:
        found = self._step(found)
        while separator := self._skip("/", "//"):
            found = self._step(self._everything_in(found) if separator == "//" else found)
        self.work += found.total
        return found

    def _step(self, found: _NodeSetEstimate) -> _NodeSetEstimate:
        if short := self._skip(".", ".."):
            return found if short == "." else self._along("parent", found)[0]._replace(nested=True)
        axis = "attribute" if self._skip("@") else "child"
        name = self._consume() if self._next() == "*" or self._kind() == "name" else ""
        if axis == "child" and self._skip("::"):
            axis, name = name, self._consume()
        if not name:
            raise NotEstimated(f"expected a location step, found '{self._next()}'")
        if self._skip("("):
            if self._kind() == "literal":
                self._consume()
            self.expect(")")
        result, looked_at, repeated = self._along(axis, found)
        anything = name in ("*", "node") and not result.attributes
        result = result._replace(nested=anything and (found.nested or axis not in ("child", "self")))
        single = name in SINGLE and axis in ("child", "descendant", "descendant-or-self")
        while self._next() == "[" and self._kind() == "sign":
            single = single or self._names_one()
            self._condition(looked_at, repeated)
        return (
            _NodeSetEstimate(result.times, min(result.total, result.times), result.repeated, 1.0) if single else result
        )

    def _names_one(self) -> bool:
        """Return whether the next predicate has the form `[@id='…']` or `[@uname='…']`."""
        words = self._tokens[self._at : self._at + 6]
        literal = [kind for kind, _ in words][4:5] == ["literal"]
        return literal and [word for _, word in (*words[:4], *words[5:])] in [
            ["[", "@", name, "=", "]"] for name in IDENTITIES
        ]

    def _everything_in(self, found: _NodeSetEstimate) -> _NodeSetEstimate:
        return self._along("descendant-or-self", found)[0]._replace(nested=True)

    def _along(self, axis: str, found: _NodeSetEstimate) -> tuple[_NodeSetEstimate, float, float]:
        """Estimate one XPath step along an axis such as `child` or `descendant`.

        Return the estimated matches, the total number of element visits, and the number of visits per element.
        """
        times, total, repeated, size = found[:4]
        n = self._elements
        several = size > 1
        looked_at, again = total, repeated
        match axis:
            case "child":
                looked_at = min(n * repeated, total * n)
                result = _NodeSetEstimate(times, looked_at, repeated, n)
            case "attribute" | "namespace":
                result = _NodeSetEstimate(times, total, repeated, size, attributes=True)
            case "self":
                result = found
            case "parent":
                again = min(total, repeated * n)
                result = _NodeSetEstimate(times, total, min(times, again), size)
            case "descendant" | "descendant-or-self":
                again = min(total, repeated * DEPTH)
                looked_at = n * again
                each = min(times, again)
                result = _NodeSetEstimate(times, n * each, each, n)
            case "ancestor" | "ancestor-or-self":
                looked_at, again = total * DEPTH, min(total, repeated * n)
                result = _NodeSetEstimate(times, looked_at, min(times, again), n if several else DEPTH)
            case "following" | "preceding" | "following-sibling" | "preceding-sibling":
                looked_at, again = total * n, total
                result = _NodeSetEstimate(times, min(looked_at, times * n), min(times, total), n)
            case _:
                raise NotEstimated(f"unknown axis '{axis}'")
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

    def _value(self, times: float, repeated: float) -> _NodeSetEstimate | None:
        kind, word = self._kind(), self._consume()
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
            case "translate":  # It searches a second string for each character.
                self.work += times * self._length * 16
            case "id":
                return _NodeSetEstimate(times, times, times, 1.0)
            case _:
                self.work += times * (1 if word in _CHEAP else self._length)
        return None


# The XPath 1.0 tokeniser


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
"""After these tokens, `*` and operator names are element names."""
_SIGNS = COMPARISONS | {"+", "-"}


def shape_of(expression: str) -> str:
    """Blank the short string literals of an XPath, so that queries that differ only in ids share a cached estimate."""
    return _LITERAL.sub(lambda literal: "''" if len(literal[0]) <= _SHORT else literal[0], expression)


class NotEstimated(ValueError):
    """The XPath is malformed or uses a feature whose cost cannot be estimated."""


def tokenise(expression: str) -> list[tuple[str, str]]:
    """Split an XPath into (kind, text) tokens, followed by an end token."""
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
