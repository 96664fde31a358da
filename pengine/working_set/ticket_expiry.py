"""Treat an expired booth ticket as revoked. These rules apply only with `ClusterState.as_run`.

Booth revokes an expired ticket only while boothd runs at this site, but another site takes the ticket in any case.
"""

from __future__ import annotations

from cib.values.ticket_leases import lease_end
from ipc.status_notices import Topic
from pengine.document.cluster_state import ClusterState
from pengine.working_set.cluster_model import Cluster


def lease_ends(state: ClusterState) -> dict[str, int]:
    """Return the expiry time of each granted ticket that has one."""
    tickets = state.tickets if state.as_run else ()
    return {each.id: end for each in tickets if (end := lease_end(each.attributes)) is not None}


def expired_tickets(state: ClusterState, now: int) -> list[str]:
    """Return the tickets that are recorded as granted but have expired."""
    return [name for name, end in lease_ends(state).items() if end <= now]


def apply_ticket_expiry(cluster: Cluster) -> None:
    """Revoke the expired tickets in the model, and request a scheduler run for the next expiry."""
    for end in lease_ends(cluster.state).values():
        cluster.context.note_recheck(end)
    for name in expired_tickets(cluster.state, cluster.now):
        _, standby = cluster.tickets[name]
        cluster.tickets[name] = (False, standby)
        text = f"ticket {name} has expired because booth did not renew it: run 'crm cluster health' for advice"
        cluster.note(text, topic=Topic("ticket-expired", (name,)))
