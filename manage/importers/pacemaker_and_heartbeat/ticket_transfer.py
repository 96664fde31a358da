"""Transfers ticket states from the old cluster manager to the new one during a migration, without I/O.

Tickets are in the CIB status, which is not stored on disk. Both managers run until the last node has migrated, and
booth or a user can change a ticket in either. Each node therefore records a digest of the tickets that it transfers,
and the next node transfers only tickets that have changed since. This prevents stale state from granting a ticket that
has moved to another site.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256

from cib.document import Document
from cib.requests import Request
from cib.tree.xml import add_element, new_element, to_line
from manage.geo_tickets.tickets import TicketAttributes, tickets

HANDED = "handed-over"
"""The ticket attribute that holds the digest of all other attributes at the last transfer."""


def ticket_digests(left: Document) -> dict[str, str]:
    """Return a digest of each geo-cluster ticket's state in the old cluster manager's CIB, keyed by ticket ID.

    Each node records these digests when it migrates. The next node to migrate then copies only the tickets that have
    changed in the meantime.
    """
    return {ticket.id: _digest(ticket) for ticket in _with_state(left)}


def recorded_digests(left: Document) -> dict[str, str]:
    """Return the digests that record which geo-cluster ticket states had already been copied before this node began to
    migrate.

    They are written back if the migration fails.
    """
    return {ticket.id: ticket.attributes.get(HANDED, "") for ticket in _with_state(left)}


def status_with_digests(wanted: Mapping[str, str]) -> bytes:
    """Return XML for the CIB status section that stores the given digest with each geo-cluster ticket.

    A digest records which state of the ticket has already been copied to the new cluster manager.
    """
    return _status({name: {HANDED: mark} for name, mark in wanted.items()})


def changes_to_transfer(left: Document, reached: Document) -> bytes:
    """Return CIB status XML with the geo-cluster ticket states that a migration must still copy.

    `left` is the old cluster manager's CIB, and `reached` is the new one's. The result is empty if no ticket is new or
    changed.
    """
    there = {ticket.id: ticket for ticket in _with_state(reached)}
    news = {
        # A merge cannot remove attributes, so set absent flags to false explicitly.
        ticket.id: {**dict.fromkeys(_switches(there.get(ticket.id)), "false"), **_own(ticket)}
        for ticket in _with_state(left)
        if ticket.id not in there or ticket.attributes.get(HANDED) != _digest(ticket)
    }
    return _status(news)


def merge_requests(status: bytes) -> list[Request]:
    """Return the requests that merge a status fragment into Pacekeeper's CIB."""
    return [Request(op="modify", section="status", xml=status)] if status else []


def granted(document: Document) -> list[str]:
    """Return the IDs of the tickets that are granted to this site."""
    return [ticket.id for ticket in _with_state(document) if ticket.granted]


def _with_state(document: Document) -> list[TicketAttributes]:
    return [ticket for ticket in tickets(document.root).values() if ticket.attributes]


def _switches(ticket: TicketAttributes | None) -> list[str]:
    return [name for name in ("granted", "standby") if ticket is not None and name in ticket.attributes]


def _own(ticket: TicketAttributes) -> dict[str, str]:
    return {name: value for name, value in ticket.attributes.items() if name != HANDED}


def _digest(ticket: TicketAttributes) -> str:
    return sha256(repr(sorted(_own(ticket).items())).encode()).hexdigest()[:16]


def _status(attributes: Mapping[str, Mapping[str, str]]) -> bytes:
    if not attributes:
        return b""
    status = new_element("status")
    holder = add_element(status, "tickets")
    for name, values in attributes.items():
        add_element(holder, "ticket_state", {"id": name, **values})
    return to_line(status).encode()
