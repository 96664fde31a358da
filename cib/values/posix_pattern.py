"""POSIX extended regular expressions, as patterns for resources and nodes are written in the CIB.

The answers are those of glibc's regexec(3). The time grows with the length of the text and no faster, whatever the
expression: all ways through it are followed at once, never one after the other. Where each character leads from the
ways that are open is remembered, so that thousands of names cost one look-up a character.

The C library is not asked: its regcomp takes a second and 400 MB for 200 characters of anchors in alternatives, and
twice that for a few more. A pattern is compiled by the policy engine and by whoever fences.
"""

from __future__ import annotations

from functools import lru_cache

import msgspec

from cib.values.posix_points import Point, Points, holds
from cib.values.posix_syntax import Reader, is_word

_REMEMBERED_MAX = 200_000
"""Points in remembered sets of ways; beyond that all is forgotten, and found again as it is needed."""


class _Ways(msgspec.Struct):
    """The points that are open after some text, and where each next character leads."""

    points: frozenset[int]
    before: str
    following: dict[str, _Ways | None] = {}
    """By the next character, empty at the end of the text; None: the expression was found."""


class PosixPattern:
    """One expression. Raises PatternError for a text that is none."""

    def __init__(self, text: str) -> None:
        reader = Reader(text)
        self._points = Points(reader.read())
        self._groups = reader.groups
        self._begin = _Ways(frozenset(), "")
        self._known: dict[tuple[frozenset[int], str], _Ways] = {}
        self.remembered = 0
        """How many points are remembered in sets, the same ones in different sets included."""

    def is_in(self, text: str) -> bool:
        """Whether any part of a text is what the expression describes."""
        ways: _Ways | None = self._begin
        for character in (*text, ""):
            assert ways is not None
            ways = ways.following[character] if character in ways.following else self._follow(ways, character)
            if ways is None:
                return True
        return False

    def _follow(self, ways: _Ways, character: str) -> _Ways | None:
        # A search may begin anywhere, so the first point is always open.
        starts = [self._points.first, *(self._points.all[number] for number in ways.points)]
        reached = _reach(starts, ways.before, character)
        found = None
        if self._points.last not in reached:
            points = [point.ways[0].number for point in reached if point.test and character and point.test(character)]
            found = self._remember(frozenset(points), "a" if character and is_word(character) else "-")
        ways.following[character] = found
        return found

    def _remember(self, points: frozenset[int], before: str) -> _Ways:
        known = self._known.get((points, before))
        if known is None:
            self.remembered += len(points) + 1
            if self.remembered > _REMEMBERED_MAX:
                self._known.clear()
                self._begin.following.clear()
                self.remembered = len(points) + 1
            known = self._known[points, before] = _Ways(points, before)
        return known

    # which part is what

    def find(self, text: str) -> tuple[str, ...] | None:
        """The first of the longest parts that the expression describes, and what each of its groups is (empty: took no
        part); None where there is none."""
        if not self.is_in(text):
            return None
        start, end = self._span(text)
        spans = self._spans_of_groups(text, start, end)
        return (text[start:end], *(text[slice(*spans.get(group, (0, 0)))] for group in range(1, self._groups + 1)))

    def _span(self, text: str) -> tuple[int, int]:
        """Where the leftmost match begins, and where the longest from there ends; there has to be one."""
        open_since: dict[Point, int] = {}
        start, end = len(text) + 1, 0
        for at in range(len(text) + 1):
            before, after = text[at - 1 : at] if at else "", text[at : at + 1]
            if start > len(text):
                open_since.setdefault(self._points.first, at)
            following: dict[Point, int] = {}
            reached: dict[Point, None] = {}
            # The earliest first: who reached a point first owns it.
            for since in sorted(set(open_since.values())):
                if since > start:
                    break
                fresh = _reach([p for p, s in open_since.items() if s == since], before, after, reached)
                if self._points.last in fresh:
                    start, end = since, at
                for point in fresh:
                    if point.test and after and point.test(after):
                        following.setdefault(point.ways[0], since)
            open_since = following
        return start, end

    def _spans_of_groups(self, text: str, start: int, end: int) -> dict[int, tuple[int, int]]:
        """What each group that took part is in the match from `start` to `end`."""
        return _groups_on(self._way(text, start, end))

    def _way(self, text: str, start: int, end: int) -> list[tuple[Point, int]]:
        """The preferred way through the expression that ends at `end`: its points, and where each was passed.

        A point that was left without success at some place is never tried there again, which keeps the time linear.
        """
        came_from: dict[tuple[Point, int, bool], tuple[Point, int, bool] | None] = {}
        first = (self._points.first, start, False)
        waiting: list[tuple[tuple[Point, int, bool], tuple[Point, int, bool] | None]] = [(first, None)]
        while waiting:
            here, origin = waiting.pop()
            point, at, _ = here
            if here in came_from and point.is_loop:
                here = (point, at, True)  # nothing was read on the way round: go on behind the loop
            if here in came_from:
                continue
            came_from[here] = origin
            if point is self._points.last and at == end:
                return _back(here, came_from)
            after = text[at : at + 1]
            if point.test is not None:
                if at < end and point.test(after):
                    waiting.append(((point.ways[0], at + 1, False), here))
            elif point.place is None or holds(point.place, text[at - 1 : at] if at else "", after):
                ways = point.ways[1:] if here[2] else point.ways
                waiting += [((way, at, False), here) for way in reversed(ways)]
        raise AssertionError("a match that was found has a way")


def _back(
    here: tuple[Point, int, bool], came_from: dict[tuple[Point, int, bool], tuple[Point, int, bool] | None]
) -> list[tuple[Point, int]]:
    way = []
    step: tuple[Point, int, bool] | None = here
    while step is not None:
        way.append(step[:2])
        step = came_from[step]
    return way[::-1]


def _groups_on(way: list[tuple[Point, int]]) -> dict[int, tuple[int, int]]:
    """What the groups are on a way: the last time counts, unless it was empty in a group that need not be there."""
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


def _reach(starts: list[Point], before: str, after: str, reached: dict[Point, None] | None = None) -> list[Point]:
    """The points that can be reached between two characters, and were not in `reached`, where they are added."""
    seen = {} if reached is None else reached
    found = []
    waiting = list(starts)
    while waiting:
        point = waiting.pop()
        if point in seen:
            continue
        seen[point] = None
        found.append(point)
        if point.test is None and (point.place is None or holds(point.place, before, after)):
            waiting += point.ways
    return found


@lru_cache(maxsize=64)
def posix_pattern(text: str) -> PosixPattern:
    """The pattern of a text; it is kept for a while with what it has learnt. Raises PatternError."""
    return PosixPattern(text)
