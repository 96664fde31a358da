"""Record every change to a placement score, with its reason.

All score changes go through this module. Applying the contributions for a resource and node in order therefore yields
the final score.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cib.values.scalars import MINUS_INFINITY, add_scores
from pengine.constants import ABSENT

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Cluster, Node, Resource


class Contribution(msgspec.Struct):
    """One change to a resource's score on a node.

    `source` is the kind of reason, such as location, stickiness or colocation. `constraint` is the id of the constraint
    or option. `amount` is the change, and `result` is the new score.
    """

    resource: str
    node: str
    source: str
    constraint: str
    amount: int
    result: int


class NodeChoice(msgspec.Struct):
    """A record of why the scheduler chose a node for a primitive.

    `rule` is "score" if the node ranked best, "present" if the primitive's current node won a tie, or "preferred" if a
    node requested by the caller won a tie.

    `tied` lists the nodes that shared the top score, best first, each with the number of resources assigned to it so
    far. It is empty if there was no tie.
    """

    node: str
    rule: str
    tied: tuple[tuple[str, int], ...]


class Ledger:
    """All score changes of a scheduler run, stored as plain tuples until they are queried."""

    __slots__ = (
        "_bans",
        "_choices",
        "_indexed",
        "_names",
        "_positions",
        "_rows",
        "changed",
        "ignored",
        "nowhere",
        "orders",
    )

    def __init__(self) -> None:
        self._rows: list[tuple[str, int, str, str, int, int]] = []
        self._bans: dict[int, list[int]] = {}
        """The node indices of each row that bans a resource from several nodes, by row position."""
        self._positions: dict[str, list[int]] = {}
        """The positions of each resource's rows among the first `_indexed` rows. Only a query extends this index."""
        self._indexed = 0
        self._choices: dict[str, tuple[int, str, tuple[tuple[int, int], ...]]] = {}
        self._names: list[str] = []
        self.orders: list[tuple[str, str, str, str, str]] = []
        """The configured orderings, as (constraint, first resource, first task, then resource, then task)."""
        self.ignored: list[tuple[str, str]] = []
        """The colocations that were ignored because they would have excluded every node, as (resource, constraint)."""
        self.changed: set[str] = set()
        """The resources that restart because their definition differs from the recorded operation."""
        self.nowhere: dict[str, tuple[str, str]] = {}
        """For each resource that lacks a matching instance of an interleaved clone, the clone id and colocation id.

        The colocation id is empty if an ordering requires the instance.
        """

    def record(self, resource: str, index: int, source: str, constraint: str, amount: int, result: int) -> None:
        """Record a change to a resource's score on the node with this index."""
        self._rows.append((resource, index, source, constraint, amount, result))

    def record_bans(self, resource: str, indices: list[int], source: str, constraint: str) -> None:
        """Record that a resource is banned from several nodes for the same reason."""
        self._bans[len(self._rows)] = indices
        self._rows.append((resource, -1, source, constraint, MINUS_INFINITY, MINUS_INFINITY))

    @property
    def position(self) -> int:
        """The number of score changes recorded so far."""
        return len(self._rows)

    def resources_since(self, position: int) -> set[str]:
        """Return the IDs of the resources whose scores have changed since the ledger was at `position`."""
        return {row[0] for row in self._rows[position:]}

    def choose(self, resource: str, index: int, rule: str, tied: tuple[tuple[int, int], ...]) -> None:
        """Record how a primitive's node was chosen, replacing any earlier record. See `NodeChoice`."""
        self._choices[resource] = (index, rule, tied)

    def choice(self, resource: str) -> NodeChoice | None:
        """Return how a primitive's node was chosen, or None if no choice was made."""
        found = self._choices.get(resource)
        if found is None:
            return None
        index, rule, tied = found
        return NodeChoice(self._names[index], rule, tuple((self._names[place], count) for place, count in tied))

    def name_nodes(self, names: list[str]) -> None:
        """Set the node name for each node index."""
        self._names = names

    def explain(self, resource: str, node: str | None = None) -> list[Contribution]:
        """Return the contributions to the scores of a resource, for one node or for all."""
        for position in range(self._indexed, len(self._rows)):
            self._positions.setdefault(self._rows[position][0], []).append(position)
        self._indexed = len(self._rows)
        found: list[Contribution] = []
        for position in self._positions.get(resource, ()):
            _, index, source, constraint, amount, result = self._rows[position]
            names = (self._names[place] for place in (self._bans[position] if index < 0 else (index,)))
            wanted = (name for name in names if node in (None, name))
            found += (Contribution(resource, name, source, constraint, amount, result) for name in wanted)
        return found


def contribute(cluster: Cluster, resource: Resource, index: int, amount: int, source: str, constraint: str) -> None:
    """Add to a resource's score on one of its allowed nodes, and record the change."""
    scores = resource.placement.allowed.scores
    result = add_scores(scores[index], amount)
    if amount:
        cluster.ledger.record(resource.id, index, source, constraint, amount, result)
    scores[index] = result


def set_score(cluster: Cluster, resource: Resource, index: int, score: int, source: str, constraint: str) -> None:
    """Set a resource's score on a node, adding the node to its table if necessary, and record the change."""
    if resource.placement.allowed.scores[index] != score:
        cluster.ledger.record(resource.id, index, source, constraint, score, score)
        resource.placement.allowed.scores[index] = score


def ban_from(cluster: Cluster, resource: Resource, indices: list[int], source: str, constraint: str) -> None:
    """Set a resource's score to -INFINITY on some of its allowed nodes."""
    scores = resource.placement.allowed.scores
    banned = [index for index in indices if scores[index] != MINUS_INFINITY]
    if banned:
        for index in banned:
            scores[index] = MINUS_INFINITY
        cluster.ledger.record_bans(resource.id, banned, source, constraint)


def replace_scores(cluster: Cluster, resource: Resource, scores: list[int], source: str, constraint: str) -> None:
    """Replace all node scores of a resource with `scores`, and record each difference in the log of score changes."""
    old = resource.placement.allowed.scores
    for index, score in enumerate(scores):
        before = old[index]
        if score != before:
            amount = score if score <= MINUS_INFINITY or before == ABSENT else score - before
            cluster.ledger.record(resource.id, index, source, constraint, amount, score)
    resource.placement.allowed.scores = scores


def record_rollback(cluster: Cluster, resource: Resource, scores: list[int]) -> None:
    """Note in the log of score changes that a resource's node scores are being restored to the earlier values
    `scores`.
    """
    if scores == resource.placement.allowed.scores:
        return
    for index, score in enumerate(scores):
        if score != resource.placement.allowed.scores[index]:
            cluster.ledger.record(resource.id, index, "rollback", "", 0, score)


def record_missing_instance(cluster: Cluster, resource: Resource, clone: Resource, constraint: str = "") -> None:
    """Record that a resource and its descendants cannot run, because a clone that they need has no matching
    instance.
    """
    cluster.ledger.nowhere[resource.id] = (clone.id, constraint)
    for child in resource.children:
        record_missing_instance(cluster, child, clone, constraint)


def add_on_node(
    cluster: Cluster, resource: Resource, node: Node, amount: int, source: str, constraint: str = ""
) -> None:
    """Add `amount` to the score of a resource and its descendants on a node.

    If a resource has no score for that node yet, it starts from the node's default score.
    """
    for child in resource.children:
        add_on_node(cluster, child, node, amount, source, constraint)
    table = resource.placement.allowed
    if table.scores[node.index] == ABSENT:
        table.scores[node.index] = node.score
        table.modes[node.index] = node.mode
        if node.score:
            cluster.ledger.record(resource.id, node.index, "node", node.id, node.score, node.score)
    contribute(cluster, resource, node.index, amount, source, constraint)


def ban(cluster: Cluster, resource: Resource, node: Node, source: str, constraint: str = "") -> None:
    """Ban a resource and its descendants from a node."""
    add_on_node(cluster, resource, node, MINUS_INFINITY, source, constraint)


def ban_everywhere(cluster: Cluster, resource: Resource, source: str, constraint: str = "") -> None:
    """Ban a resource and its descendants from all nodes, including those that are not yet in their score tables."""
    for node in cluster.nodes:
        add_on_node(cluster, resource, node, MINUS_INFINITY, source, constraint)


def fresh_banned_table(cluster: Cluster, resource: Resource, source: str, constraint: str = "") -> None:
    """Reset a resource's score table so that it bans every node. Descendants are not affected."""
    for node in cluster.nodes:
        set_score(cluster, resource, node.index, MINUS_INFINITY, source, constraint)
        resource.placement.allowed.modes[node.index] = node.mode
        resource.placement.allowed.counts[node.index] = 0
