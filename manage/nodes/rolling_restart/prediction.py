"""Predicts the interruptions of a whole rolling restart, by simulating one node after another."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from cib import operations
from cib.configuration import node_id
from cib.document import Document
from cib.requests import Request
from cib.status import set_transient_attribute
from cib.values.attribute_names import FAIL_COUNT, promotion_score_name
from crmd.running_drill_record import begin_standby, end_standby
from manage.drill.failover_forecast import Fate, Forecaster
from manage.drill.forecast_inputs import Evidence
from manage.nodes.rolling_restart.checks import in_order, standby_to_restore
from manage.nodes.rolling_restart.run_state import Run
from manage.procedures.rolling_restart_record import standby_set
from manage.resources.replication.replica_sync_state import Replica
from manage.resources.replication.state_collection import check_replication
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.status.service_status import read_status_with_services


class NodePlan(Struct, frozen=True):
    """The predicted effect of restarting one node, after the earlier nodes have been restarted."""

    node: str
    moves: dict[str, tuple[str, ...]]
    """The services that are interrupted, and the nodes that run them afterwards."""
    failback: tuple[str, ...]
    """The services that are interrupted again when the node returns."""
    stays_in_standby: bool


def predict(document: Document, run: Run, now: int) -> tuple[NodePlan, ...]:
    """Return the plan of each pending node. Like the coordinator, sort the remaining nodes again after each step."""
    if run.no_downtime:
        return tuple(NodePlan(name, {}, (), standby_to_restore(document, name) is None) for name in run.pending)
    plans: list[NodePlan] = []
    supposed, pending = document.copy(), run.pending
    while pending:
        replicas = check_replication(supposed, is_live=False)
        node, *pending = in_order(pending, read_status_with_services(supposed), replicas, run.coordinator)
        if standby_to_restore(supposed, node) is None:
            plans.append(NodePlan(node, {}, (), stays_in_standby=True))
            continue
        own_set = standby_set(run.key, len(plans))
        supposed, moves = _simulate(supposed, begin_standby(supposed, node, own_set), now)
        returning = [
            *end_standby(supposed, node, own_set, "off"),
            *_cleared_by_restart(supposed, node),
            *_swapped_scores(supposed, replicas, moves),
        ]
        supposed, failbacks = _simulate(supposed, returning, now)
        targets = {each.service: each.after for each in moves}
        plans.append(NodePlan(node, targets, tuple(each.service for each in failbacks), stays_in_standby=False))
    return tuple(plans)


def _simulate(supposed: Document, requests: Sequence[Request], now: int) -> tuple[Document, tuple[Fate, ...]]:
    """Apply requests to `supposed`. Return the CIB once the cluster is idle, and the interrupted services."""
    operations.perform(supposed, requests, validator=None)
    plan = ClusterPlan(supposed.root, now)
    fates = Forecaster(supposed, Evidence(), now, plan.state).predict_node_loss().fates
    return Document(plan.final_cib), fates


def _cleared_by_restart(document: Document, node: str) -> Iterator[Request]:
    """Reset the node's fail counts and transient standby, which may have kept services away from it."""
    path = "status/node_state[@uname=$node]/transient_attributes/*/nvpair"
    for pair in document.root.xpath(path, node=node):
        if (name := pair.get("name", "")) == "standby" or name.startswith(FAIL_COUNT):
            yield set_transient_attribute(node_id(document, node), name, "0")


def _swapped_scores(document: Document, replicas: Sequence[Replica], fates: Sequence[Fate]) -> Iterator[Request]:
    """Assume that agents exchange the promotion scores of the old and the new primary."""
    arrivals = (each for fate in fates for each in fate.arrivals)
    promoted = {(each.resource, each.node) for each in arrivals if each.task == "promote"}
    instances = [each.instance for each in replicas]
    primaries = {each.resource: each for each in instances if each.is_promoted}
    for new in instances:
        if (new.resource, new.node) in promoted and (old := primaries.get(new.resource)) is not None:
            for receiver, giver in ((old, new), (new, old)):
                name, score = promotion_score_name(new.resource), str(giver.promotion_score or 0)
                for place in dict.fromkeys((receiver.node, receiver.host)):
                    yield set_transient_attribute(node_id(document, place), name, score)
