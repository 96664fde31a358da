"""A POSIX expression as points with ways between them, which is what it is matched by."""

from __future__ import annotations

from cib.values.posix_syntax import (
    AT_WORD,
    END,
    IN_WORD,
    START,
    WORD_END,
    WORD_START,
    Alternation,
    Anchor,
    Capture,
    Letter,
    Repeat,
    Sequence,
    Test,
    Tree,
    is_word,
)


class Point:
    """Somewhere in an expression: where a character is to be read, or a fork, which reads nothing."""

    __slots__ = ("closes", "is_loop", "number", "opens", "optional", "place", "test", "ways")

    def __init__(self, number: int, ways: list[Point]) -> None:
        self.number = number
        self.ways = ways
        """What may follow, the first to be preferred."""
        self.test: Test | None = None
        """For a character to be read: which ones will do."""
        self.place: int | None = None
        """What has to hold here for the way to be open."""
        self.is_loop = False
        """Whether the first way comes back here."""
        self.opens = 0
        """The group that begins here."""
        self.closes = 0
        """The group that ends here."""
        self.optional = False
        """Whether the group that ends here may be left out."""


class Points:
    """Owns the points of one expression, numbered as they are made."""

    def __init__(self, tree: Tree) -> None:
        self.all: list[Point] = []
        self.last = self._make()
        """Reached where the expression was found."""
        self.first = self._before(tree, self.last, optional=False)

    def _make(self, *ways: Point) -> Point:
        made = Point(len(self.all), list(ways))
        self.all.append(made)
        return made

    def _before(self, tree: Tree, following: Point, *, optional: bool) -> Point:
        """Return the first point of a part that is followed by a point."""
        match tree:
            case Letter(passes=passes):
                made = self._make(following)
                made.test = passes
            case Anchor(place=place):
                made = self._make(following)
                made.place = place
            case Sequence(parts=parts):
                made = following
                for part in reversed(parts):
                    made = self._before(part, made, optional=False)
            case Alternation(branches=branches):
                # glibc goes through an empty branch last, wherever it stands.
                filled = [branch for branch in branches if not _is_empty(branch)]
                made = self._make(*(self._before(branch, following, optional=False) for branch in filled))
                if len(filled) < len(branches):
                    made.ways.append(following)
            case Capture(number=number, inner=inner):
                end = self._make(following)
                end.closes, end.optional = number, optional
                made = self._make(self._before(inner, end, optional=False))
                made.opens = number
            case Repeat():
                made = self._repeat(tree, following)
        return made

    def _repeat(self, tree: Repeat, following: Point) -> Point:
        made = following
        if tree.high is None:
            made = self._make()
            made.is_loop = True
            made.ways = [self._before(tree.inner, made, optional=True), following]
        elif tree.high > tree.low:
            made = self._up_to(tree.high - tree.low, tree.inner, following)
        for _ in range(tree.low):
            made = self._before(tree.inner, made, optional=False)
        return made

    def _up_to(self, times: int, inner: Tree, following: Point) -> Point:
        """Of several that need not be there glibc leaves out the first ones, which tells what a group is."""
        copies = [self._before(inner, following, optional=True)]
        for _ in range(times - 1):
            copies.append(self._before(inner, copies[-1], optional=True))
        made = copies.pop()
        while copies:
            made = self._make(made, copies.pop())
        return self._make(made, following)


def _is_empty(tree: Tree) -> bool:
    return isinstance(tree, Sequence) and not tree.parts


def holds(place: int, before: str, after: str) -> bool:
    """Whether a place is between two characters; one that is empty: the text begins or ends there."""
    left, right = before != "" and is_word(before), after != "" and is_word(after)
    return {
        START: not before,
        END: not after,
        WORD_START: right and not left,
        WORD_END: left and not right,
        AT_WORD: left != right,
        IN_WORD: left == right,
    }[place]
