"""The events of a cluster timeline, and functions that merge and deduplicate them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

Kind = Literal["transition", "change", "failure", "fencing", "node", "trouble"]
KINDS: dict[Kind, str] = {
    "transition": "cluster actions",
    "change": "changes by users",
    "failure": "failed operations",
    "fencing": "fencing",
    "node": "nodes and quorum",
    "trouble": "other warnings and errors",
}
"""The display label of each kind of event."""
TOGETHER_S = 10.0
"""Identical events from different nodes are merged if they are at most this far apart."""
REPEATED: tuple[Kind, ...] = ("failure", "trouble")
AGAIN_S = 600.0
"""Repeated failures and warnings are collapsed if they are at most this far apart."""


class Happening(Struct, frozen=True):
    """One event in the timeline. Times are in seconds since the epoch."""

    at: float
    kind: Kind
    text: str
    level: str = ""
    """The severity: `wrong`, `risk`, `well`, or empty for a neutral event."""
    told_by: tuple[str, ...] = ()
    """The nodes that reported the event."""
    until: float | None = None
    """For a transition, the time at which it ended."""
    times: int = 1
    """The number of occurrences. `at` is the time of the last one."""
    since: float | None = None
    """For a repeated event, the time of the first occurrence."""
    outcome: str = ""
    """For a transition, a description of its result."""
    transition: str = ""
    """For a transition, its saved scheduler input as NODE:NAME."""
    user: str = ""
    program: str = ""
    version: str = ""
    """For a change, the resulting configuration version as admin_epoch.epoch."""
    resources: tuple[str, ...] = ()
    nodes: tuple[str, ...] = ()

    @property
    def duration_s(self) -> float | None:
        """The duration of the event, or None if it has no known end time."""
        return self.until - self.at if self.until is not None else None


def merge_timelines(parts: Iterable[Iterable[Happening]]) -> list[Happening]:
    """Merge the timelines of several nodes chronologically, combining the events that more than one node reported."""
    found: list[Happening] = []
    last: dict[tuple[str, ...], int] = {}
    for one in sorted((one for part in parts for one in part), key=lambda one: one.at):
        key = _identity(one)
        place = last.get(key)
        if place is not None and _is_duplicate(found[place], one):
            found[place] = _merge(found[place], one)
            continue
        last[key] = len(found)
        found.append(one)
    return found


def _identity(one: Happening) -> tuple[str, ...]:
    """Return a key that is equal for different nodes' reports of the same event."""
    if one.kind == "change" and one.version:
        return (one.kind, one.version)
    return (one.kind, one.text, one.transition)


def _is_duplicate(first: Happening, second: Happening) -> bool:
    is_near = bool(second.version) or second.at - first.at <= TOGETHER_S
    return is_near and not set(second.told_by) <= set(first.told_by)


def _merge(first: Happening, second: Happening) -> Happening:
    """Merge two records of the same timeline event, preferring the record that says which user caused it."""
    told_by = tuple(dict.fromkeys((*first.told_by, *second.told_by)))
    fuller = first if first.user or not second.user else second
    return replace(fuller, at=first.at, told_by=told_by)


def without_repetition(told: Iterable[Happening]) -> list[Happening]:
    """Collapse repeated failures and warnings in one node's timeline into their last occurrence, with a count."""
    found: dict[int, Happening] = {}
    last: dict[tuple[str, ...], int] = {}
    for place, one in enumerate(told):
        found[place] = one
        if one.kind not in REPEATED:
            continue
        key = (*_identity(one), one.level)
        before = found.get(last.get(key, -1))
        if before is not None and one.at - before.at <= AGAIN_S:
            del found[last[key]]
            found[place] = replace(
                one, times=before.times + 1, since=before.at if before.since is None else before.since
            )
        last[key] = place
    return list(found.values())
