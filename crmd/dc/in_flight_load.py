"""Counts the actions in flight across all transitions, to enforce the concurrency limits."""

from __future__ import annotations

from collections import Counter


class Load:
    """Counters of the actions in flight, in total and per node."""

    def __init__(self) -> None:
        self.all = 0
        """The total number of actions in flight."""
        self.jobs: Counter[str] = Counter()
        """The number of operations in flight on each node's executor."""
        self.migrating: Counter[str] = Counter()
        """The number of live migrations in which each node takes part."""
        self.limits: dict[str, int | None] = {}
        """Each node's replacement for node-action-limit, if it has one."""

    def add(self, executor: str | None, migration: tuple[str, ...], sign: int = 1) -> None:
        """Update the counters of running actions.

        `sign` is 1 when an action starts and -1 when it ends. `executor` is the node that runs the action, or None if
        the action has no node.
        """
        self.all += sign
        if executor is not None:
            self.jobs[executor] += sign
        for node in migration:
            self.migrating[node] += sign
