"""Counts the actions in flight across all transitions, to enforce the concurrency limits."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Literal, NamedTuple

from crmd.recorded.transition_actions import interval_ms, migration_nodes
from pengine.graph import PSEUDO_EVENT, RSC_OP, Action

PROBES_MAX = 256
"""The maximum number of probes in flight in the cluster, unless batch-limit is set.

Every node probes every resource. Without this limit, the DC of a large cluster would send thousands of requests while
handling one event, and would receive the results faster than it can record them.
"""


class Limit(NamedTuple):
    """Identifies a concurrency limit. `node` is empty if the limit applies to the whole cluster."""

    kind: Literal["actions", "probes", "operations", "migrations"]
    node: str = ""


def operation_limits(node: str) -> tuple[Limit, ...]:
    """Return the limits that apply to every resource operation on a node."""
    return Limit("operations", node), Limit("actions")


def limits_of(action: Action) -> tuple[Limit, ...]:
    """Return the limits against which an action counts."""
    if action.kind != RSC_OP:
        return () if action.kind == PSEUDO_EVENT else (Limit("actions"),)
    common = operation_limits(action.node_name or "")
    if action.task == "monitor" and not interval_ms(action):
        return (*common, Limit("probes"))
    return (*common, *(Limit("migrations", node) for node in migration_nodes(action)))


class Load:
    """The number of actions in flight for each concurrency limit."""

    def __init__(self) -> None:
        self.in_flight: Counter[Limit] = Counter()
        self.node_limits: dict[str, int | None] = {}
        """Each node's replacement for node-action-limit, if it has one."""

    def add(self, limits: Iterable[Limit]) -> None:
        self.in_flight.update(limits)

    def remove(self, limits: Iterable[Limit]) -> None:
        self.in_flight.subtract(limits)
