"""How much is in flight in the cluster, by whichever transition: limits count all of it."""

from __future__ import annotations

from collections import Counter


class Load:
    """Counts. What is added is taken away by the same words."""

    def __init__(self) -> None:
        self.all = 0
        """Everything that has no result yet."""
        self.jobs: Counter[str] = Counter()
        """Operations by the node whose executor has them."""
        self.migrating: Counter[str] = Counter()
        """Migrations by the nodes that take part."""

    def add(self, executor: str | None, migration: tuple[str, ...], sign: int = 1) -> None:
        """Something begins, or ends (-1); `executor`: the node that runs it, if one does."""
        self.all += sign
        if executor is not None:
            self.jobs[executor] += sign
        for node in migration:
            self.migrating[node] += sign
