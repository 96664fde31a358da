"""Grant, revoke and delete tickets, with safety checks."""

from __future__ import annotations

import shlex
import time

from cib.requests import Request
from cib.tree.xml import Element, is_attribute_name
from cib.values.ticket_leases import EXPIRES, LEASE
from ipc import exit_codes
from manage.cib_backend import Backend, BackendError
from manage.common.action_error import ActionError
from manage.geo_tickets.booth_leases import is_lease, is_managed_by_booth
from manage.geo_tickets.tickets import (
    TicketAttributes,
    ticket_change_request,
    ticket_deletion_request,
    ticket_states,
    tickets,
)


def change_ticket(
    backend: Backend, root: Element, name: str, wanted: dict[str, str], removed: list[str], *, force: bool
) -> None:
    """Set the attributes in `wanted` on a geo-cluster ticket, and delete those in `removed`.

    `root` is the current CIB. Granting or revoking the ticket raises ActionError unless `force` is set, because this
    cluster cannot check which other site holds it. Only a grant by booth is limited in time.
    """
    for attribute in wanted:
        if not is_attribute_name(attribute):
            text = f"Invalid ticket attribute name '{attribute}': expected an XML name, such as 'owner'"
            raise ActionError(exit_codes.USAGE, text)
    if not force:
        if TicketAttributes(name, wanted).granted:
            raise _forbidden(_granting(name))
        if "granted" in wanted or "granted" in removed:
            raise _forbidden(_revoking(name))
    if is_lease(name, wanted, time.time()):
        wanted = {**wanted, LEASE: wanted[EXPIRES]}
    elif "granted" in wanted:
        # The expiry time of an earlier lease would otherwise end a manual grant, which booth never renews.
        removed = [*removed, LEASE]
    _apply(backend, [ticket_change_request(root, name, wanted, removed)])


def check_manual_grant(root: Element, name: str) -> None:
    """Raise ActionError if booth manages a ticket, because booth could grant it to another site at any time.

    Force does not override this, since every manual grant needs force. Booth itself uses `crm_ticket`.
    """
    known = tickets(root).get(name)
    if is_managed_by_booth(name, known.attributes if known else {}):
        quoted = shlex.quote(name)
        raise ActionError(
            exit_codes.UNSAFE,
            f"ticket '{name}' was not granted, because booth manages it: run 'booth grant {quoted}'",
            (f"Only if booth is stopped at all sites, run 'crm_ticket --ticket {quoted} --grant --force'.",),
        )


def delete_ticket_state(backend: Backend, root: Element, name: str, *, force: bool) -> None:
    """Delete a geo-cluster ticket's state at this site.

    Raise ActionError if the ticket is unknown. Also raise it if the ticket is granted, unless `force` is set.
    """
    if not ticket_states(root, name):
        raise ActionError(exit_codes.NO_SUCH, f"No such ticket '{name}'")
    if tickets(root)[name].granted and not force:
        raise ActionError(exit_codes.INSUFFICIENT_PRIVILEGES, f"Ticket '{name}' is granted", _revoking(name))
    _apply(backend, [ticket_deletion_request(name)])


def _apply(backend: Backend, requests: list[Request]) -> None:
    try:
        backend.apply(requests)
    except BackendError as error:
        raise ActionError(error.rc, f"Could not modify ticket: {error.text}", error.details) from None


def _forbidden(reasons: tuple[str, ...]) -> ActionError:
    return ActionError(exit_codes.INSUFFICIENT_PRIVILEGES, "Ticket modification not allowed", reasons)


def _granting(name: str) -> tuple[str, ...]:
    return (
        f"This cluster cannot check whether '{name}' is granted to another site. If it is, both sites "
        "would run the dependent resources, which can corrupt data.",
        "Verify that no other site holds the ticket, then repeat the command with --force.",
    )


def _revoking(name: str) -> tuple[str, ...]:
    return (
        f"Revoking '{name}' triggers the loss-policy of each constraint that depends on it. To list them:",
        f"  crm_ticket --ticket {shlex.quote(name)} --constraints",
        f"To stop these resources cleanly first: crm_ticket --ticket {shlex.quote(name)} --standby",
        "To revoke the ticket anyway, repeat the command with --force.",
    )
