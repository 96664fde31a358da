"""Checks transition-isolation: related resources have operations from only one transition in flight."""

from __future__ import annotations

from collections.abc import Iterable

from cib.document import Document
from crmd.recorded.transition_actions import TransitionKey
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.checks.resources import is_ordered
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.messages import Operation, inner_name
from pengine.incremental.independent_resource_sets import Components
from pengine.unpack import unpack


class IsolationWatch(Watch):
    """Compares each new operation with the operations in progress under the same DC."""

    def __init__(self, world: World, scenario: Scenario, content: bytes) -> None:
        super().__init__(world, scenario)
        self._components = Components(unpack(Document.from_bytes(content)))
        self._members: dict[str, tuple[str, ...]] = {}
        """For each transition key, the members of the view in which the operation was requested."""
        self._ordered_at: dict[str, int] = {}
        self._untied: set[str] = set()

    def untie(self, *resources: str) -> None:
        """Ignore resources that leave the configuration, because no constraint ties an orphan."""
        self._untied.update(resources)

    def ordered(self, operation: Operation, members: tuple[str, ...]) -> None:
        """Record an operation that is sent to an executor, where it may wait until after a partition heals."""
        self._members[operation.transition_key] = members
        self._ordered_at[operation.transition_key] = self.world.now

    def began(self, node: str, operation: Operation, running: Iterable[tuple[str, Operation]]) -> None:
        """Check that no related resource has an operation from another transition in flight."""
        component = self._components.containing(inner_name(operation.resource)[0])
        if component is None or not self._counts(operation):
            return
        for where, other in running:
            if not self._counts(other) or self._components.containing(inner_name(other.resource)[0]) is not component:
                continue
            # Without fencing, a partition that has lost this node continues despite the node's queued operations.
            if not self.scenario.fencing and self._overtook(other, operation, node):
                continue
            if self._knew(operation, where) and _decision(other) != _decision(operation):
                self.fail(
                    Invariant.TRANSITION_ISOLATION,
                    f"{operation.action} of {operation.resource} ({operation.transition_key}) begins on {node} while "
                    f"{other.action} of {other.resource} ({other.transition_key}) is in flight on {where}",
                )

    def _knew(self, operation: Operation, node: str) -> bool:
        return node in self._members.get(operation.transition_key, (node,))

    def _overtook(self, other: Operation, waiting: Operation, node: str) -> bool:
        """Return whether `other` was requested after `waiting`, in a view that excluded `node`."""
        since = self._ordered_at.get(waiting.transition_key, self.world.now)
        return not self._knew(other, node) and self._ordered_at[other.transition_key] >= since

    def _counts(self, operation: Operation) -> bool:
        return is_ordered(operation) and not operation.interval_ms and operation.resource not in self._untied


def _decision(operation: Operation) -> tuple[int, str] | None:
    key = TransitionKey.parse(operation.transition_key)
    return (key.transition, key.uuid) if key is not None else None
