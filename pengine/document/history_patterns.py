"""Patterns for the two histories that nearly every resource has on a node.

On most nodes a probe found the resource not running, and that is all; where it runs it was started, is monitored since,
and nothing else is known. A decision needs little more of these than which of the two it is, so each is taken in as a
whole. What says more, or is written in another way, matches none of the patterns and is read tag by tag.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TypeAlias

from pengine.document.state import Course, HistoryEntry

Matcher: TypeAlias = Callable[[str], "re.Match[str] | None"]

ATTRIBUTE = re.compile(r' ([A-Za-z_][A-Za-z0-9_.-]*)="[^"]*"')
ORDERS_MAX = 16
"""Orders of attributes for which there are patterns at once; more than programs use."""

_ANY = '[^"]*'
_DIGESTS = ("op-digest", "op-restart-digest", "op-force-restart")
"""What is compared with the configuration, where it is there."""
_NOT_RUNNING = {
    "id": '[^"]*(?<!_last_failure_0)',  # what is kept under that name counts as a failure
    "operation": "monitor",
    "interval": "0",
    "rc-code": "7",
    "op-status": "0",
}
_AS_EXPECTED = {
    "transition-key": '[^":]*:[^":]*:0:[^"]*',
    "rc-code": "0",
    "op-status": "0",
    "call-id": "([0-9]+)",
    **dict.fromkeys(_DIGESTS, '([^"]*)'),
}
_STARTED = {**_AS_EXPECTED, "id": '[^"]*(?<=_last_0)', "operation": "start", "interval": "0"}
_MONITORED = {**_AS_EXPECTED, "id": '[^"]*(?<!_0)', "operation": "monitor", "interval": "([1-9][0-9]*)"}
_KINDS = {1: (_NOT_RUNNING,), 2: (_STARTED, _MONITORED)}
"""By the number of results what their attributes must be; all others may be anything."""


def no_match(text: str) -> re.Match[str] | None:
    """Match nothing."""
    return None


class HistoryPatterns:
    """Takes in histories as they are written in one status; learns the orders of attributes that it meets."""

    __slots__ = ("_not_running", "_orders", "_running")

    def __init__(self) -> None:
        self._not_running: Matcher = no_match
        """For histories that are written like the last one that was met; its group is the tag of the resource."""
        self._running = _RunningPattern(no_match, ([], []))
        self._orders: dict[tuple[tuple[str, ...], ...], Matcher | _RunningPattern | None] = {}
        """By the attributes of each result, in their order."""

    def match(self, history: str) -> tuple[str, Course | None] | None:
        """Return the tag of the resource, and its course where it runs; None for a history of another kind.

        It is given as text up to its closing tag. What may have been written as references is not looked at.
        """
        found = self._not_running(history)
        if found is not None:
            return found[1], None
        ran = self._running.read(history)
        if ran is not None or not self._learn(history):
            return ran
        return self.match(history)

    def _learn(self, history: str) -> bool:
        """Take the patterns that match a history; False where there are none."""
        results = history.split("<")[2:]
        orders = tuple([tuple(ATTRIBUTE.findall(result)) for result in results])
        if orders not in self._orders:
            if len(self._orders) == ORDERS_MAX:
                return False
            self._orders[orders] = _pattern(orders)
        pattern = self._orders[orders]
        if isinstance(pattern, _RunningPattern):
            self._running = pattern
            return pattern.read(history) is not None
        if pattern is None or pattern(history) is None:
            return False
        self._not_running = pattern
        return True


class _RunningPattern:
    """Matches histories of resources that were started and are monitored."""

    __slots__ = ("_calls", "_courses", "_groups", "_match", "_told")

    def __init__(self, match: Matcher, groups: tuple[list[str], list[str]]) -> None:
        """`groups` are the attributes of both results that the groups after the first, the tag, stand for."""
        self._match = match
        self._groups = groups
        names = [*groups[0], *groups[1]]
        self._calls = [place for place, name in enumerate(names, 2) if name == "call-id"]
        self._told = [place for place, name in enumerate(names, 2) if name != "call-id"]
        self._courses: dict[tuple[str, ...], Course] = {}

    def read(self, history: str) -> tuple[str, Course] | None:
        found = self._match(history)
        if found is None:
            return None
        started, monitored = found.group(*self._calls)
        if int(started) >= int(monitored):
            return None
        told = found.group(1, *self._told)
        course = self._courses.get(told)
        if course is None:
            course = self._courses[told] = self._course(found.groups())
        return told[0], course

    def _course(self, values: tuple[str, ...]) -> Course:
        started, monitored = self._groups
        first = len(started) + 1
        return Course(
            _common("start", dict(zip(started, values[1:first], strict=True))),
            _common("monitor", dict(zip(monitored, values[first:], strict=True))),
        )


def _common(task: str, values: dict[str, str]) -> HistoryEntry:
    """Return a result with nothing but what is the same wherever a resource took the same course."""
    return HistoryEntry(
        id="",
        task=task,
        key="",
        interval_ms=int(values.get("interval", "0")),
        call_id=-1,
        rc=0,
        status=0,
        last_change=None,
        transition_key=None,
        transition_magic=None,
        digest=values.get("op-digest"),
        restart_digest=values.get("op-restart-digest"),
        secure_digest=None,
        force_restart=values.get("op-force-restart"),
        secure_parameters=None,
        feature_set=None,
        migrate_source=None,
        migrate_target=None,
    )


def _pattern(orders: tuple[tuple[str, ...], ...]) -> Matcher | _RunningPattern | None:
    """Return what matches histories whose results have these attributes; None where they are of neither kind."""
    kinds = _KINDS.get(len(orders), ())
    if not kinds or any("migrate_target" in names or "migrate_source" in names for names in orders):
        return None
    groups: list[list[str]] = []
    results = ""
    for names, kind in zip(orders, kinds, strict=True):
        if len(set(names)) < len(names) or "xmlns" in names or not kind.keys() - _DIGESTS <= set(names):
            return None
        values = "".join([f' {name}="{kind.get(name, _ANY)}"' for name in names])
        results += rf"<lrm_rsc_op{values}/>\s*"
        groups.append([name for name in names if kind.get(name, "").startswith("(")])
    match = re.compile(rf"\s*<(lrm_resource [^>]*>)\s*{results}").fullmatch
    return match if len(orders) == 1 else _RunningPattern(match, (groups[0], groups[1]))
