"""Classifies the scheduler's reasons for an outage: requested, caused by a failure, or neither."""

from __future__ import annotations

from collections.abc import Callable, Collection

from cib.values.attribute_names import base_name
from pengine.constants import GROUP, STOPPED, UNPROMOTED
from pengine.explain.explanation_types import DEPENDENCY_REASONS, FAILURE_KINDS, Explanation, PartView, Reason
from pengine.explain.resource_placement import explain
from pengine.working_set.cluster_model import Cluster

_REQUESTS = frozenset(
    {"target-role", "stop-all", "standby", "moved-away", "node-maintenance", "resource-maintenance", "maintenance-mode",
     "is-managed", "not-managed", "ticket", "ticket-standby", "promotion-ticket"}
)  # fmt: skip
_CONSTRAINTS = frozenset({"location", "not-allowed", "moved-away"})
_EXCLUSIONS = _REQUESTS | _CONSTRAINTS | {"offline", "unconnected", "shutdown", "clone-full"}
"""The reasons that would exclude a node even without a failure."""
_NOT_WANTED = ("removed", "target-role", "stop-all", "clone-max")


class OutageCauses:
    """Examines a scheduled cluster.

    `ran_on` returns the nodes on which a resource was active before a change, or None if the resource is new.
    """

    def __init__(self, cluster: Cluster, ran_on: Callable[[str], list[str] | None]) -> None:
        self._cluster, self._ran_on = cluster, ran_on
        self._requested: dict[str, bool] = {}

    def is_failure(self, name: str) -> bool:
        """Return whether a failed operation keeps a resource from running."""
        return any(map(self._is_failure, explain(self._cluster, name).parts))

    def failed_instances(self, name: str) -> dict[str, list[str]]:
        """Return the primitives of a clone or bundle that lack an instance, with the nodes where they failed.

        A node without the software does not count, because many clones rely on that instead of a constraint.
        """
        found = {}
        for part in explain(self._cluster, name).parts:
            is_missing = part.verdict == "stopped" and not any(each.kind in _NOT_WANTED for each in part.causes)
            if is_missing and (nodes := self._failed_nodes(part, set(FAILURE_KINDS) - {"not-installed"})):
                found[base_name(part.id)] = nodes
        return found

    def is_requested(self, name: str) -> bool:
        """Return whether a stop, ban, standby, maintenance or ticket explains why a resource is down."""
        if name not in self._requested:
            resource = self._cluster.by_id.get(name)
            self._requested[name] = resource is not None and resource.settings.target_role == STOPPED
            if not self._requested[name] and (explanation := explain(self._cluster, name)).parts:
                self._requested[name] = self._is_requested(_decisive(explanation), self._ran_on(base_name(name)) or ())
        return self._requested[name]

    def _is_requested(self, part: PartView, ran_on: Collection[str]) -> bool:
        """A resource that ran despite another node's standby or another resource's stop is not down because of it."""

        def explains(reason: Reason) -> bool:
            if reason.kind not in DEPENDENCY_REASONS:
                return reason.kind in _REQUESTS or (reason.kind == "unconnected" and self._is_disconnected(reason.node))
            needed = self._cluster.by_id.get(reason.subject)
            if needed is None or (ran_on and self._ran_on(base_name(needed.id)) == []):
                return False
            return needed.settings.target_role == UNPROMOTED or self.is_requested(needed.id)

        if self._is_failure(part):
            return False
        if _has_no_node(part):
            nodes = [each for each in part.nodes if each.node in ran_on] or part.nodes
            # Standby explains nothing if a constraint forbids the node anyway.
            return any(node.obstacles and all(map(explains, node.obstacles)) for node in nodes)
        return any(each is not None and explains(each) for each in (*reversed(part.causes), part.promotion))

    def _is_failure(self, part: PartView) -> bool:
        return bool(self._failed_nodes(part, FAILURE_KINDS)) if _has_no_node(part) else part.failure is not None

    def _failed_nodes(self, part: PartView, kinds: Collection[str]) -> list[str]:
        """Return the nodes that a primitive could use if it had not failed there."""
        nodes, parent = _nodes_with(part, kinds) - _nodes_with(part, _EXCLUSIONS), self._cluster.by_id[part.id].parent
        if nodes and parent is not None and parent.kind == GROUP:  # A group's constraints apply to its first member.
            nodes -= _nodes_with(explain(self._cluster, parent.children[0].id).parts[0], _CONSTRAINTS)
        return sorted(nodes)

    def _is_disconnected(self, name: str) -> bool:
        """Return whether a node is a remote or guest node whose resource is stopped on request."""
        node = self._cluster.node_by_name.get(name.lower())
        if node is None or node.connection is None:
            return False
        resource = node.connection.launcher or node.connection
        return resource.placement.assigned is None and self.is_requested(resource.id)


def _decisive(explanation: Explanation) -> PartView:
    """Return the part that explains an outage. A running instance shows why a clone is not promoted."""
    return next((each for each in explanation.parts if each.promotion and each.destination), explanation.decisive_part)


def _nodes_with(part: PartView, kinds: Collection[str]) -> set[str]:
    return {each.node for each in part.nodes if any(reason.kind in kinds for reason in each.obstacles)}


def _has_no_node(part: PartView) -> bool:
    return bool(part.causes) and part.causes[0].kind == "no-usable-node"
