"""Health findings for booth tickets that have expired, or that will expire because booth is not running."""

from __future__ import annotations

from collections.abc import Iterator

from cib.values.ticket_leases import BOOTH_AGENT
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.state.status.model import ClusterStatus
from manage.state.status.text_layout import format_timestamp


def about_tickets(status: ClusterStatus) -> Iterator[Finding]:
    """Yield a finding for each ticket that booth is not renewing."""
    for ticket in status.tickets:
        if ticket.expires is None:
            continue
        when, remedy = format_timestamp(ticket.expires), _remedy_for_inactive_booth(status)
        if ticket.expired:
            yield Finding.of(
                WRONG,
                "tickets.expired",
                f"ticket {ticket.id} expired on {when}",
                "booth did not renew it, so its loss-policy applies and another site may hold it",
                remedy=remedy or advise("Check that booth is running at this site", "booth list"),
                facts={"id": ticket.id, "expires": ticket.expires},
            )
        elif remedy is not None:
            yield Finding.of(
                RISK,
                "tickets.not-renewed",
                f"ticket {ticket.id} will expire on {when}",
                "booth is not running, and the ticket's loss-policy will apply at that time",
                remedy=remedy,
                facts={"id": ticket.id, "expires": ticket.expires},
            )


def _remedy_for_inactive_booth(status: ClusterStatus) -> Remedy | None:
    """Return how to start booth, or None if booth is running or is not a cluster resource."""
    daemons = [
        (top, each) for top in status.resources for each in top.primitives() if each.agent.endswith(f":{BOOTH_AGENT}")
    ]
    if not daemons or any(each.nodes and not each.failed for _, each in daemons):
        return None
    top, daemon = daemons[0]
    if daemon.configured_target_role.lower() == "stopped":
        return advise("Start booth", "crm resource start", top.id)
    return advise("Show why booth does not run", "crm explain", daemon.id)
