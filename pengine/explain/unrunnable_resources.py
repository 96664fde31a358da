"""Notices about resources that should run but cannot."""

from __future__ import annotations

from cib.values.scalars import INFINITY
from ipc.status_notices import Notices, state_topic
from pengine.constants import PRIMITIVE, RUNNABLE, STARTED, STOPPED
from pengine.document.cluster_state import ResourceDefinition
from pengine.explain.ban_reasons import freezing_ticket_constraint, is_blocked_multiply_active
from pengine.placement.colocations import this_with_colocations
from pengine.working_set.action_creation import first_action
from pengine.working_set.cluster_model import Cluster, Resource


def unrunnable_notices(cluster: Cluster) -> Notices:
    """Return a notice for each resource that is blocked, or that should be active but cannot start."""
    sentences: Notices = {}
    any_unsupported = any(map(_has_unsupported, cluster.state.resources))
    for resource in cluster.resources:
        _collect(cluster, resource, sentences, any_unsupported)
    return sentences


def _has_unsupported(definition: ResourceDefinition) -> bool:
    return bool(definition.not_run) or any(map(_has_unsupported, definition.children))


def _collect(cluster: Cluster, resource: Resource, sentences: Notices, any_unsupported: bool) -> None:
    for child in resource.children:
        _collect(cluster, child, sentences, any_unsupported)
    if resource.kind != PRIMITIVE or resource.removed or resource.not_run:
        return  # unsupported resources already have a notice
    if resource.found.blocked:
        sentences[f"{resource.id} {_why_blocked(cluster, resource)}"] = state_topic(resource.id)
        return
    if not resource.managed or resource.settings.target_role == STOPPED or _is_surplus(resource):
        return
    if resource.placement.assigned is None:
        if not cluster.options.stop_all_resources:
            partner = _partner_not_run(resource, set()) if any_unsupported else ""
            why = (
                f"it is colocated with {partner}, which needs an unsupported agent class"
                if partner
                else ("no available node is allowed to run it")
            )
            if resource in cluster.awaiting_fencing:
                why = "it may move to another node only after the fencing has succeeded"
            sentences[f"{resource.id} cannot run: {why}"] = state_topic(resource.id)
        return
    if resource.placement.next_role < STARTED or resource.placement.assigned in resource.found.running_on:
        return
    start = first_action(resource, "start", resource.placement.assigned)
    if start is not None and not start.flags & RUNNABLE:
        why = start.reason or "the start is currently blocked"
        sentences[f"{resource.id} cannot start on {resource.placement.assigned.name}: {why}"] = state_topic(resource.id)


def _why_blocked(cluster: Cluster, resource: Resource) -> str:
    """Describe why a resource is blocked: it lost a ticket, is active on several nodes, or has failed."""
    ticket = freezing_ticket_constraint(cluster, resource)
    if ticket is not None:
        return f"is unmanaged because ticket {ticket.ticket} was lost and constraint {ticket.id} has loss-policy=freeze"
    if is_blocked_multiply_active(resource):
        places = ", ".join(node.name for node in resource.found.running_on)
        return f"is active on {places} at once and is blocked. Stop it manually on all but one of these nodes"
    return f"is blocked after a failure. Fix the cause, then run 'crm resource cleanup {resource.base_id}'"


def _partner_not_run(resource: Resource, seen: set[str]) -> str:
    """Return a resource that this one must be colocated with and whose agent class is unsupported, or "" if none."""
    seen.add(resource.id)
    for colocation in this_with_colocations(resource):
        partner = colocation.primary
        if colocation.score < INFINITY or partner.id in seen:
            continue
        if _is_not_run(partner) or _partner_not_run(partner, seen):
            return partner.id
    return ""


def _is_not_run(resource: Resource) -> bool:
    return resource.not_run or (bool(resource.children) and all(_is_not_run(child) for child in resource.children))


def _is_surplus(resource: Resource) -> bool:
    """Return whether a resource may be a spare clone instance, for which being stopped is normal.

    This is true for any resource in a clone, because a clone can have more instances than there are usable nodes.
    """
    return resource.top() is not resource and resource.top().settings.clone_max > 0
