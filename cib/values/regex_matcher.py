"""A linear-time matcher for the POSIX extended regular expressions that select resources and nodes in the CIB.

The results match glibc's regexec(3). The matcher simulates an NFA without backtracking and caches the resulting DFA
states, so matching many names costs one lookup per character.

glibc is not used because the scheduler and the fencer compile these patterns. Its regcomp needs a second and 400 MB for
200 characters of anchors in alternatives, and twice that for a few more.
"""

from __future__ import annotations

from functools import lru_cache

import msgspec

from cib.values.regex_nfa import Nfa, NfaState, anchor_matches
from cib.values.regex_parser import RegexParser, is_word

_REMEMBERED_MAX = 200_000
"""The limit on NFA states held in the DFA cache. When it is exceeded, the cache is cleared."""


class _DfaState(msgspec.Struct):
    """A DFA state: the NFA states that are active after some input, and the cached transitions."""

    points: frozenset[int]
    before: str
    following: dict[str, _DfaState | None] = {}
    """The next state for each character (empty at the end of the input). None means that the pattern matched."""


class PosixPattern:
    """A compiled POSIX extended regular expression. The constructor raises `PatternError` for invalid syntax."""

    def __init__(self, text: str) -> None:
        reader = RegexParser(text)
        self._points = Nfa(reader.read())
        self._groups = reader.groups
        self._begin = _DfaState(frozenset(), "")
        self._known: dict[tuple[frozenset[int], str], _DfaState] = {}
        self.remembered = 0
        """The total number of NFA states in all cached DFA states."""

    def is_in(self, text: str) -> bool:
        """Return whether the pattern matches anywhere in `text`."""
        ways: _DfaState | None = self._begin
        for character in (*text, ""):
            assert ways is not None
            ways = ways.following[character] if character in ways.following else self._follow(ways, character)
            if ways is None:
                return True
        return False

    def _follow(self, ways: _DfaState, character: str) -> _DfaState | None:
        # A match can start anywhere, so the start state is always active.
        starts = [self._points.first, *(self._points.all[number] for number in ways.points)]
        reached = _epsilon_closure(starts, ways.before, character)
        found = None
        if self._points.last not in reached:
            points = [point.ways[0].number for point in reached if point.test and character and point.test(character)]
            found = self._remember(frozenset(points), "a" if character and is_word(character) else "-")
        ways.following[character] = found
        return found

    def _remember(self, points: frozenset[int], before: str) -> _DfaState:
        known = self._known.get((points, before))
        if known is None:
            self.remembered += len(points) + 1
            if self.remembered > _REMEMBERED_MAX:
                self._known.clear()
                self._begin.following.clear()
                self.remembered = len(points) + 1
            known = self._known[points, before] = _DfaState(points, before)
        return known

    # Capture groups

    def find(self, text: str) -> tuple[str, ...] | None:
        """Return the leftmost longest match followed by its groups, or None. Unmatched groups are empty."""
        if not self.is_in(text):
            return None
        start, end = self._span(text)
        spans = self._spans_of_groups(text, start, end)
        return (text[start:end], *(text[slice(*spans.get(group, (0, 0)))] for group in range(1, self._groups + 1)))

    def _span(self, text: str) -> tuple[int, int]:
        """Return the start and end of the leftmost longest match, which must exist."""
        open_since: dict[NfaState, int] = {}
        start, end = len(text) + 1, 0
        for at in range(len(text) + 1):
            before, after = text[at - 1 : at] if at else "", text[at : at + 1]
            if start > len(text):
                open_since.setdefault(self._points.first, at)
            following: dict[NfaState, int] = {}
            reached: dict[NfaState, None] = {}
            # Process earlier starts first, so that each state belongs to the leftmost match that reaches it.
            for since in sorted(set(open_since.values())):
                if since > start:
                    break
                fresh = _epsilon_closure([p for p, s in open_since.items() if s == since], before, after, reached)
                if self._points.last in fresh:
                    start, end = since, at
                for point in fresh:
                    if point.test and after and point.test(after):
                        following.setdefault(point.ways[0], since)
            open_since = following
        return start, end

    def _spans_of_groups(self, text: str, start: int, end: int) -> dict[int, tuple[int, int]]:
        """Return the span of each participating group in the match from `start` to `end`."""
        return _groups_on(self._match_path(text, start, end))

    def _match_path(self, text: str, start: int, end: int) -> list[tuple[NfaState, int]]:
        """Return the NFA states that a regex match passes through, as (state, text offset) pairs.

        If several paths lead from `start` to `end`, return the one with the highest priority. No state is tried twice
        at the same offset, so the search takes linear time.
        """
        came_from: dict[tuple[NfaState, int, bool], tuple[NfaState, int, bool] | None] = {}
        first = (self._points.first, start, False)
        waiting: list[tuple[tuple[NfaState, int, bool], tuple[NfaState, int, bool] | None]] = [(first, None)]
        while waiting:
            here, origin = waiting.pop()
            point, at, _ = here
            if here in came_from and point.is_loop:
                here = (point, at, True)  # The iteration consumed nothing, so leave the loop.
            if here in came_from:
                continue
            came_from[here] = origin
            if point is self._points.last and at == end:
                return _trace_back(here, came_from)
            after = text[at : at + 1]
            if point.test is not None:
                if at < end and point.test(after):
                    waiting.append(((point.ways[0], at + 1, False), here))
            elif point.place is None or anchor_matches(point.place, text[at - 1 : at] if at else "", after):
                ways = point.ways[1:] if here[2] else point.ways
                waiting += [((way, at, False), here) for way in reversed(ways)]
        raise AssertionError(
            "the regular expression matched, but the match could not be retraced through its state machine"
        )


def _trace_back(
    here: tuple[NfaState, int, bool], came_from: dict[tuple[NfaState, int, bool], tuple[NfaState, int, bool] | None]
) -> list[tuple[NfaState, int]]:
    way = []
    step: tuple[NfaState, int, bool] | None = here
    while step is not None:
        way.append(step[:2])
        step = came_from[step]
    return way[::-1]


def _groups_on(way: list[tuple[NfaState, int]]) -> dict[int, tuple[int, int]]:
    """Return the start and end of each capture group, given the NFA states that a match passed through.

    A repeated group captures its last repetition. An optional repetition that matched the empty string does not replace
    an earlier capture.
    """
    opened: dict[int, int] = {}
    spans: dict[int, tuple[int, int]] = {}
    settled: dict[int, tuple[int, int]] = {}
    for point, at in way:
        if point.opens:
            opened[point.opens] = at
        elif point.closes:
            began = opened[point.closes]
            if began < at:
                spans[point.closes] = (began, at)
                settled = dict(spans)
            elif point.optional and point.closes in settled:
                spans = dict(settled)
            else:
                spans[point.closes] = (began, at)
    return spans


def _epsilon_closure(
    starts: list[NfaState], before: str, after: str, reached: dict[NfaState, None] | None = None
) -> list[NfaState]:
    """Return the states reachable without consuming input that are not yet in `reached`, and add them to it."""
    seen = {} if reached is None else reached
    found = []
    waiting = list(starts)
    while waiting:
        point = waiting.pop()
        if point in seen:
            continue
        seen[point] = None
        found.append(point)
        if point.test is None and (point.place is None or anchor_matches(point.place, before, after)):
            waiting += point.ways
    return found


@lru_cache(maxsize=64)
def posix_pattern(text: str) -> PosixPattern:
    """Compile a pattern, reusing recent ones with their DFA caches. Raise `PatternError` for invalid syntax."""
    return PosixPattern(text)
