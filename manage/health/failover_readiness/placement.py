"""Reads from the scheduler's model which nodes a primitive is meant to use, and which it cannot use now. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from cib.values.rules import Condition, NodeCondition, Rule
from cib.values.scalars import MINUS_INFINITY, format_score
from manage.common.suggested_fix import advise
from manage.health.failover_readiness.dependencies import ancestry, primitives_of
from manage.resources.replication.replica_sync_state import Replica, Sync
from manage.state.simulation.explanation_messages import cause, remedy
from manage.state.status.failover_readiness import FailoverReason
from pengine.constants import ABSENT, BUNDLE, PROMOTED, STOPPED
from pengine.explain.ban_reasons import STRUCTURAL, node_state, obstacles
from pengine.explain.explanation_types import Reason
from pengine.working_set.cluster_model import Cluster, Node, Resource

_DELIBERATE = STRUCTURAL | {"not-allowed", "exclusive-discovery", "node", "location", "negative"}
_KINDS = {
    **dict.fromkeys(("moved-away", "location", "negative"), "ban"),
    **dict.fromkeys(("masked-probe-failure", "inconclusive-probe", "not-installed"), "probe"),
    "health": "node",
}


class PlacementRules:
    """Answers questions about a model to which the constraints were applied, but in which nothing is assigned."""

    def __init__(self, cluster: Cluster, replicas: Collection[Replica], procedure_bans: Collection[str]) -> None:
        self._cluster, self._procedure_bans = cluster, procedure_bans
        self.nodes = [each for each in cluster.nodes if _is_host(each)]
        self._states = {each: node_state(cluster, each) for each in self.nodes}
        self._replicas = {(each.instance.resource, each.instance.host): each for each in replicas}
        sets = (each for status in cluster.state.node_status for each in status.transient.sets)
        transient = {name for each in sets for name, _ in each.pairs}
        self._dynamic = {each.id for each in cluster.locations if each.rule and _tests(each.rule, transient)}
        """The location rules that follow a measurement such as connectivity, so that their bans are not deliberate."""

    def node_reasons(self, node: Node) -> list[FailoverReason]:
        """Return why a node can run nothing. The node's own health finding has the advice."""
        state = self._states[node]
        return [FailoverReason("blocks", "node", cause(state, ""))] if state is not None else []

    def reasons(self, primitive: Resource, node: Node, *, is_promoted: bool) -> list[FailoverReason] | None:
        """Return the obstacles on a node, or None if the configuration deliberately excludes that node."""
        score, found = primitive.placement.allowed.scores[node.index], []
        if score < 0 or score == ABSENT:
            rows = self._cluster.ledger.explain(primitive.id, node.name)
            found = [each for each in obstacles(self._cluster, primitive, node, rows) if each != self._states[node]]
            if not found:
                return None
        if is_promoted:
            found += (
                Reason("moved-away" if name.startswith("cli-ban-") else "location", constraint=name, node=node.name)
                for name, each in _promotion_preferences(primitive, node)
                if each <= MINUS_INFINITY
            )
        if any(each.kind in _DELIBERATE and each.constraint not in self._dynamic for each in found):
            return None
        if is_promoted and not found:
            return self._promotion_reasons(primitive, node)
        # Each instance of a clone records the same ban.
        distinct = {(each.kind, each.constraint): each for each in found}
        return [self._described(primitive, each) for each in distinct.values()]

    def _described(self, primitive: Resource, reason: Reason) -> FailoverReason:
        name = primitive.base_id
        if reason.constraint in self._procedure_bans:
            return FailoverReason("blocks", "node", f"a rolling restart prevents promotions on {reason.node}")
        banned = (each for each in ancestry(primitive) if any(one.id == reason.constraint for one in each.locations))
        advice = remedy(reason, next(banned, primitive).base_id)
        if reason.constraint in self._dynamic:
            advice = advise("Check the node attributes that the constraint tests", "crm_mon -1A")
        kind, text = _KINDS.get(reason.kind, "failure"), cause(reason, name)
        if kind in ("probe", "failure") and reason.kind != "migration-threshold":  # which names the primitive
            text = f"for {name}, {text}"
        return FailoverReason("blocks", kind, text, name, advice)

    def _promotion_reasons(self, primitive: Resource, node: Node) -> list[FailoverReason] | None:
        top, name = primitive.outermost(), primitive.role_object().base_id
        advice = advise("Show the reason", "crm explain", top.id)
        replica = self._replicas.get((name, node.name))
        if replica is None and sum((name, each.name) in self._replicas for each in self.nodes) >= len(top.instances()):
            return None  # All configured instances run on other nodes.
        if self._states[node] is not None:
            return []
        if replica is None:
            return [FailoverReason("blocks", "replica", f"no healthy instance of {name} is running", name, advice)]
        if replica.sync is Sync.BROKEN:
            return [FailoverReason("blocks", "replica", f"{name} is not replicating ({replica.detail})", name, advice)]
        score = replica.instance.promotion_score
        total = (-1 if score is None else score) + sum(each for _, each in _promotion_preferences(primitive, node))
        if total >= 0 and score != MINUS_INFINITY:
            return []
        has = "no promotion score" if score is None else f"the promotion score {format_score(score)}"
        # The other members of a promotable group need no score of their own.
        others = (self._replicas.get((each.base_id, node.name)) for each in primitives_of(top))
        if score is None and any(each and each.instance.promotion_score is not None for each in others):
            return []
        return [FailoverReason("blocks", "promotion-score", f"{name} has {has}", name, advice)]


def _is_host(node: Node) -> bool:
    connection = node.connection
    if connection is None:
        return not node.is_remote_kind
    is_disabled = (connection.launcher or connection).settings.target_role == STOPPED
    return connection.outermost().kind != BUNDLE and not is_disabled


def _promotion_preferences(primitive: Resource, node: Node) -> Iterator[tuple[str, int]]:
    for each in (each for owner in ancestry(primitive) for each in owner.locations if each.role == PROMOTED):
        yield each.id, each.scores.get(node.index, 0)


def _tests(condition: Condition, attributes: Collection[str]) -> bool:
    if isinstance(condition, Rule):
        return any(_tests(each, attributes) for each in condition.conditions)
    return isinstance(condition, NodeCondition) and condition.attribute in attributes
