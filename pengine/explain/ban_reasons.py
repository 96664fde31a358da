"""Explain why a resource cannot run on a node, from the node's state and the recorded score changes."""

from __future__ import annotations

from cib.values.attribute_names import base_name
from cib.values.scalars import MINUS_INFINITY
from cib.values.state_owners import standby_owner
from cib.values.ticket_leases import BOOTH_AGENT
from pengine.constants import ABSENT, IN_GRAPH, MULTIPLE_BLOCK, PROMOTED, ROLE_NAMES, STOPPED, UNKNOWN
from pengine.document.cluster_state import HistoryEntry
from pengine.explain.explanation_types import Reason
from pengine.placement.colocations import this_with_colocations, with_this_colocations
from pengine.placement.node_ranking import assigned_nodes
from pengine.status.resource_state import is_multiply_active
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import Colocation, TicketConstraint
from pengine.working_set.score_change_log import Contribution
from pengine.working_set.ticket_expiry import expired_tickets

_HISTORY = frozenset(
    {
        "not-installed",
        "hard-error",
        "fatal-error",
        "stop-failure",
        "on-fail",
        "masked-probe-failure",
        "inconclusive-probe",
    }
)
_CLUSTER_WIDE = frozenset({"target-role", "clone-max", "not-run"})
"""Bans that apply to all nodes. They are reported once, not per node."""
STRUCTURAL = frozenset({"container", "remote", "bundle", "not-considered"})
"""Bans that follow from the type of resource, so that users would not expect it on the node."""


def unmanaged_ancestor(resource: Resource) -> str:
    """Return the ID of the resource on which `is-managed` must be set to make an unmanaged resource managed again.

    This is its outermost unmanaged group, clone or bundle, or else the resource itself.
    """
    while resource.parent is not None and not resource.parent.managed:
        resource = resource.parent
    return resource.base_id


def awaited_target(cluster: Cluster, resource: Resource) -> Reason | None:
    """Return the reason if a resource is unmanaged only until the target of its live migration rejoins."""
    target = cluster.awaited_targets.get(resource.id)
    if target is None:
        return None
    return Reason("target-pending" if target.pending else "target-lost", resource.base_id, node=target.name)


def effective_contributions(rows: list[Contribution]) -> list[Contribution]:
    """Return the recorded changes to a resource's node scores, omitting those that the scheduler later rolled back."""
    kept: list[Contribution] = []
    by_node: dict[str, list[Contribution]] = {}
    for row in rows:
        line = by_node.setdefault(row.node, [])
        if row.source == "rollback":
            while line and line[-1].result != row.result:
                kept.remove(line.pop())
            continue
        line.append(row)
        kept.append(row)
    return kept


def is_fenced(cluster: Cluster, node: Node) -> bool:
    """Return whether the transition fences a node."""
    fencings = (action for action in cluster.actions if action.task == "stonith" and action.flags & IN_GRAPH)
    return any(action.node is node and action.meta.get("stonith_action") != "on" for action in fencings)


def node_state(cluster: Cluster, node: Node) -> Reason | None:
    """Return the reason why a node cannot run any resources, or None if it is available."""
    kind = ""
    subject = ""
    if node.unclean:
        kind = "unclean-fenced" if is_fenced(cluster, node) else "unclean"
    elif not node.online and (why := node.status_attributes.get("absent")):
        return Reason("absent", detail=why, node=node.name)
    elif node.is_remote_kind and not node.online:
        kind = "unconnected" if node.connection is not None else "without-connection"
        subject = node.connection.id if node.connection is not None else ""
    elif not node.online:
        kind = "offline"
    elif node.shutdown:
        kind = "shutdown"
    elif node.pending:
        kind = "pending"
    elif node.standby_on_fail:
        kind = "standby-on-fail"
    elif node.standby:
        procedure, subject = standby_owner(node.name, {each.name: each.attributes for each in cluster.nodes}) or (
            "",
            "",
        )
        return Reason("standby", subject, detail=procedure, node=node.name)
    elif node.maintenance:
        kind = "node-maintenance"
    return Reason(kind, subject, node=node.name) if kind else None


def obstacles(cluster: Cluster, resource: Resource, node: Node, rows: list[Contribution]) -> list[Reason]:
    """Return all reasons why a resource cannot run on a node.

    `rows` lists the changes made to its score on that node.
    """
    found: list[Reason] = []
    state = node_state(cluster, node)
    if state is not None and not (node.is_guest and node.online):
        found.append(state)
    score = resource.placement.allowed.scores[node.index]
    if score == ABSENT:
        kind = "not-considered" if cluster.options.symmetric else "not-allowed"
        return [*found, Reason(kind, node=node.name)]
    for row in rows:
        if row.amount > MINUS_INFINITY or row.source in _CLUSTER_WIDE:
            continue
        if row.source in ("node", "dependent") and state is not None:
            continue  # the state of the node excludes the dependents too; they are not at fault
        for reason in _contribution_reasons(cluster, resource, node, row):
            if reason not in found:
                found.append(reason)
    if any(reason.kind in _HISTORY for reason in found):
        # The specific error is already reported, so the fail count adds no information.
        found = [reason for reason in found if reason.kind not in ("failed-there", "migration-threshold")]
    if MINUS_INFINITY < score < 0 and not found:
        found.append(Reason("negative", detail=str(score), node=node.name))
    return found


def _contribution_reasons(cluster: Cluster, resource: Resource, node: Node, row: Contribution) -> list[Reason]:
    name = node.name
    if row.source == "location":
        if row.constraint.startswith("health-"):
            return [Reason("health", constraint=row.constraint, node=name)]
        kind = "moved-away" if row.constraint.startswith("cli-ban-") else "location"
        return [Reason(kind, constraint=row.constraint, node=name)]
    if row.source == "ticket":
        ticket = next((item.ticket for item in tickets_of(resource) if item.id == row.constraint), "")
        return [ticket_reason(cluster, ticket, row.constraint, "ticket", name)]
    if row.source == "colocation":
        return [_with_primary(resource, node, row.constraint)]
    if row.source == "dependent":
        other = next((item.dependent for item in with_this_colocations(resource) if item.id == row.constraint), None)
        return [Reason("dependent", other.id if other is not None else "", row.constraint, node=name)]
    if row.source == "clone":
        return _clone_reasons(cluster, resource, node, row.constraint)
    if row.source == "utilization":
        return [Reason("utilization", detail=_capacity_shortfall(resource, node), node=name)]
    if row.source == "migration-threshold":
        last = _last_failure(cluster, resource, node)
        if last is None:
            return [Reason("migration-threshold", resource.base_id, detail=row.constraint, node=name)]
        return [Reason("failed-there", resource.base_id, last.task, row.constraint, name, last.exit_reason or "")]
    if row.source == "shutdown-lock":
        return [Reason("shutdown-lock", row.constraint, node=name)]
    if row.source == "fatal-error":  # a failure on one node bans the resource from all
        node = next((each.node for each in cluster.failed_operations if each.entry.id == row.constraint), node)
    if row.source in _HISTORY:
        said = exit_reason(cluster, row.constraint, node)
        return [Reason(row.source, resource.base_id, row.constraint, said, node.name)]
    return [Reason(row.source, row.constraint, row.constraint, node=name)]


def ticket_reason(cluster: Cluster, ticket: str, constraint: str, if_revoked: str, node: str = "") -> Reason:
    """Return why a ticket does not let resources run. `if_revoked` is the reason code for a revoked ticket."""
    if ticket not in expired_tickets(cluster.state, cluster.now):
        kind = "ticket-standby" if cluster.tickets.get(ticket) == (True, True) else if_revoked
        return Reason(kind, ticket, constraint, node=node)
    for each in cluster.by_id.values():
        if each.type == BOOTH_AGENT and each.settings.target_role == STOPPED:
            return Reason("ticket-booth-stopped", ticket, constraint, detail=each.outermost().id, node=node)
    return Reason("ticket-expired", ticket, constraint, node=node)


def tickets_of(resource: Resource) -> list[TicketConstraint]:
    """Return the ticket constraints of a resource and its ancestors."""
    found = list(resource.tickets)
    parent = resource.parent
    while parent is not None:
        found += parent.tickets
        parent = parent.parent
    return found


def freezing_ticket_constraint(cluster: Cluster, resource: Resource) -> TicketConstraint | None:
    """Return the constraint that freezes a resource because its ticket was lost, or None."""
    for constraint in tickets_of(resource):
        granted, _ = cluster.tickets.get(constraint.ticket, (False, False))
        if constraint.loss_policy == "freeze" and not granted:
            return constraint
    return None


def withheld_promotion(cluster: Cluster, resource: Resource) -> TicketConstraint | None:
    """Return the ticket constraint that currently prevents promotion but lets the instances run, or None."""
    for constraint in tickets_of(resource):
        granted, standby = cluster.tickets.get(constraint.ticket, (False, False))
        if constraint.role == PROMOTED and constraint.loss_policy != "stop" and (not granted or standby):
            return constraint
    return None


def why_not_run(resource: Resource) -> str:
    """Return why the agent class of a resource or of an ancestor is unsupported, or "" if it is supported."""
    current: Resource | None = resource
    while current is not None:
        if current.definition.not_run:
            return current.definition.not_run
        current = current.parent
    return ""


def is_blocked_multiply_active(resource: Resource) -> bool:
    """Return whether a resource is blocked because it is multiply active and has multiple-active=block."""
    return is_multiply_active(resource) and resource.settings.multiple_active == MULTIPLE_BLOCK


def exit_reason(cluster: Cluster, operation: str, node: Node) -> str:
    """Return the agent's exit reason for a failed operation, or ""."""
    for failed in cluster.failed_operations:
        if failed.entry.id == operation and failed.node is node and failed.entry.exit_reason:
            return failed.entry.exit_reason
    return ""


def _last_failure(cluster: Cluster, resource: Resource, node: Node) -> HistoryEntry | None:
    failures = [
        failed.entry
        for failed in cluster.failed_operations
        if failed.node is node
        and (
            failed.resource_id in (resource.id, resource.base_id, resource.history_id)
            # The instances of an anonymous clone share one fail count on a node.
            or (not resource.settings.unique and base_name(failed.resource_id) == resource.base_id)
        )
    ]
    return max(failures, key=lambda entry: entry.last_change or 0, default=None)


def _with_primary(resource: Resource, node: Node, identifier: str) -> Reason:
    colocation = next((item for item in this_with_colocations(resource) if item.id == identifier), None)
    if colocation is None:
        return Reason("colocation", constraint=identifier, node=node.name)
    places = colocated_places(colocation)
    subject = colocation.primary.id
    if colocation.score < 0:
        return Reason("apart", subject, identifier, node=node.name)
    if not colocation.explicit:
        identifier = ""
    if not places:
        kind = "with-nowhere-role" if colocation.primary_role != UNKNOWN else "with-nowhere"
        return Reason(kind, subject, identifier, ROLE_NAMES[colocation.primary_role], node.name)
    if node.name in places:
        return Reason("with-instance", subject, identifier, node=node.name)
    return Reason("with-elsewhere", subject, identifier, ", ".join(places), node.name)


def colocated_places(colocation: Colocation) -> list[str]:
    """Return the names of the nodes on which a colocation's `with-rsc` resource will run in the required role."""
    primary, role = colocation.primary, colocation.primary_role
    if role == UNKNOWN:
        return [node.name for node in assigned_nodes(primary)]
    return [
        node.name
        for part in (primary.children or [primary])
        for node in assigned_nodes(part)
        if part.placement.next_role == role
    ]


def _clone_reasons(cluster: Cluster, resource: Resource, node: Node, clone_id: str) -> list[Reason]:
    """Return the reasons at clone level why an instance cannot run on a node, such as a ban or an instance limit."""
    if not node.available():
        return []
    clone = cluster.by_id.get(clone_id)
    if clone is None:
        return []
    withheld = withheld_promotion(cluster, clone)
    rows = effective_contributions(cluster.ledger.explain(clone.id, node.name))
    if withheld is not None:
        rows = [row for row in rows if row.constraint != withheld.id]
    if clone.placement.allowed.scores[node.index] < 0 and (withheld is None or (rows and rows[-1].result < 0)):
        return obstacles(cluster, clone, node, rows)
    there = [item.id for item in clone.instances() if item is not resource and node in assigned_nodes(item)]
    if not there:
        return [Reason("clone-taken", clone.id, node=node.name)]
    return [Reason("clone-full", clone.id, detail=", ".join(there), node=node.name)]


def _capacity_shortfall(resource: Resource, node: Node) -> str:
    """Describe the utilization attributes for which a node has too little free capacity for a resource."""
    return ", ".join(
        f"{name}: needs {value}, has {max(0, node.utilization.get(name, 0))}"
        for name, value in resource.utilization.items()
        if node.utilization.get(name, 0) < value
    )
