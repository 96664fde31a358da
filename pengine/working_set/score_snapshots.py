"""Snapshots of scores at the time of each assignment, for `crm_simulate --show-scores`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import msgspec

from pengine.constants import ABSENT

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Node

ScoreLine = tuple[str, str, str | None, int]
"""One displayed score, as (function name, resource id, node name or None, score)."""

PROMOTION = "promotion"


class ScoreRow(msgspec.Struct):
    """A snapshot of a resource's node scores for `crm_simulate --show-scores`, listed by node index.

    If `function` is `PROMOTION`, it holds one clone instance's promotion score and node instead.
    """

    function: str
    resource: str
    scores: list[int]
    node: str | None = None


def lines_of(rows: Sequence[ScoreRow], nodes: list[Node]) -> Iterator[ScoreLine]:
    """Yield (function, resource, node, score) for each score in the snapshots `rows`, ordered by snapshot and then by
    node.
    """
    for row in rows:
        if row.function == PROMOTION:
            yield row.function, row.resource, row.node, row.scores[0]
            continue
        for node in nodes:
            score = row.scores[node.index] if node.index < len(row.scores) else ABSENT
            if score != ABSENT:
                yield row.function, row.resource, node.name, score
