"""Compiles a parsed POSIX regular expression to a nondeterministic finite automaton (NFA)."""

from __future__ import annotations

from cib.values.regex_parser import (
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


class NfaState:
    """An NFA state, which either consumes one character or branches without consuming input."""

    __slots__ = ("closes", "is_loop", "number", "opens", "optional", "place", "test", "ways")

    def __init__(self, number: int, ways: list[NfaState]) -> None:
        self.number = number
        self.ways = ways
        """The successor states, in order of preference."""
        self.test: Test | None = None
        """The predicate for the character that this state consumes, if any."""
        self.place: int | None = None
        """The anchor that must match at this state, if any."""
        self.is_loop = False
        """Whether the first successor loops back to this state."""
        self.opens = 0
        """The group that begins here."""
        self.closes = 0
        """The group that ends here."""
        self.optional = False
        """Whether the group that ends here is optional."""


class Nfa:
    """The NFA of one expression, with states numbered in order of creation."""

    def __init__(self, tree: Tree) -> None:
        self.all: list[NfaState] = []
        self.last = self._make()
        """The accepting state."""
        self.first = self._compile(tree, self.last, optional=False)

    def _make(self, *ways: NfaState) -> NfaState:
        made = NfaState(len(self.all), list(ways))
        self.all.append(made)
        return made

    def _compile(self, tree: Tree, following: NfaState, *, optional: bool) -> NfaState:
        """Build the NFA states for a regex subexpression, and return the first one.

        `following` is the state to enter after the subexpression has matched.
        """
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
                    made = self._compile(part, made, optional=False)
            case Alternation(branches=branches):
                # glibc tries an empty branch last, regardless of its position.
                filled = [branch for branch in branches if not _is_empty(branch)]
                made = self._make(*(self._compile(branch, following, optional=False) for branch in filled))
                if len(filled) < len(branches):
                    made.ways.append(following)
            case Capture(number=number, inner=inner):
                end = self._make(following)
                end.closes, end.optional = number, optional
                made = self._make(self._compile(inner, end, optional=False))
                made.opens = number
            case Repeat():
                made = self._repeat(tree, following)
        return made

    def _repeat(self, tree: Repeat, following: NfaState) -> NfaState:
        made = following
        if tree.high is None:
            made = self._make()
            made.is_loop = True
            made.ways = [self._compile(tree.inner, made, optional=True), following]
        elif tree.high > tree.low:
            made = self._up_to(tree.high - tree.low, tree.inner, following)
        for _ in range(tree.low):
            made = self._compile(tree.inner, made, optional=False)
        return made

    def _up_to(self, times: int, inner: Tree, following: NfaState) -> NfaState:
        """Build the NFA states that match `inner` zero to `times` times, and return the first state.

        The states form a chain of `times` copies of `inner`. A match with fewer repetitions skips the first copies
        rather than the last, so that capture groups give the same results as in glibc.
        """
        copies = [self._compile(inner, following, optional=True)]
        for _ in range(times - 1):
            copies.append(self._compile(inner, copies[-1], optional=True))
        made = copies.pop()
        while copies:
            made = self._make(made, copies.pop())
        return self._make(made, following)


def _is_empty(tree: Tree) -> bool:
    return isinstance(tree, Sequence) and not tree.parts


def anchor_matches(place: int, before: str, after: str) -> bool:
    """Return whether an anchor matches between two characters. An empty string denotes the start or end of the text."""
    left, right = before != "" and is_word(before), after != "" and is_word(after)
    return {
        START: not before,
        END: not after,
        WORD_START: right and not left,
        WORD_END: left and not right,
        AT_WORD: left != right,
        IN_WORD: left == right,
    }[place]
