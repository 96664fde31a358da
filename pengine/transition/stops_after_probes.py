"""Makes the stop of a healthy resource wait for the probes of the resources that it depends on.

A resource without history counts as stopped and unpromoted until it is probed, for example after a refresh. The plan
for its dependents rests on that assumption. A probe that finds the resource running aborts the transition, so a stop
that waits for the probe is never executed needlessly.

Pacemaker has such orderings only along mandatory start-then-start constraints (`probe_orderings`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from pengine.constants import IN_GRAPH, MIGRATION_ABORT, ORDERED, PSEUDO, STOPPED, UNPROMOTED
from pengine.graph import Synapse
from pengine.working_set.action_creation import task_of
from pengine.working_set.cluster_model import Action, Cluster, Edge, Resource

_INTERRUPTIONS = frozenset({"stop", "demote", "migrate_to"})
_ACTIVATIONS = frozenset({"start", "promote"})


def with_stops_after_probes(cluster: Cluster, synapses: list[Synapse]) -> list[Synapse]:
    """Return the transition's actions, changed so that each stop waits for any probe that could make the stop
    unnecessary.

    To avoid an ordering loop, a probe is ignored if it must itself wait for one of these stops.
    """
    operations = [each for each in cluster.actions if each.flags & IN_GRAPH and not each.flags & PSEUDO]
    probes = [each for each in operations if each.task == "monitor" and not each.interval_ms]
    stops = [each for each in operations if each.task in _INTERRUPTIONS]
    if not (probes and stops and (cluster.quorate or cluster.quorum_policy == "ignore")):
        return synapses
    inputs = {each.actions[0].id: each.inputs for each in synapses}
    urgent = closure((each.id for each in stops if _is_urgent(cluster, each)), lambda key: inputs.get(key, ()))
    stops = [each for each in stops if each.id not in urgent]
    probes_of: dict[Resource | Action, list[Action]] = {}
    for probe in _independent(probes, stops, inputs):
        probes_of.setdefault(_subject(probe), []).append(probe)
    dependencies = _dependencies(cluster)
    for stop in stops:
        related = closure((_subject(stop),), lambda each: dependencies.get(each, ()))
        known = set(inputs[stop.id])
        added = [probe for each in probes_of.keys() & related for probe in probes_of[each] if probe.id not in known]
        for probe in sorted(added, key=lambda each: each.id):
            edge = Edge(probe, ORDERED)
            edge.in_graph = True
            stop.before.append(edge)
        inputs[stop.id] = tuple(sorted(known.union(each.id for each in added)))
    return [replace(each, inputs=inputs[each.actions[0].id]) for each in synapses]


def _is_urgent(cluster: Cluster, stop: Action) -> bool:
    """Return whether a stop is required regardless of the result of any probe."""
    return (stop.resource is not None and stop.resource.found.failed) or is_requested(cluster, stop)


def is_requested(cluster: Cluster, stop: Action) -> bool:
    """Return whether the configuration, a ticket, a finished migration or the state of its node demands a stop."""
    resource, node = stop.resource, stop.node
    assert resource is not None
    assert node is not None
    tickets = (*resource.tickets, *resource.outermost().tickets)
    return (
        resource.outermost().removed
        or resource.settings.target_role in (STOPPED, UNPROMOTED)
        or bool(stop.flags & MIGRATION_ABORT)
        or node.standby
        or (node.shutdown and not node.is_guest)
        or any(cluster.tickets.get(each.ticket) != (True, False) for each in tickets)
    )


def _independent(probes: list[Action], stops: list[Action], inputs: dict[int, tuple[int, ...]]) -> list[Action]:
    """Return the probes that do not have to wait for any action in `stops`, or for an action that is not in the
    transition.
    """
    successors: dict[int, list[int]] = {}
    for key, needed in inputs.items():
        for each in needed:
            successors.setdefault(each, []).append(key)
    obstacles = (*(each.id for each in stops), *(successors.keys() - inputs.keys()))
    blocked = closure(obstacles, lambda key: successors.get(key, ()))
    return [each for each in probes if each.id not in blocked]


def _subject(action: Action) -> Resource | Action:
    return action if action.resource is None else action.resource.outermost()


def _dependencies(cluster: Cluster) -> dict[Resource | Action, set[Resource | Action]]:
    """Map each top-level resource to the resources whose state directly affects which actions it needs.

    With `require-all=false` or `clone-min`, the dependency goes through a pseudo-action, which also appears in the map.
    """
    found: dict[Resource | Action, set[Resource | Action]] = {}
    for colocation in cluster.colocations:
        dependent, primary = colocation.dependent.outermost(), colocation.primary.outermost()
        found.setdefault(dependent, set()).add(primary)
        found.setdefault(primary, set()).add(dependent)
    for wish in cluster.ordering_requests:
        first = _activated(wish.first_resource, wish.first_key, wish.first)
        then = _activated(wish.then_resource, wish.then_key, wish.then)
        if first is not None and then is not None:
            found.setdefault(then, set()).add(first)
    for node in cluster.nodes:
        if node.connection is not None:
            for resource in node.running:
                found.setdefault(resource.outermost(), set()).add(node.connection.outermost())
    return found


def _activated(resource: Resource | None, key: str, action: Action | None) -> Resource | Action | None:
    """Return the top-level resource that an ordering's `first` or `then` action starts or promotes.

    If that action is the pseudo-action that implements `require-all=false` or `clone-min`, return the action itself.
    For any other action, return None.
    """
    if resource is None:
        return action if action is not None and action.required_before else None
    return resource.outermost() if task_of(key) in _ACTIVATIONS else None


def closure[T](seeds: Iterable[T], neighbours: Callable[[T], Iterable[T]]) -> set[T]:
    """Return all vertices that are reachable from `seeds`, including the seeds."""
    found = set(seeds)
    waiting = list(found)
    while waiting:
        new = set(neighbours(waiting.pop())) - found
        found |= new
        waiting += new
    return found
