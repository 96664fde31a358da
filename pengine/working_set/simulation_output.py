"""The capacity, utilization and notice lines that crm_simulate prints between the scores."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Cluster

ORIGINAL, REMAINING = "Original", "Remaining"


class FreeCapacity(msgspec.Struct):
    """A node's free capacity before assignment (`comment` is "Original") or after it ("Remaining")."""

    comment: str
    node: str
    amounts: dict[str, int]


class CapacityUse(msgspec.Struct):
    """The capacity that a primitive uses on its assigned node."""

    resource: str
    node: str
    amounts: dict[str, int]


class Notice(msgspec.Struct):
    """A line of crm_simulate output about an action that is scheduled or skipped."""

    text: str


PrintedText = FreeCapacity | CapacityUse | Notice


def record_output(cluster: Cluster, text: PrintedText) -> None:
    """Record a message that crm_simulate prints after the allocation scores that have been recorded so far."""
    cluster.printed_texts.append((len(cluster.score_rows), text))
