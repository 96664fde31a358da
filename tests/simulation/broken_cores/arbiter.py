"""Deliberate arbiter defects that let both nodes of a partitioned two-node cluster continue.

Only seeds with a tiebreaker can detect them (`scenario.FIRST_OF_TWO`).
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from unittest.mock import patch

from heartbeat.tiebreak.arbiter import Arbiter, CastingVote
from heartbeat.tiebreak.arbiter_vote import ArbitersVote
from heartbeat.tiebreak.messages import Ask
from ipc.time_units import Milliseconds
from tests.simulation.patching import replaced


def arbiter_grants_every_vote() -> AbstractContextManager[object]:
    """Make the arbiter grant its vote to every node that asks."""

    def judge(_arbiter: Arbiter, _vote: CastingVote, ask: Ask, _now: Milliseconds, *, known: bool) -> CastingVote:
        return CastingVote(ask.sender.name, ask.view)

    return replaced((Arbiter, "_next_vote", judge))


def unreachable_arbiter_is_ignored() -> AbstractContextManager[object]:
    """Make a node continue if the arbiter does not reply, even if its peer has the vote."""
    return patch.object(ArbitersVote, "is_dispensed_with", True)


CORES: dict[str, Callable[[], AbstractContextManager[object]]] = {
    make.__name__: make for make in (arbiter_grants_every_vote, unreachable_arbiter_is_ignored)
}
