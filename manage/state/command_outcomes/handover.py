"""Decides whether the nodes to which a change hands services over are ready for them. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec import Struct

from cib.values.attribute_names import base_name
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.status.failover_readiness import CERTAIN, ServiceFailover, start_risks
from manage.state.status.replication_status import ReplicaStatus
from pengine.status.cluster import read_cluster
from pengine.working_set.cluster_model import Node


class HandoverRisks(Struct, frozen=True):
    """The reasons against a planned failover, for display."""

    refusals: tuple[str, ...] = ()
    """The known causes of an outage or of data loss. The change needs force."""
    warnings: tuple[str, ...] = ()
    """The differences between the nodes, despite which the service may work."""


def planned_starts(effects: PredictedEffects) -> set[tuple[str, str]]:
    """Return each running primitive that a change moves, with its new node."""
    moves = (each for each in effects.interruptions if each.destination != each.origin)
    return {(base_name(each.subject), each.destination) for each in moves if each.destination}


def unguarded_promotions(effects: PredictedEffects) -> set[tuple[str, str]]:
    """Return each primitive and node to which a change moves the promoted role.

    Pacekeeper's PostgreSQL agent is omitted, because it never promotes an instance that lacks an acknowledged commit.
    """
    steps = (each for each in effects.steps if each.action == "promote" and not each.blocked)
    found = {(base_name(each.subject), each.destination or each.origin or "") for each in steps}
    return {
        (name, node)
        for name, node in found
        if not any(agent.endswith(":postgresql") for agent in effects.states_before.agents_of(name))
    }


def handover_risks(
    effects: PredictedEffects, services: Collection[ServiceFailover], replicas: Collection[ReplicaStatus]
) -> HandoverRisks:
    """Return the risks of a change, given the readiness of the services and the state of their replicas."""
    starts = planned_starts(effects)
    failing = [remedy.after(text) for text, remedy in start_risks(services, starts, CERTAIN)]
    doubtful = () if failing else (remedy.after(text) for text, remedy in start_risks(services, starts))
    return HandoverRisks((*failing, *_stale_promotions(effects, replicas), *_last_node(effects)), tuple(doubtful))


def _last_node(effects: PredictedEffects) -> Iterator[str]:
    """Yield a refusal if a change leaves no node for the services, unless it concerns all nodes at once."""
    if not effects.stays_down or any(map(_can_host, read_cluster(effects.changed.state, effects.at).nodes)):
        return
    nodes = read_cluster(effects.unchanged.state, effects.at).nodes
    if others := [each.name for each in nodes if not _can_host(each)]:
        yield f"all services would stop, because no other node can run them. Bring {', '.join(others)} online first"


def _can_host(node: Node) -> bool:
    return node.online and not node.standby


def _stale_promotions(effects: PredictedEffects, replicas: Collection[ReplicaStatus]) -> Iterator[str]:
    with_primary = {each.resource for each in replicas if each.is_promoted}
    stale = [each for each in replicas if each.sync in ("behind", "broken") and each.resource in with_primary]
    promotions = unguarded_promotions(effects) if stale else ()
    for each in stale:
        if (each.resource, each.node) in promotions:
            yield (
                f"{each.resource} would be promoted on {each.node}, where it is not in sync "
                f"({each.problem or each.label}). Wait until 'crm cluster health' shows it in sync"
            )
