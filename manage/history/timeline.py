"""What happened, in sentences with their time: the same for a log, a report, and several nodes together."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

Kind = Literal["transition", "change", "failure", "fencing", "node", "trouble"]
KINDS: dict[Kind, str] = {
    "transition": "what the cluster did",
    "change": "who changed what",
    "failure": "failed operations",
    "fencing": "fencing",
    "node": "nodes and quorum",
    "trouble": "other warnings and errors",
}
"""With what each is about."""
TOGETHER_S = 10.0
"""Several nodes tell of the same within this time."""
REPEATED: tuple[Kind, ...] = ("failure", "trouble")
AGAIN_S = 600.0
"""Of these what comes again within this time is told once, with how often."""


class Happening(Struct, frozen=True):
    """One thing. Times in seconds since the epoch."""

    at: float
    kind: Kind
    text: str
    level: str = ""
    """wrong, risk or well; empty: neither."""
    told_by: tuple[str, ...] = ()
    """The nodes that know of it."""
    until: float | None = None
    """When a transition was over."""
    times: int = 1
    """It came so often, and now for the last time."""
    since: float | None = None
    """When it came for the first time, where that was more than once."""
    outcome: str = ""
    """Of a transition."""
    transition: str = ""
    """NODE:NUMBER of the kept decision."""
    user: str = ""
    program: str = ""
    version: str = ""
    """Of the configuration that came of it, as admin_epoch.epoch."""
    resources: tuple[str, ...] = ()
    nodes: tuple[str, ...] = ()

    @property
    def duration_s(self) -> float | None:
        """How long it took; None: that is not known, or it took no time."""
        return self.until - self.at if self.until is not None else None


def joined(parts: Iterable[Iterable[Happening]]) -> list[Happening]:
    """What several nodes tell, by time; what more than one tells of, once."""
    found: list[Happening] = []
    last: dict[tuple[str, ...], int] = {}
    for one in sorted((one for part in parts for one in part), key=lambda one: one.at):
        key = _same(one)
        place = last.get(key)
        if place is not None and _tell_of_one_thing(found[place], one):
            found[place] = _both(found[place], one)
            continue
        last[key] = len(found)
        found.append(one)
    return found


def _same(one: Happening) -> tuple[str, ...]:
    """What two nodes' accounts of one thing have in common."""
    if one.kind == "change" and one.version:
        return (one.kind, one.version)
    return (one.kind, one.text, one.transition)


def _tell_of_one_thing(first: Happening, second: Happening) -> bool:
    is_near = bool(second.version) or second.at - first.at <= TOGETHER_S
    return is_near and not set(second.told_by) <= set(first.told_by)


def _both(first: Happening, second: Happening) -> Happening:
    """One account of two; who did it may be known to one of them alone."""
    told_by = tuple(dict.fromkeys((*first.told_by, *second.told_by)))
    fuller = first if first.user or not second.user else second
    return replace(fuller, at=first.at, told_by=told_by)


def without_repetition(told: Iterable[Happening]) -> list[Happening]:
    """What one node tells, by time; troubles that come again and again count once, where they came last."""
    found: dict[int, Happening] = {}
    last: dict[tuple[str, ...], int] = {}
    for place, one in enumerate(told):
        found[place] = one
        if one.kind not in REPEATED:
            continue
        key = (*_same(one), one.level)
        before = found.get(last.get(key, -1))
        if before is not None and one.at - before.at <= AGAIN_S:
            del found[last[key]]
            found[place] = replace(
                one, times=before.times + 1, since=before.at if before.since is None else before.since
            )
        last[key] = place
    return list(found.values())
