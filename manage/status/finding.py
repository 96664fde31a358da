"""One sentence about the state of a cluster, for people and for programs."""

from __future__ import annotations

from msgspec import Struct

from manage.ground.durations import in_words
from manage.ground.remedy import Remedy
from manage.status.service_words import clock
from pengine.local_zone import zone_here

WRONG, RISK, UNSEEN, WELL = "wrong", "risk", "?", "well"
REMEMBERED_S = 24 * 3600
"""So long it is told that a node was fenced, or a daemon died: whoever comes in the morning is to hear of it."""


class Finding(Struct, frozen=True):
    """One sentence: `wrong` needs somebody now, `risk` before the next failure; `?` was not looked at.

    `remedy`: what to do, if known.
    """

    level: str
    text: str
    remedy: Remedy | None = None
    last: int = 0
    """When it happened for the last time, in seconds since the epoch; 0: not known, or it is so now."""
    resources: tuple[str, ...] = ()
    node: str = ""
    """What it is about, where it is about any: the one that has the cause comes first."""
    is_mending: bool = False
    """It is wrong, and the cluster is at work on it: nobody is needed yet."""
    well_at: int = 0
    """Of what is well: when it was seen so, in seconds since the epoch; 0: just now, or that is not known."""
    deed: str = ""
    """The change of the configuration that it comes of, in the words of `change_words`; empty: of none."""

    def line(self, now: int) -> str:
        """For people."""
        since = f", last {in_words(max(0, now - self.last))} ago" if self.last else ""
        if self.well_at:
            since = f", as last seen at {clock(self.well_at, now, zone_here())} or later"
        return f"{self.level:<5}  {self.text}{since}{f': {self.remedy}' if self.remedy is not None else ''}"
