"""Ticket constraints: resources that may only run at the site that holds a ticket.

Source: Pacemaker Explained, "Multi-site clusters".
"""

from __future__ import annotations

from pengine.constants import PROMOTED, STARTED, UNKNOWN
from pengine.document.constraints import TicketDefinition
from pengine.working_set.action_creation import fence_node
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_targets import expand_tags, find_constrained, is_tag, set_of
from pengine.working_set.constraint_types import TicketConstraint
from pengine.working_set.resources import parse_role
from pengine.working_set.score_change_log import ban_everywhere

_POLICIES = frozenset({"fence", "freeze", "demote", "stop"})


def unpack_ticket(cluster: Cluster, definition: TicketDefinition) -> None:
    """Apply a ticket constraint to the resources that it refers to."""
    sets = definition.sets
    if definition.resource is not None:
        if is_tag(cluster, definition.resource):
            sets = (set_of(cluster, definition.resource, role=definition.role),)
        else:
            resource = find_constrained(cluster, definition.id, definition.resource)
            if resource is not None:
                _add(cluster, definition, resource, definition.role)
            return
    for item in expand_tags(cluster, sets):
        for identifier in item.members:
            resource = find_constrained(cluster, definition.id, identifier)
            if resource is not None:
                _add(cluster, definition, resource, item.role)


def _add(cluster: Cluster, definition: TicketDefinition, resource: Resource, role_text: str | None) -> None:
    role = parse_role(role_text)
    if role is None or role == STARTED:
        role = UNKNOWN
    policy = (definition.loss_policy or "").lower()
    if policy == "fence" and not cluster.options.fencing_enabled:
        policy = "stop"
    if policy not in _POLICIES:
        policy = "demote" if role == PROMOTED else "stop"
    constraint = TicketConstraint(definition.id, resource, definition.ticket, policy, role)
    resource.tickets.append(constraint)
    granted, standby = cluster.tickets.get(definition.ticket, (False, False))
    if not granted or standby:
        _apply_loss_policy(cluster, resource, constraint, granted)


def _apply_loss_policy(cluster: Cluster, resource: Resource, constraint: TicketConstraint, granted: bool) -> None:
    """Apply the loss policy of a revoked or standby ticket to a resource and its descendants."""
    if resource.children:
        for child in resource.children:
            _apply_loss_policy(cluster, child, constraint, granted)
        return
    policy, role = constraint.loss_policy, constraint.role
    if granted or not resource.found.running_on:
        if role != PROMOTED or policy == "stop":
            ban_everywhere(cluster, resource, "ticket", constraint.id)
        return
    concerns = role in (UNKNOWN, resource.found.orig_role)
    if policy == "stop" or (policy == "demote" and role != PROMOTED):
        ban_everywhere(cluster, resource, "ticket", constraint.id)
    elif policy == "fence" and concerns:
        ban_everywhere(cluster, resource, "ticket", constraint.id)
        for node in resource.found.running_on:
            if not _is_last_member(cluster, node):
                fence_node(cluster, node, "deadman ticket was lost")
    elif policy == "freeze" and concerns:
        resource.managed = False
        resource.found.blocked = True


def _is_last_member(cluster: Cluster, node: Node) -> bool:
    """Return whether no other member could fence a node. Waiting for its fencing would keep the resource running."""
    return cluster.state.as_run and not any(
        other.online and not other.is_remote_kind for other in cluster.nodes if other is not node
    )
