"""Expensive history results are cached."""

from __future__ import annotations

from console.web import cluster_history
from console.web.cluster_history import AnswerCache


def test_cache_lifetime_is_proportional_to_cost() -> None:
    now, busy, count = [100.0], [0.0], [0]

    def find_out(cost: float) -> int:
        busy[0] += cost
        count[0] += 1
        return count[0]

    rests = AnswerCache(lambda: now[0], lambda: busy[0])
    assert [rests.get("quick", lambda: find_out(0.01)) for _ in "123"] == [1, 2, 3]
    assert [rests.get("slow", lambda: find_out(0.5)) for _ in "123"] == [4, 4, 4]
    now[0] += 0.5 * cluster_history.RESTS
    assert rests.get("slow", lambda: find_out(0.5)) == 5
    for name in range(cluster_history.KEPT_MAX):
        rests.get(name, lambda: find_out(0.5))
    assert rests.get("slow", lambda: find_out(0.5)) == count[0]
