"""Schedule successive versions of a CIB incrementally, skipping the resources that a change cannot affect.

After each run, the settled components are cached (see `pengine.incremental.independent_resource_sets`). A component is
settled if it needs no actions and produces no notices. The next run skips it unless one of its inputs has changed:

- Its resources, constraints and histories are compared by identity, which `ClusterState.apply` preserves. Its fail
  counts, promotion scores and `not-ready` entries are compared by value.
- A change of options, defaults, tags, tickets, configured nodes, quorum or the agents' advice forces a full run. So
  does a ticket's expiry.
- Node states are compared as the run computes them. If nodes have only become unavailable, unaffected components are
  still skipped.
- If node load decided its placement, all other resources must be placed as before.
- With a placement strategy, each run checks that its nodes still have capacity (see
  `pengine.incremental.utilization_accounting`).
- A component that depends on the time or on other node attributes is never cached.

Any other change forces a full run. Property tests with random CIBs and changes check that the result always equals that
of a full run.
"""

from __future__ import annotations

from collections.abc import Collection
from copy import copy

from msgspec.structs import replace

from cib.values.attribute_names import base_name
from pengine.document.cluster_state import ClusterState, NodeStatus
from pengine.incremental.idle_resource_cache import (
    NodeFacts,
    SettledComponent,
    newly_unavailable_nodes,
    node_facts,
    settled_components,
)
from pengine.incremental.independent_resource_sets import Components
from pengine.incremental.resources_in_desired_state import may_skip_settled
from pengine.incremental.state_changes import changed_resources, same_configuration, same_global_inputs
from pengine.incremental.utilization_accounting import capacity_only_decreases
from pengine.scheduler import Outcome, finish
from pengine.status.cluster import read_cluster
from pengine.working_set.cluster_model import Cluster
from pengine.working_set.partial_clone_scheduling import PartialClone
from pengine.working_set.skipped_resources import SkippedResources
from pengine.working_set.ticket_expiry import expired_tickets

_TRIES = 4
"""The maximum number of partial runs before a full run.

A component that loses its capacity is rescheduled, and may displace others in turn.
"""


class IncrementalScheduler:
    """Runs the scheduler on successive states of one CIB, skipping the resources that need no actions.

    Resources are skipped in whole components. A component is a set of resources that are linked by constraints.

    Invariant: every component in `_resting` was in its desired state in the last run. `_nodes` holds that run's node
    states, and `_taken` holds the placement of all other resources.
    """

    def __init__(self) -> None:
        self._last: ClusterState | None = None
        self._components: Components | None = None
        self._settled: dict[str, SettledComponent] = {}
        self._nodes: list[NodeFacts] = []
        self._taken: dict[str, dict[int, int]] = {}
        self._expired: list[str] = []

    @property
    def components(self) -> Components:
        """The most recently scheduled configuration, divided into sets of resources that are linked by constraints."""
        assert self._components is not None
        return self._components

    def branch(self) -> IncrementalScheduler:
        """Return an independent copy, for trying out changes without affecting this scheduler's cache."""
        other = copy(self)
        other._settled = dict(self._settled)  # noqa: SLF001 - the other fields are never mutated in place
        return other

    def decide(self, state: ClusterState, now: int) -> Outcome:
        """Run the scheduler, skipping resources that need no actions. The transition is the same as in a full run.

        The placements, scores and log of score changes in the result omit the skipped resources.
        """
        last, before = self._last, self._components
        self._last = None  # if this run fails, the next one is a full run
        components = before
        if last is None or before is None or not same_configuration(last, state):
            components = Components(state)
        assert components is not None
        awake: set[str] | None = None
        expired = expired_tickets(state, now)
        if last is not None and before is not None and expired == self._expired:
            awake = self._components_to_schedule(before, components, last, state)
        outcome = self._decide_part(state, now, components, awake) if awake is not None else None
        if outcome is None:
            outcome = self._decide_all(state, now, components)
        self._last, self._components, self._expired = state, components, expired
        return outcome

    def _decide_all(self, state: ClusterState, now: int, components: Components) -> Outcome:
        self._settled = {}
        cluster = read_cluster(state, now)
        cluster.left_out = SkippedResources([], components.positions)
        self._nodes = node_facts(cluster)
        outcome = finish(cluster)
        self._remember(cluster, components)
        return outcome

    def _decide_part(
        self, state: ClusterState, now: int, components: Components, awake: set[str], tries: int = _TRIES
    ) -> Outcome | None:
        """Run the scheduler on only some components (sets of resources linked by constraints), whose names are in
        `awake`.

        Return None if a full scheduler run turns out to be necessary.
        """
        resting = {name: rest for name, rest in self._settled.items() if name not in awake}
        if not resting:
            return None
        cluster = self._read_part(state, now, components, resting)
        nodes = node_facts(cluster)
        if nodes != self._nodes:
            gone = newly_unavailable_nodes(self._nodes, nodes)
            if gone is None or not any(node.can_be_probed() for node in nodes):
                return None  # with no reachable node, instances stop in a different order
            fencing = cluster.options.fencing_enabled
            later = {name: rest.without(gone, fencing=fencing) for name, rest in resting.items()}
            # These resources were settled and are unchanged, so their parameter digests need no new check.
            confirmed = {name for rest in resting.values() for name in rest.component.primitives}
            resting = {name: rest for name, rest in later.items() if rest is not None}
            cluster = self._read_part(state, now, components, resting, confirmed)
            # The histories that were just read may be a reason to fence the unavailable nodes.
            nodes = node_facts(cluster)
            still_gone = newly_unavailable_nodes(self._nodes, nodes)
            if not resting or still_gone is None or [one.name for one in still_gone] != [one.name for one in gone]:
                return None
        left_out = [one for rest in resting.values() for one in rest.left_out]
        cluster.left_out = SkippedResources(left_out, components.positions)
        outcome = finish(cluster)
        if any(node.online and not before.online for node, before in zip(cluster.nodes, nodes, strict=False)):
            return None  # a remote or guest node is starting, so all resources must be probed there
        if cluster.options.placement_strategy != "default" and not (
            may_skip_settled(cluster) and capacity_only_decreases(cluster)
        ):
            return None
        if crowded := cluster.left_out.crowded:
            woken = {name for name, rest in resting.items() if any(one.name in crowded for one in rest.left_out)}
            return self._decide_part(state, now, components, awake | woken, tries - 1) if tries > 1 else None
        if any(rest.by_load for rest in resting.values()):
            # Compare the placement of the rescheduled resources with their placement in the previous run.
            before = dict(self._taken)
            for name, rest in self._settled.items():
                if name not in resting:
                    before.update({one.name: one.taken for one in rest.left_out})
            if _nonempty_placements(before) != _nonempty_placements(cluster.taken):
                return None
        self._settled, self._nodes = resting, nodes
        self._remember(cluster, components)
        return outcome

    def _read_part(
        self,
        state: ClusterState,
        now: int,
        components: Components,
        resting: dict[str, SettledComponent],
        confirmed: Collection[str] = (),
    ) -> Cluster:
        """Build the scheduler's cluster model for an incremental run, leaving out the resources that need no actions.

        If only some instances of a clone must stop, the model contains just those instances.
        """
        part = _partial_state(state, components, resting, self._nodes)
        departures = _departures(state, resting, self._nodes)
        cluster = read_cluster(part, now, departures=departures, confirmed=confirmed)
        cluster.whole_state = state
        return cluster

    def _components_to_schedule(
        self, before: Components, components: Components, last: ClusterState, state: ClusterState
    ) -> set[str] | None:
        """Return the sets of linked resources that have changed or still need actions, or None if a full run is
        required.
        """
        if components.ambiguous or not same_global_inputs(last, state):
            return None
        awake: set[str] = set()
        if components is before:
            awake.update(name for name in components.all if name not in self._settled)
        else:
            if not before.same_global_constraints(components) or any(rest.by_load for rest in self._settled.values()):
                return None
            awake.update(name for name in self._settled if name not in components.all)
            for name, component in components.all.items():
                rest = self._settled.get(name)
                if rest is None or not rest.component.same_as(component):
                    awake.add(name)
        for old, new in zip(last.node_status, state.node_status, strict=True):
            if old is new:
                continue
            names = changed_resources(old, new)
            if names is None:
                return None
            index = next((node.index for node in self._nodes if node.name == new.name), -1)
            found = [components.containing(name) for name in names]
            known: set[str] | None = None
            for name in {component.name for component in found if component is not None}:
                rest = self._settled.get(name)
                if rest is not None and index in rest.leaving:
                    known = {base_name(history.id) for history in new.resources} if known is None else known
                    if known.isdisjoint(rest.component.primitives):
                        self._settled[name] = rest.released(index)
                        continue
                awake.add(name)
        return awake

    def _remember(self, cluster: Cluster, components: Components) -> None:
        """Cache the sets of linked resources that need no actions, and record the placement of all other resources."""
        found = settled_components(cluster, components, self._settled, self._nodes)
        self._settled.update(found)
        resting = {one.name for rest in found.values() for one in rest.left_out}
        self._taken = {name: taken for name, taken in cluster.taken.items() if name not in resting}


def _partial_state(
    state: ClusterState, components: Components, resting: dict[str, SettledComponent], nodes: list[NodeFacts]
) -> ClusterState:
    """Return a copy of the cluster state without the resources that this scheduler run can skip."""
    asleep: set[str] = set()
    outermost: set[str] = set()
    leaving: dict[str, set[str]] = {}
    """For each node name, the cloned primitives that must be stopped or promoted there."""
    names = {node.index: node.name for node in nodes}
    present = set[str]()
    for name, rest in resting.items():
        asleep |= rest.component.primitives
        if rest.moving:
            present.add(name)
            for index in rest.moving:
                leaving.setdefault(names[index], set()).update(rest.component.primitives)
        else:
            outermost.update(definition.id for definition in rest.component.resources)
    return ClusterState(
        source=None,
        attributes=state.attributes,
        options=state.options,
        nodes=state.nodes,
        resources=tuple(definition for definition in state.resources if definition.id not in outermost),
        constraints=tuple(
            item
            for item, component in components.constraints
            if component is None or component not in resting or component in present
        ),
        tags=state.tags,
        resource_defaults=state.resource_defaults,
        operation_defaults=state.operation_defaults,
        tickets=state.tickets,
        node_status=tuple(
            _without(status, asleep - leaving[status.name] if status.name in leaving else asleep)
            for status in state.node_status
        ),
        zone=state.zone,
        any_unfencing=state.any_unfencing,
        halts_before_takeover=state.halts_before_takeover,
        told=state.told,
        as_run=state.as_run,
        advice=state.advice,
    )


def _without(status: NodeStatus, asleep: set[str]) -> NodeStatus:
    resources = tuple(
        history
        for history in status.resources
        if history.id not in asleep and (":" not in history.id or base_name(history.id) not in asleep)
    )
    return replace(status, resources=resources)


def _departures(
    state: ClusterState, resting: dict[str, SettledComponent], nodes: list[NodeFacts]
) -> dict[str, PartialClone]:
    """Return the clone instances that must be stopped or promoted, keyed by clone ID.

    This covers the clones whose other instances an incremental scheduler run can skip.
    """
    indices = {node.name: node.index for node in nodes}
    order = [indices[status.name] for status in state.node_status if status.name in indices]
    return {rest.left_out[0].name: rest.departure(order) for rest in resting.values() if rest.moving}


def _nonempty_placements(taken: dict[str, dict[int, int]]) -> dict[str, dict[int, int]]:
    return {name: places for name, places in taken.items() if places}
