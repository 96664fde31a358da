"""Decides whether a change can alter the outcome of a node failure, so that the simulation is needed.

Only differences that are known to be irrelevant are ignored. Any other difference counts, including one in a field
that is added to the scheduler's input later.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC

from msgspec.structs import replace

from cib.tree.xml import finder, to_line
from cib.values.attribute_names import FailureName, base_name
from cib.values.version import VERSION_ATTRIBUTES
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.simulation.cluster_plan import ClusterPlan
from pengine.document.cluster_state import EMPTY_BLOCK, ClusterState, ResourceDefinition

_RUNNING = (0, 8)
"""The exit codes of a probe for a running and for a promoted resource."""
_PARAMETER_RULES = finder("configuration//expression[@value-source='param']")
_TOPOLOGY = finder("configuration/fencing-topology")


def can_affect_failover(effects: PredictedEffects) -> bool:
    """Return False only if every node failure leaves the same services down with and without a change.

    That is the case if the change edits only parameters, descriptions, operation timeouts, alerts or ACLs, and if it
    at most restarts resources on their nodes. Raises CibError.
    """
    if effects.cancelled or not all(step.is_in_place for step in effects.steps):
        return True
    old, new = effects.unchanged, effects.changed
    if _configuration(old) != _configuration(new) or old.state.node_status != new.state.node_status:
        return True
    # A new parameter or a restart can clear failures, which exclude nodes.
    pairs = zip(_members(old.state.resources), _members(new.state.resources), strict=True)
    edited = {name for (name, before), (_, after) in pairs if before != after}
    return not _failed(old.state).isdisjoint({*edited, *(base_name(step.subject) for step in effects.steps)})


def _configuration(plan: ClusterPlan) -> tuple[ClusterState, list[str]]:
    """Return the parts of a configuration that can affect a failover."""
    state = plan.state
    reads_parameters = bool(_PARAMETER_RULES(plan.cib))
    resources = tuple(
        top if reads_parameters or _is_infrastructure(top) else _without_agent_settings(top) for top in state.resources
    )
    attributes = {name: value for name, value in state.attributes.items() if name not in VERSION_ATTRIBUTES}
    reduced = replace(state, source=None, attributes=attributes, resources=resources, node_status=(), zone=UTC)
    return reduced, [to_line(each) for each in _TOPOLOGY(plan.cib)]


def _is_infrastructure(resource: ResourceDefinition) -> bool:
    """Return whether a resource fences or connects a node. The cluster itself reads its parameters."""
    is_node = resource.type == "remote" or resource.guest is not None or resource.bundle is not None
    return is_node or resource.standard == "stonith" or any(map(_is_infrastructure, resource.children))


def _without_agent_settings(resource: ResourceDefinition) -> ResourceDefinition:
    operations = (replace(each, attributes=_without(each.attributes, "timeout")) for each in resource.operations)
    return replace(
        resource,
        attributes=_without(resource.attributes, "description"),
        parameters=EMPTY_BLOCK,
        operations=tuple(operations),
        children=tuple(map(_without_agent_settings, resource.children)),
    )


def _without(attributes: dict[str, str], name: str) -> dict[str, str]:
    return {key: value for key, value in attributes.items() if key != name}


def _members(resources: tuple[ResourceDefinition, ...]) -> Iterator[tuple[str, ResourceDefinition]]:
    """Yield the ID of each resource with its top-level resource, from which it inherits parameters."""
    for top in resources:
        members = [top]
        for each in members:  # The loop appends to this list.
            members += each.children
            yield each.id, top


def _failed(state: ClusterState) -> set[str]:
    """Return the resources that have a fail count or an unexpected operation result."""
    names = (name for node in state.node_status for each in node.transient.sets for name, _ in each.pairs)
    found = {failure.resource for name in names if (failure := FailureName.parse(name))}
    for history in (each for node in state.node_status for each in node.resources):
        # A probe that finds a resource running is also recorded as a failure.
        failures = (each for each in history.entries if each.id.endswith("_last_failure_0"))
        if any(each.interval_ms or each.task != "monitor" or each.rc not in _RUNNING for each in failures):
            found.add(history.id)
    return set(map(base_name, found))
