"""Caching the preferences of colocation chains changes no score, explanation or action."""

import pytest

from cib.document import Document
from pengine.placement import colocation_chains
from pengine.scheduler import schedule
from pengine.unpack import unpack
from tests.property.pengine.colocation_graphs import colocated_cluster
from tests.property.pengine.test_incremental import NOW
from tests.property.pengine.test_settled_resources import decision
from tests.seeds import BULK, try_seeds

CLUSTERS = 3000 if BULK else 200


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_cached_preferences_match_visiting_every_dependent(monkeypatch: pytest.MonkeyPatch) -> None:
    def saves_steps(seed: int) -> int:
        state = unpack(Document.from_bytes(colocated_cluster(seed)), as_run=seed % 2 == 0)
        monkeypatch.setattr(colocation_chains, "UNCACHED_STEPS", 10**9)
        visited = schedule(state, NOW)
        monkeypatch.setattr(colocation_chains, "UNCACHED_STEPS", 0)
        monkeypatch.setattr(colocation_chains, "SUMS_MAX", 10**9 if seed % 10 else 40)
        cached = schedule(state, NOW)
        assert decision(cached) == decision(visited)
        assert all(cached.ledger.explain(name) == visited.ledger.explain(name) for name in visited.placements)
        return cached.cluster.preference_steps < visited.cluster.preference_steps

    assert try_seeds(saves_steps, CLUSTERS) > CLUSTERS // 2
