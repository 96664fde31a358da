"""RELAX NG patterns and their derivatives. A derivative describes the input allowed after a given prefix.

Patterns are interned, so that they can be compared by identity and their derivatives can be cached.

Source: James Clark, "An algorithm for RELAX NG validation".
"""

from __future__ import annotations

from collections.abc import Callable


class Pattern:
    """The base class of RELAX NG schema patterns. Patterns are compared by identity."""

    __slots__ = ("nullable",)
    nullable: bool


class Empty(Pattern):
    """Matches only empty content."""

    __slots__ = ()


class NotAllowed(Pattern):
    """Never matches."""

    __slots__ = ()


class Text(Pattern):
    """Matches any text."""

    __slots__ = ()


class Value(Pattern):
    """Matches one literal value."""

    __slots__ = ("text",)
    text: str


class Data(Pattern):
    """Matches a value of a datatype, optionally restricted by a regex, a maximum (0 for none) and excluded values."""

    __slots__ = ("banned", "kind", "most", "regex")
    kind: str
    regex: str
    most: int
    banned: tuple[str, ...]


class AttributePattern(Pattern):
    """Matches an attribute. If `name` is None, any name matches."""

    __slots__ = ("content", "name")
    name: str | None
    content: Pattern


class ElementPattern(Pattern):
    """Matches an element. The content pattern is resolved lazily because definitions can be recursive."""

    __slots__ = ("content", "name")
    name: str | None
    content: Callable[[], Pattern]


class _Pair(Pattern):
    __slots__ = ("left", "right")
    left: Pattern
    right: Pattern


class ChoicePattern(_Pair):
    """Matches either of two patterns."""

    __slots__ = ()


class GroupPattern(_Pair):
    """Matches two patterns in sequence. Attributes may appear in any order."""

    __slots__ = ()


class Interleave(_Pair):
    """Matches two patterns whose items may be interleaved in any order."""

    __slots__ = ()


class After(_Pair):
    """A schema pattern for a partly validated element.

    `left` matches the rest of the element's content, and `right` matches what follows its end tag.
    """

    __slots__ = ()


class OneOrMore(Pattern):
    """Matches one or more repetitions of a pattern."""

    __slots__ = ("inner",)
    inner: Pattern


def _constant(kind: type[Pattern], *, nullable: bool) -> Pattern:
    pattern = kind()
    pattern.nullable = nullable
    return pattern


EMPTY = _constant(Empty, nullable=True)
NOT_ALLOWED = _constant(NotAllowed, nullable=False)
TEXT = _constant(Text, nullable=True)


# Interned patterns.
_pairs: dict[tuple[type[_Pair], Pattern, Pattern], _Pair] = {}
_repeats: dict[Pattern, OneOrMore] = {}


def _pair(kind: type[_Pair], left: Pattern, right: Pattern, *, nullable: bool) -> Pattern:
    found = _pairs.get((kind, left, right))
    if found is None:
        found = kind()
        found.left, found.right, found.nullable = left, right, nullable
        _pairs[kind, left, right] = found
    return found


def choice(left: Pattern, right: Pattern) -> Pattern:
    """Return a pattern that matches `left` or `right`."""
    if left is NOT_ALLOWED or left is right:
        return right
    if right is NOT_ALLOWED:
        return left
    if _among(right, left):
        return left
    return _pair(ChoicePattern, left, right, nullable=left.nullable or right.nullable)


def _among(pattern: Pattern, alternatives: Pattern) -> bool:
    while isinstance(alternatives, ChoicePattern):
        if alternatives.right is pattern:
            return True
        alternatives = alternatives.left
    return alternatives is pattern


def group(left: Pattern, right: Pattern) -> Pattern:
    """Return a pattern that matches `left` followed by `right`."""
    return _both(GroupPattern, left, right)


def interleave(left: Pattern, right: Pattern) -> Pattern:
    """Return a pattern that matches `left` and `right` in any interleaving."""
    return _both(Interleave, left, right)


def _both(kind: type[_Pair], left: Pattern, right: Pattern) -> Pattern:
    if left is NOT_ALLOWED or right is NOT_ALLOWED:
        return NOT_ALLOWED
    if left is EMPTY:
        return right
    if right is EMPTY:
        return left
    return _pair(kind, left, right, nullable=left.nullable and right.nullable)


def after(left: Pattern, right: Pattern) -> Pattern:
    """Return the schema pattern for a partly validated element.

    `left` must match the rest of the element's content, and `right` must match the content after its end tag.
    """
    if left is NOT_ALLOWED or right is NOT_ALLOWED:
        return NOT_ALLOWED
    return _pair(After, left, right, nullable=False)


def one_or_more(inner: Pattern) -> Pattern:
    if inner is NOT_ALLOWED:
        return NOT_ALLOWED
    found = _repeats.get(inner)
    if found is None:
        found = OneOrMore()
        found.inner, found.nullable = inner, inner.nullable
        _repeats[inner] = found
    return found


def apply_after(function: Callable[[Pattern], Pattern], pattern: Pattern) -> Pattern:
    """Return a copy of a schema pattern in which each `After(left, right)` is replaced by `After(left,
    function(right))`.

    This changes the content that is expected after the end tag of the element being validated.
    """
    if isinstance(pattern, After):
        return after(pattern.left, function(pattern.right))
    if isinstance(pattern, ChoicePattern):
        return choice(apply_after(function, pattern.left), apply_after(function, pattern.right))
    return NOT_ALLOWED


def open_tag(pattern: Pattern, name: str) -> Pattern:
    """Advance validation past the name in a start tag, and return the schema pattern that the rest must match."""
    if isinstance(pattern, ChoicePattern):
        return choice(open_tag(pattern.left, name), open_tag(pattern.right, name))
    if isinstance(pattern, ElementPattern):
        return after(pattern.content(), EMPTY) if pattern.name in (None, name) else NOT_ALLOWED
    if isinstance(pattern, OneOrMore):
        again = choice(pattern, EMPTY)
        return apply_after(lambda rest: group(rest, again), open_tag(pattern.inner, name))
    if isinstance(pattern, After):
        following = pattern.right
        return apply_after(lambda rest: after(rest, following), open_tag(pattern.left, name))
    if isinstance(pattern, GroupPattern):
        left, right = pattern.left, pattern.right
        first = apply_after(lambda rest: group(rest, right), open_tag(left, name))
        return choice(first, open_tag(right, name)) if left.nullable else first
    if isinstance(pattern, Interleave):
        left, right = pattern.left, pattern.right
        return choice(
            apply_after(lambda rest: interleave(rest, right), open_tag(left, name)),
            apply_after(lambda rest: interleave(left, rest), open_tag(right, name)),
        )
    return NOT_ALLOWED


def consume_attribute(pattern: Pattern, name: str, fits: Callable[[Pattern], bool]) -> Pattern:
    """Advance validation past an attribute, and return the schema pattern that the rest must match.

    `fits` tests the attribute's value against a pattern.
    """
    if isinstance(pattern, AttributePattern):
        return EMPTY if pattern.name in (None, name) and fits(pattern.content) else NOT_ALLOWED
    if isinstance(pattern, After):
        return after(consume_attribute(pattern.left, name, fits), pattern.right)
    if isinstance(pattern, ChoicePattern):
        return choice(consume_attribute(pattern.left, name, fits), consume_attribute(pattern.right, name, fits))
    if isinstance(pattern, OneOrMore):
        return group(consume_attribute(pattern.inner, name, fits), choice(pattern, EMPTY))
    if isinstance(pattern, GroupPattern | Interleave):
        combine = group if isinstance(pattern, GroupPattern) else interleave
        return choice(
            combine(consume_attribute(pattern.left, name, fits), pattern.right),
            combine(pattern.left, consume_attribute(pattern.right, name, fits)),
        )
    return NOT_ALLOWED


def close_tag(pattern: Pattern, *, lenient: bool = False) -> Pattern:
    """Advance validation past the end of a start tag, and return the schema pattern that the rest must match.

    `lenient` ignores missing attributes.
    """
    if isinstance(pattern, AttributePattern):
        return EMPTY if lenient else NOT_ALLOWED
    if isinstance(pattern, After):
        return after(close_tag(pattern.left, lenient=lenient), pattern.right)
    if isinstance(pattern, ChoicePattern):
        return choice(close_tag(pattern.left, lenient=lenient), close_tag(pattern.right, lenient=lenient))
    if isinstance(pattern, OneOrMore):
        return one_or_more(close_tag(pattern.inner, lenient=lenient))
    if isinstance(pattern, GroupPattern):
        return group(close_tag(pattern.left, lenient=lenient), close_tag(pattern.right, lenient=lenient))
    if isinstance(pattern, Interleave):
        return interleave(close_tag(pattern.left, lenient=lenient), close_tag(pattern.right, lenient=lenient))
    return pattern


def end_tag(pattern: Pattern, *, lenient: bool = False) -> Pattern:
    """Advance validation past an end tag, and return the schema pattern that the rest must match.

    `lenient` ignores missing children.
    """
    if isinstance(pattern, ChoicePattern):
        return choice(end_tag(pattern.left, lenient=lenient), end_tag(pattern.right, lenient=lenient))
    if isinstance(pattern, After):
        return pattern.right if lenient or pattern.left.nullable else NOT_ALLOWED
    return NOT_ALLOWED
