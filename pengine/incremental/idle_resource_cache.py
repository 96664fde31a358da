"""Cache the resource components that need no actions, and decide when a later scheduler run may skip them."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from cib.catalogue.initial_defaults import START_RETRY_DELAY
from cib.values.attribute_names import FAIL_COUNT, LAST_FAILURE, START_RETRIES, base_name
from cib.values.scalars import INFINITY, score_or
from pengine.constants import CLONE, GROUP, PRIMITIVE
from pengine.document.constraints import LocationDefinition
from pengine.incremental.independent_resource_sets import Component, Components
from pengine.incremental.promotion_candidates import PromotionCandidates
from pengine.incremental.utilization_accounting import capacity_only_decreases, capacity_placeholders
from pengine.status.failcounts import expected_rc
from pengine.working_set.cluster_model import Cluster, Node, Resource, is_ban
from pengine.working_set.partial_clone_scheduling import PartialClone
from pengine.working_set.skipped_resources import AssignmentKey, SkippedResource

NEEDS_RESCHEDULING, STABLE_PLACEMENT, CLONE_ON_ALL_NODES, INDEPENDENT_INSTANCES = 0, 1, 2, 3
"""How a cached component is affected when a node becomes unavailable.

- `NEEDS_RESCHEDULING`: it must always be rescheduled.
- `STABLE_PLACEMENT`: it is unaffected unless it has a resource on that node.
- `CLONE_ON_ALL_NODES`: it is a clone with an instance on every node. It is unaffected if that node's instance needs no
  stop.
- `INDEPENDENT_INSTANCES`: like `CLONE_ON_ALL_NODES`, but the instance can also be stopped without rescheduling the
  others.
"""


_NONE: frozenset[int] = frozenset()


class NodeFacts(msgspec.Struct):
    """A snapshot of a node's state before resources are assigned."""

    index: int
    kind: str
    maintenance: bool
    mode: str
    name: str
    online: bool
    pending: bool
    reset: bool
    score: int
    shutdown: bool
    standby: bool
    unclean: bool

    @classmethod
    def from_node(cls, node: Node) -> NodeFacts:
        """Return a snapshot of the node's current state."""
        return cls(*[getattr(node, name) for name in cls.__struct_fields__])

    def is_remote(self) -> bool:
        """Return whether this is a remote, guest or bundle node."""
        return self.kind != "cluster"

    def can_be_probed(self) -> bool:
        """Return whether resources can be probed on the node."""
        return self.online and not self.unclean

    def usable(self) -> bool:
        """Return whether resources may run on the node."""
        return self.online and not (self.shutdown or self.unclean or self.standby or self.maintenance)


class SettledComponent:
    """The cached scheduling result for a set of linked resources (a component) that is already in its desired state.

    `by_load` is true if the placement may depend on the number of resources per node. `strength` says whether the
    resources must be rescheduled when a node is lost (see `NEEDS_RESCHEDULING`).

    For a clone, `leaving` holds the indices of the nodes whose instance must still be stopped. `succession` holds the
    promoted instances and the candidates to replace them.
    """

    __slots__ = ("by_load", "component", "heirs", "leaving", "left_out", "strength", "succession")

    def __init__(
        self,
        component: Component,
        left_out: list[SkippedResource],
        by_load: bool,
        strength: int,
        succession: PromotionCandidates,
        leaving: frozenset[int] = _NONE,
    ) -> None:
        self.component = component
        self.left_out = left_out
        self.by_load = by_load
        self.strength = strength
        self.succession = succession
        self.leaving = leaving
        self.heirs = succession.successors(left_out[0].taken) if strength == INDEPENDENT_INSTANCES else _NONE
        """The indices of the nodes whose instance is promoted to replace a stopping or lost one."""

    @property
    def moving(self) -> frozenset[int]:
        """The indices of the nodes on which an instance of the cached clone must be stopped or promoted."""
        return self.leaving | self.heirs

    def departure(self, order: Sequence[int]) -> PartialClone:
        """Return the instances of the cached clone that must be stopped or promoted because nodes became unavailable.

        `order` lists the node indices in the order in which the scheduler reads the nodes' operation histories.
        """
        staying = self.left_out[0].taken
        tasks: tuple[str, ...] = ("start", "stop") if len(staying) > len(self.heirs) else ()
        if self.succession.promoted.intersection(staying):
            tasks = ("start", "stop", "promote", "demote")
        return PartialClone(self.leaving, staying, order, self.heirs, tasks)

    def without(self, gone: list[NodeFacts], *, fencing: bool) -> SettledComponent | None:
        """Return a copy of this cached scheduling result, updated for the loss of the nodes in `gone`.

        Return None if the result is no longer valid and the resources must be rescheduled. `fencing` is whether fencing
        is enabled.
        """
        if self.by_load or self.strength == NEEDS_RESCHEDULING:
            return None
        indices = {node.index for node in gone}
        if not self.leaving and all(indices.isdisjoint(one.taken) for one in self.left_out):
            return self
        leaving = set(self.leaving)
        for node in gone:
            if node.index not in leaving and not any(node.index in one.taken for one in self.left_out):
                continue
            leaving.discard(node.index)
            if self.strength < CLONE_ON_ALL_NODES:
                return None
            if node.index in self.succession.promoted and (
                self.strength != INDEPENDENT_INSTANCES or not self.succession.is_settled
            ):
                return None
            if not fencing and not node.online:
                continue  # without fencing, an instance on an offline node needs no action
            if self.strength != INDEPENDENT_INSTANCES or not ((node.online and not node.pending) or node.unclean):
                return None
            leaving.add(node.index)
        left_out = [one.without(indices) for one in self.left_out]
        return SettledComponent(
            self.component, left_out, self.by_load, self.strength, self.succession, frozenset(leaving)
        )

    def released(self, index: int) -> SettledComponent:
        """Return a copy of this cached scheduling result without the pending stop of the clone instance on node
        `index`.

        Use this after the instance's operation history has been removed from that node.
        """
        leaving = self.leaving - {index}
        return SettledComponent(self.component, self.left_out, self.by_load, self.strength, self.succession, leaving)


def settled_components(
    cluster: Cluster, components: Components, known: dict[str, SettledComponent], nodes: list[NodeFacts]
) -> dict[str, SettledComponent]:
    """Return new cache entries for the components (sets of linked resources) that needed no actions in a scheduler run.

    The result is keyed by component name. Components in `known` are already cached, and are omitted.
    """
    if not _may_cache(cluster, components):
        return {}
    uneasy = _uncacheable_components(cluster, components)
    found: dict[str, SettledComponent] = {}
    for name, component in components.all.items():
        if name in known or uneasy is None or name in uneasy or not component.steady:
            continue
        resources = [cluster.by_id.get(definition.id) for definition in component.resources]
        members = [resource for resource in resources if resource is not None and resource.work.settled]
        if len(members) < len(resources) or any(_is_device(resource) for resource in members):
            continue
        left_out = _placeholders(cluster, components, members)
        if left_out is None:
            continue
        by_load = any(resource.id in cluster.asked_for_load for resource in members)
        strength = _node_loss_class(component, members, left_out[0].taken, nodes)
        if not cluster.migration_histories.isdisjoint(component.primitives):
            strength = NEEDS_RESCHEDULING
        if strength == NEEDS_RESCHEDULING and cluster.options.placement_strategy != "default":
            continue  # its placement may depend on the free capacity of other nodes
        if strength == CLONE_ON_ALL_NODES and _has_independent_instances(cluster, members[0]):
            strength = INDEPENDENT_INSTANCES
        found[name] = SettledComponent(component, left_out, by_load, strength, PromotionCandidates(members[0]))
    return found


def _placeholders(cluster: Cluster, components: Components, members: list[Resource]) -> list[SkippedResource] | None:
    places: list[AssignmentKey] = [
        (-score_or(one.meta.get("priority")), components.positions[one.id]) for one in members
    ]
    if cluster.options.placement_strategy != "default":
        return capacity_placeholders(cluster, members, places)
    return [SkippedResource(one.id, at, cluster.taken.get(one.id, {})) for one, at in zip(members, places, strict=True)]


def _node_loss_class(
    component: Component, members: list[Resource], taken: dict[int, int], nodes: list[NodeFacts]
) -> int:
    """Classify whether a cached set of linked resources must be rescheduled when a node is lost.

    The result is STABLE_PLACEMENT, CLONE_ON_ALL_NODES or NEEDS_RESCHEDULING. The keys of `taken` are the indices of the
    nodes on which the first resource in `members` runs.
    """
    if all(_has_stable_placement(resource) for resource in members):
        return STABLE_PLACEMENT
    clone = members[0]
    everywhere = (
        len(members) == 1
        and clone.kind == CLONE
        and not (clone.settings.unique or clone.this_with or clone.with_this)
        and clone.settings.clone_node_max == 1
        and all(isinstance(constraint, LocationDefinition) for constraint in component.constraints)
        and _has_no_finite_negative_scores(clone)
        and all(_has_stable_placement(instance) for instance in clone.children)
        and all(node.index in taken for node in nodes if node.usable())
    )
    return CLONE_ON_ALL_NODES if everywhere else NEEDS_RESCHEDULING


def _has_independent_instances(cluster: Cluster, clone: Resource) -> bool:
    """Return whether the scheduler can plan the stop of one clone instance without processing the other instances.

    To do so, it must predict the instance's number. This requires one instance per node, and no remote or guest nodes,
    so that all operation histories are read in one pass. Startup probes must also be enabled, because the step that
    schedules them sorts the instances by number.
    """
    return (
        cluster.options.enable_startup_probes
        and not (clone.settings.notify or clone.settings.ordered or cluster.options.remove_after_stop)
        and clone.settings.clone_max == len(cluster.nodes)
        and all(node.kind == "cluster" for node in cluster.nodes)
    )


def node_facts(cluster: Cluster) -> list[NodeFacts]:
    """Return a snapshot of every node's state. Call this before resources are assigned."""
    return [NodeFacts.from_node(node) for node in cluster.nodes]


def newly_unavailable_nodes(before: list[NodeFacts], now: list[NodeFacts]) -> list[NodeFacts] | None:
    """Compare two snapshots of the nodes, and return the cluster nodes that have become unavailable.

    Return None if the nodes have changed in any other way. This includes a node that has just joined, because it needs
    probes even if it cannot run resources yet.
    """
    if [node.name for node in before] != [node.name for node in now]:
        return None
    gone: list[NodeFacts] = []
    for old, new in zip(before, now, strict=True):
        if old == new:
            continue
        if new.usable() or new.is_remote() or (new.can_be_probed() and not old.can_be_probed()):
            return None
        gone.append(new)
    return gone


def _has_stable_placement(resource: Resource) -> bool:
    """Return whether a resource is certain to stay on its node if other nodes become unavailable.

    This requires that no node score is ever negative but finite while the scores are added up. The scheduler checks
    after each step whether any eligible node remains, so with such a score the outcome could depend on the other nodes.
    """
    return (
        resource.kind in (PRIMITIVE, GROUP)
        and _has_no_finite_negative_scores(resource)
        and all(colocation.score >= INFINITY for colocation in resource.this_with)
        and all(colocation.score >= INFINITY for colocation in resource.with_this)
        and all(_has_stable_placement(child) for child in resource.children)
    )


def _has_no_finite_negative_scores(resource: Resource) -> bool:
    return all(score >= 0 or is_ban(score) for location in resource.locations for score in location.scores.values())


def _may_cache(cluster: Cluster, components: Components) -> bool:
    """Return whether the cluster settings allow scheduling results to be cached for each set of linked resources.

    Caching is not possible if a setting makes placement depend on unrelated resources or on the current time.
    """
    state, options = cluster.state, cluster.options
    return not (
        components.ambiguous
        or state.options.has_rules
        or state.resource_defaults.has_rules
        or state.operation_defaults.has_rules
        or options.shutdown_lock
        or options.health_strategy != "none"
        or options.priority_fencing_delay_s
        or (options.placement_strategy != "default" and not capacity_only_decreases(cluster))
    )


def _uncacheable_components(cluster: Cluster, components: Components) -> set[str] | None:
    """Return the components (sets of linked resources) whose scheduling results must not be cached.

    These have a scheduler warning, a failure that may expire or be retried, or a removed resource. Return None if a
    warning cannot be attributed to any constraint or resource.
    """
    uneasy: set[str] = set()
    for name in cluster.noted:
        concerned = [component for item, component in components.constraints if item.id == name]
        component_of = components.containing(name)
        if component_of is not None:
            concerned.append(component_of.name)
        if not concerned:
            return None
        uneasy.update(component for component in concerned if component is not None)
    # A removed resource shares its history with a configured resource of the same name.
    namesakes = [components.containing(resource.id) for resource in cluster.resources if resource.removed]
    uneasy.update(component.name for component in namesakes if component is not None)
    retried = {
        base_name(name.removeprefix(START_RETRIES).partition("#")[0])
        for node in cluster.nodes
        for name in node.attributes
        if name.startswith(START_RETRIES)
    }
    timed = {
        resource.base_id: resource.outermost().id
        for resource in cluster.by_id.values()
        if resource.settings.failure_timeout_ms > 0 or START_RETRY_DELAY in resource.meta or resource.base_id in retried
    }
    if timed:
        for name in _recently_failed(cluster, set(timed)):
            component_of = components.containing(timed[name])
            if component_of is not None:
                uneasy.add(component_of.name)
    return uneasy


def _recently_failed(cluster: Cluster, timed: set[str]) -> set[str]:
    """Return those primitives, among the IDs given in `timed`, that have a fail count or a failed operation."""
    failed: set[str] = set()
    for node in cluster.nodes:
        for attribute in node.attributes:
            for prefix in (FAIL_COUNT, LAST_FAILURE):
                if attribute.startswith(prefix):
                    failed.add(base_name(attribute[len(prefix) :].partition("#")[0]))
    for _, history, _ in cluster.histories:
        name = base_name(history.id)
        if name in timed and any(entry.rc != expected_rc(entry) for entry in history.entries):
            failed.add(name)
    return failed & timed


def _is_device(resource: Resource) -> bool:
    """Return whether a resource is or contains a fence device.

    Such resources are never skipped, because every scheduler run needs to know whether a fence device exists.
    """
    return resource.is_fence_device or any(_is_device(child) for child in resource.children)
