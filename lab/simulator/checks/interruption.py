"""No needless interruption: without a fault, a service is stopped or a node fenced only if the request requires it."""

from __future__ import annotations

from collections.abc import Collection

from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.checks.resources import promotion_of
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.messages import Operation

Instance = tuple[str, str]
"""A node, and the executor's name of a resource or the name of a promoted role."""


class InterruptionWatch(Watch):
    """Protects instances and nodes while a healthy cluster serves one request."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self.release()

    def protect(
        self,
        request: str,
        instances: Collection[Instance],
        nodes: Collection[str],
        invariant: Invariant = Invariant.NO_NEEDLESS_INTERRUPTION,
    ) -> None:
        """Require that these instances and nodes keep running until `release`."""
        self._request, self._instances, self._nodes, self._invariant = request, set(instances), nodes, invariant

    def release(self) -> None:
        """End the protection."""
        self.protect("", (), ())

    def began(self, node: str, operation: Operation) -> None:
        """Check an operation whose agent begins."""
        name = {"stop": operation.resource, "demote": promotion_of(operation.resource)}.get(operation.action, "")
        if (node, name) in self._instances:
            what = f"{operation.action} of {operation.resource} on {node}"
            self.fail(self._invariant, f"{what} is not required by: {self._request}")

    def migrated(self, resource: str, source: str, target: str) -> None:
        """Move the protection along with a live migration, which interrupts nothing."""
        if (source, resource) in self._instances:
            self._instances.remove((source, resource))
            self._instances.add((target, resource))

    def node_down(self, node: str, reason: str) -> None:
        """Check a node that loses its power or its disks."""
        if node in self._nodes:
            self.fail(self._invariant, f"the loss of {node} ({reason}) is not required by: {self._request}")
