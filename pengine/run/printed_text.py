"""What a run says between the scores: what nodes can hold, what resources take of it, and notices."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from pengine.run.working import Cluster

ORIGINAL, REMAINING = "Original", "Remaining"


class FreeCapacity(msgspec.Struct):
    """What a node has left to give, at the beginning (`comment` Original) or at the end (Remaining)."""

    comment: str
    node: str
    amounts: dict[str, int]


class Use(msgspec.Struct):
    """What a primitive takes of the node that it was assigned to."""

    resource: str
    node: str
    amounts: dict[str, int]


class Notice(msgspec.Struct):
    """A sentence about what is about to be done, or need not be."""

    text: str


PrintedText = FreeCapacity | Use | Notice


def say(cluster: Cluster, text: PrintedText) -> None:
    """Keep what came about at this point of the run, for those who look at scores and utilization."""
    cluster.printed_texts.append((len(cluster.score_rows), text))
