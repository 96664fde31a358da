"""Determines for each running service which nodes could take over. Pure.

The rules of `placement` and `comparison` give a result for every node. The drill then simulates the loss of each active
node, which adds capacity, anti-colocation and ordering, and overrides `placement` for the node that it selects.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache, cached_property

from msgspec import Struct
from msgspec.structs import replace

from cib.document import Document
from cib.values.scalars import INFINITY, MINUS_INFINITY
from manage.common.suggested_fix import advise
from manage.drill.failover_forecast import Fate, Forecaster
from manage.drill.forecast_inputs import Evidence
from manage.health.failover_readiness.comparison import NodeComparison
from manage.health.failover_readiness.dependencies import (
    Need,
    StartOrder,
    ancestry,
    need_of,
    primitives_of,
    with_colocated,
)
from manage.health.failover_readiness.fencing import FencingReadiness
from manage.health.failover_readiness.node_facts import NodeFacts
from manage.health.failover_readiness.placement import PlacementRules
from manage.procedures import rolling_restart_record
from manage.resources.replication.promotable_instances import running_instances
from manage.resources.replication.replica_sync_state import judge_replicas
from manage.resources.service_files.setups import Setups
from manage.state.status.conditions import cluster_of
from manage.state.status.failover_readiness import FailoverReason, FailoverState, ServiceFailover
from pengine.constants import BUNDLE, CLONE, STOPPED
from pengine.explain.availability_types import Service
from pengine.gc_pause import paused_gc
from pengine.scheduler import apply_constraints
from pengine.working_set.cluster_model import Node, Resource
lazy from manage.fencing.devices.fence_device_checks import FencingTest

SIMULATED_MAX = 1000
"""The largest product of resources and nodes for which node failures are simulated in every health check."""
_CANNOT_REJOIN = FailoverReason("warns", "next-start", "the cluster software would not start after a reboot")
_NOT_SIMULATED = FailoverReason(
    "not-checked", "placement", "capacity and the constraints between services were not simulated for this node"
)


class Observed(Struct, frozen=True):
    """The facts about a running cluster beyond its CIB. All fields are empty for a CIB file."""

    facts: Mapping[str, NodeFacts] = {}
    evidence: Evidence = Evidence()
    fencing_test: FencingTest | None = None
    cannot_rejoin: Collection[str] = ()
    is_sbd_broken: bool = False
    shows_output: bool = False
    """Whether the reader may see the error messages of configuration tests."""
    setups: Setups = Setups()


def assess_failover(
    document: Document, services: Sequence[Service], observed: Observed, now: int
) -> list[ServiceFailover]:
    """Return the failover readiness of the services that are running. Raises Failure and CibError."""
    if not (running := [each for each in services if each.is_served]):
        return []
    with paused_gc():
        return list(map(_Assessment(document, observed, now).of, running))


class _Assessment:
    def __init__(self, document: Document, observed: Observed, now: int) -> None:
        self._document, self._observed, self._now = document, observed, now
        self._cluster = cluster = cluster_of(document, now)
        replicas = judge_replicas(list(running_instances(cluster)), observed.evidence.readings)
        apply_constraints(cluster)
        run = rolling_restart_record.read(document)
        bans = rolling_restart_record.bans(document, run.key).values() if run else ()
        self._rules, self._order = PlacementRules(cluster, replicas, bans), StartOrder(cluster)
        self._comparison = NodeComparison(observed.facts, observed.setups, shows_output=observed.shows_output)
        self._fencing = FencingReadiness(document, observed.facts, observed.fencing_test)
        self._running = {(_instance_name(each), node) for node in cluster.nodes for each in node.running}
        self._fates, self._loss_obstacles = cache(self._simulate), cache(self._quorum_and_fencing)

    def of(self, service: Service) -> ServiceFailover:
        tops = [self._cluster.by_id[name] for name in service.resources]
        active = tuple(dict.fromkeys(map(self._host, service.nodes)))
        is_promoted = any(part.promoted for part in service.parts)
        own = [each for top in tops for each in primitives_of(top) if each.settings.target_role != STOPPED]
        needs = with_colocated(need_of(each, is_promoted=is_promoted) for each in own)
        if len(active) > 1 and tops[0].kind >= CLONE:
            return _result(service, active, {name: self._redundant(needs, active, name) for name in active})
        common = [*(each for name in active for each in self._loss_obstacles(name)), *_unmanaged(own)]
        placement = {node: self._placement(needs, node) for node in self._rules.nodes if (node.name,) != active}
        if not common:
            self._add_prediction(service, needs, active[0], placement)
        by_node = {
            node.name: [
                *common,
                *reasons,
                *self._inspected(needs, active[0], node),
                *self._differences(needs, active[0], node),
                *self._local_data(needs, active[0], node),
            ]
            for node, reasons in placement.items()
            if reasons is not None
        }
        result = _result(service, active, by_node)
        return replace(result, reasons=(*result.reasons, *self._of_active_node(needs, active[0])))

    def _host(self, name: str) -> str:
        connection = self._cluster.node_by_name[name.lower()].connection
        if connection is None or connection.launcher is None or connection.outermost().kind != BUNDLE:
            return name
        return next((each.name for each in connection.launcher.found.running_on), name)

    def _redundant(self, needs: Sequence[Need], active: Sequence[str], name: str) -> list[FailoverReason]:
        """Return the reasons for a node that provides a cloned service together with others."""
        other = next(each for each in active if each != name)
        quorum = (each for each in self._loss_obstacles(other) if each.kind == "quorum")
        node = self._cluster.node_by_name[name.lower()]
        differences = () if name == active[0] else self._differences(needs, active[0], node)
        return [*quorum, *self._inspected(needs, other, node), *differences]

    def _placement(self, needs: Sequence[Need], node: Node) -> list[FailoverReason] | None:
        found = self._rules.node_reasons(node)
        for primitive, is_promoted in needs:
            if (reasons := self._rules.reasons(primitive, node, is_promoted=is_promoted)) is None:
                return None
            found += reasons
        return found

    def _inspected(self, needs: Sequence[Need], active: str, node: Node) -> Iterator[FailoverReason]:
        shares_files = any(each.type == "Filesystem" for each, _ in needs)
        for each, _ in needs if node.online else ():
            is_running = (_instance_name(each), node) in self._running
            yield from self._comparison.reasons(
                each.base_id, active, node.name, is_running=is_running, shares_files=shares_files
            )
        if node.name in self._observed.cannot_rejoin:
            yield _CANNOT_REJOIN

    def _differences(self, needs: Sequence[Need], active: str, node: Node) -> Iterator[FailoverReason]:
        shares_files = any(each.type == "Filesystem" for each, _ in needs)
        for each, _ in needs if node.online else ():
            is_running = (_instance_name(each), node) in self._running
            yield from self._comparison.differences(
                each.base_id, each.outermost().id, active, node.name, is_running=is_running, shares_files=shares_files
            )

    def _local_data(self, needs: Sequence[Need], active: str, node: Node) -> Iterator[FailoverReason]:
        for each in (each for each, _ in needs if (_instance_name(each), node) not in self._running):
            yield from self._comparison.local_data(each.base_id, each.outermost().id, active)

    def _of_active_node(self, needs: Sequence[Need], active: str) -> Iterator[FailoverReason]:
        shares_files = any(each.type == "Filesystem" for each, _ in needs)
        for each in (each for each, _ in needs if each.top().kind < CLONE):
            top = each.outermost().id
            yield from self._comparison.of_active_node(each.base_id, top, active, shares_files=shares_files)

    def _quorum_and_fencing(self, lost: str) -> list[FailoverReason]:
        cluster = self._cluster
        survivors = [
            each.name for each in cluster.nodes if each.online and not each.is_remote_kind and each.name != lost
        ]
        found = list(
            filter(None, [self._fencing.obstacle(lost, survivors, is_sbd_broken=self._observed.is_sbd_broken)])
        )
        if (
            survivors
            and cluster.quorum_policy != "ignore"
            and not self._observed.evidence.keeps_quorum(cluster, [lost])
        ):
            advice = advise("Show how to fix this", "crm cluster drill", lost)
            found.append(FailoverReason("blocks", "quorum", f"there would be no quorum without {lost}", "", advice))
        return found

    @cached_property
    def _forecaster(self) -> Forecaster:
        return Forecaster(self._document, self._observed.evidence, self._now)

    def _simulate(self, lost: str) -> dict[str, Fate]:
        if len(self._cluster.by_id) * len(self._rules.nodes) > SIMULATED_MAX:
            return {}
        return {each.service: each for each in self._forecaster.predict_node_loss(lost).fates}

    def _add_prediction(
        self, service: Service, needs: Sequence[Need], lost: str, placement: dict[Node, list[FailoverReason] | None]
    ) -> None:
        fate, is_contended = self._fates(lost).get(service.name), self._depends_on_other_services(needs)
        chosen = {fate.hosts.get(name, name) for name in fate.after} if fate is not None else set()
        for node, reasons in placement.items():
            if node.name in chosen:
                placement[node] = [each for each in reasons or () if each.kind == "replica"]
            elif reasons == [] and fate is not None and not chosen:
                text = f"the drill predicts no recovery from the loss of {lost}{fate.why and f' ({fate.why})'}"
                advice = advise("Show the prediction", "crm cluster drill", lost)
                placement[node] = [FailoverReason("blocks", "placement", text, "", advice)]
            elif reasons == [] and is_contended:
                placement[node] = [_NOT_SIMULATED]

    def _depends_on_other_services(self, needs: Sequence[Need]) -> bool:
        """Return whether only a simulation can tell where a service may run."""
        owners = [owner for each, _ in needs for owner in ancestry(each)]
        colocations = (each for owner in owners for each in owner.this_with)
        return (
            any(
                one.score <= MINUS_INFINITY or (one.score >= INFINITY and one.node_attribute != "#uname")
                for one in colocations
            )
            or (self._cluster.options.placement_strategy != "default" and any(each.utilization for each in owners))
            or any(self._order.before(*(each for each, _ in needs)))
        )


def _instance_name(primitive: Resource) -> tuple[str, str]:
    """Return a key that the corresponding primitives of all clone instances or bundle replicas share."""
    top = primitive.outermost()
    return top.id, primitive.type if top.kind == BUNDLE else primitive.base_id


def _unmanaged(primitives: Sequence[Resource]) -> list[FailoverReason]:
    names = [each.base_id for each in primitives if not each.managed]
    return [FailoverReason("blocks", "unmanaged", f"{name} is unmanaged", name) for name in names[:1]]


def _result(service: Service, active: tuple[str, ...], by_node: Mapping[str, list[FailoverReason]]) -> ServiceFailover:
    nodes: dict[FailoverState, list[str]] = {"ready": [], "not-checked": [], "blocked": []}
    merged: dict[FailoverReason, list[str]] = {}
    for node, reasons in by_node.items():
        effects = {each.effect for each in reasons}
        nodes["blocked" if "blocks" in effects else "not-checked" if "not-checked" in effects else "ready"].append(node)
        for each in dict.fromkeys(reasons):
            merged.setdefault(each, []).append(node)
    state: FailoverState = next((state for state, names in nodes.items() if names), "pinned")
    ready, not_checked, blocked = map(tuple, nodes.values())
    every = tuple(replace(each, nodes=tuple(names)) for each, names in merged.items())
    return ServiceFailover(service.name, state, active, ready, not_checked, blocked, every)
