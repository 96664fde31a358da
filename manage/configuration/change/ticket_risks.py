"""Finds the changes that are unsafe because of the time limits of booth's tickets."""

from __future__ import annotations

import math
import shlex
from collections.abc import Callable, Iterator

from cib.checking.ordering_loops import started_before
from cib.configuration import cluster_options
from cib.document import Document
from cib.values.ticket_leases import BOOTH_AGENT
from cib.values.validation_reports import Report
from manage.common.suggested_fix import advise
from manage.configuration.change.stopping import without_temporary_stops
from manage.configuration.editing.working_copy import WorkingCopy
from manage.geo_tickets.booth_leases import acquire_after_ms
from manage.geo_tickets.tickets import tickets
from manage.health.findings.health_finding import WRONG, Finding
from manage.state.command_outcomes.prediction import PredictedEffects
from pengine.constants import PRIMITIVE, PROMOTED
from pengine.document.cluster_state import ClusterState
from pengine.document.constraints import TicketDefinition
from pengine.placement.tickets import unpack_ticket
from pengine.status.cluster import read_cluster
from pengine.working_set.cluster_model import Cluster, Resource
from pengine.working_set.constraint_types import TicketConstraint
from pengine.working_set.operation_settings import find_operation, operation_meta
from pengine.working_set.ticket_expiry import lease_ends


def overlap_errors(change: WorkingCopy, effects: PredictedEffects) -> list[Report]:
    """Return an error for each ticket that another site could take before this site has ended its resources.

    A change is accepted if it does not make that time longer.
    """
    reports = []
    for ticket in tickets(change.cib):
        if (limit_ms := acquire_after_ms(ticket)) is None:
            continue
        needed_ms = _release_ms(change, _model(effects.changed.state, effects.at, ticket))
        if needed_ms <= limit_ms:
            continue
        earlier = _model(effects.unchanged.state, effects.at, ticket)
        if needed_ms > _release_ms(WorkingCopy(change.base), earlier):
            text = (
                f"after the loss of ticket {ticket}, its resources may need {needed_ms // 1000}s to end, but another "
                f"site can start them after {limit_ms // 1000}s. Raise acquire-after in booth's configuration on all "
                "machines, or shorten the timeouts"
            )
            reports.append(Report("ticket.overlap", "error", text))
    return reports


def about_overlaps(document: Document, model: Callable[[], Cluster]) -> Iterator[Finding]:
    """Yield a finding for each ticket that already has the fault which `overlap_errors` rejects.

    An edit of booth's file or a new default timeout causes the fault without a change of the configuration.
    """
    if document.root.find("configuration/constraints/rsc_ticket") is None:
        return
    copy, cluster = WorkingCopy(document.root), model()
    for ticket in tickets(copy.cib):
        if (limit_ms := acquire_after_ms(ticket)) is None:
            continue
        if (needed_ms := _release_ms(copy, _model(cluster.state, cluster.now, ticket))) > limit_ms:
            seconds = math.ceil(needed_ms / 1000)
            yield Finding.of(
                WRONG,
                "tickets.overlap",
                f"the resources of ticket {ticket} can run at two sites",
                f"they may need {seconds}s to end, but another site can start them after {limit_ms // 1000}s",
                remedy=advise(f"Set acquire-after to at least {seconds} in booth's configuration on all machines"),
                facts={"id": ticket},
            )


def expiry_errors(change: WorkingCopy, effects: PredictedEffects) -> list[Report]:
    """Return an error for each ticket whose expiry would get nodes fenced, if a change stops booth for good."""
    booths = [each.get("id", "") for each in change.base.iter("primitive") if each.get("type") == BOOTH_AGENT]
    stopped = [each for each in booths if effects.states_before.running_on(each)]
    remaining = (each.get("id", "") for each in change.cib.iter("primitive") if each.get("type") == BOOTH_AGENT)
    if not stopped or any(map(effects.states_after.running_on, remaining)) or without_temporary_stops(change.cib)[1]:
        return []
    reports, state = [], effects.changed.final_state
    for ticket in lease_ends(state):
        dependents = _dependents(_model(state, effects.at, ticket))
        fenced = {
            node.name for each, rule in dependents if rule.loss_policy == "fence" for node in each.found.running_on
        }
        if fenced:
            text = (
                f"after this change, booth would not renew ticket {ticket}, and the cluster would fence "
                f"{', '.join(sorted(fenced))} when the ticket expires. "
                f"Run 'crm site ticket standby {shlex.quote(ticket)}' first, or use 'crm -F' for a brief stop"
            )
            reports.append(Report("node.fenced", "error", text))
    return reports


def _model(state: ClusterState, at: int, ticket: str) -> Cluster:
    """Return the scheduler's model with the constraints of one ticket."""
    cluster = read_cluster(state, at)
    for each in state.constraints:
        if isinstance(each, TicketDefinition) and each.ticket == ticket:
            unpack_ticket(cluster, each)
    return cluster


def _dependents(cluster: Cluster) -> list[tuple[Resource, TicketConstraint]]:
    """Return each primitive that needs a ticket, with its constraint."""
    found = []
    for primitive in (each for each in cluster.by_id.values() if each.kind == PRIMITIVE):
        holder: Resource | None = primitive
        while holder is not None:
            found += [(primitive, constraint) for constraint in holder.tickets]
            holder = holder.parent
    return found


def _release_ms(copy: WorkingCopy, cluster: Cluster) -> int:
    """Return the longest chain of demote and stop timeouts after the loss of a ticket, plus one fencing.

    `loss-policy=freeze` asks for the resource to keep running, so it does not count.
    """
    primitives = {each.base_id: each for each in cluster.by_id.values() if each.kind == PRIMITIVE}
    configured = primitives.keys() & copy.names("primitive")
    rules = [(each.base_id, rule) for each, rule in _dependents(cluster) if rule.loss_policy != "freeze"]
    options = cluster_options(copy.document)
    fencing_ms = options.stonith_timeout_ms if rules and options.stonith_enabled else 0
    ending = {name: rule for name, rule in rules if rule.loss_policy != "fence" and name in configured}
    resources, constraints = copy.root.find("resources"), copy.root.find("constraints")
    if not ending or resources is None or constraints is None:
        return fencing_ms
    stops_first: dict[str, set[str]] = {name: set() for name in configured}
    for earlier, later in started_before(resources, constraints, copy.root.find("tags"), configured):
        if earlier in configured and earlier != later:
            stops_first[earlier].add(later)
    affected = set(ending).union(*(stops_first[name] for name in ending))
    ended_ms: dict[str, int] = {}
    # The sets are transitive, so this order visits a resource after all resources that stop before it.
    for name in sorted(affected, key=lambda each: len(stops_first[each])):
        is_only_demoted = name in ending and (ending[name].loss_policy, ending[name].role) == ("demote", PROMOTED)
        own_ms = _timeout_ms(cluster, primitives[name], "demote") if primitives[name].top().settings.promotable else 0
        own_ms += 0 if is_only_demoted else _timeout_ms(cluster, primitives[name], "stop")
        ended_ms[name] = own_ms + max((ended_ms.get(each, 0) for each in stops_first[name]), default=0)
    return max(ended_ms.values()) + fencing_ms


def _timeout_ms(cluster: Cluster, resource: Resource, task: str) -> int:
    return int(operation_meta(cluster, resource, task, 0, find_operation(resource, task, 0, True), None)["timeout"])
