"""Tickets on their way from the manager that a node leaves to the one that it comes to. Pure.

They are status, and so in no file. Until the last node has come both managers run, and booth or a person may grant or
revoke with either. So each node notes on the tickets that it leaves how they were, and the next one brings only what
has changed there since: a ticket that the new manager has lost to another site is not granted again by old news.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256

from cib.document import Document
from cib.requests import Request
from cib.tree.xml import add_element, new_element, to_line
from manage.tickets import TicketAttributes, tickets

HANDED = "handed-over"
"""The attribute with the digest of all others, as the last node took them along."""


def marks(left: Document) -> dict[str, str]:
    """What a node notes on the tickets before it leaves, by their ids."""
    return {ticket.id: _digest(ticket) for ticket in _with_state(left)}


def former_marks(left: Document) -> dict[str, str]:
    """What to note in their place where it has not left after all."""
    return {ticket.id: ticket.attributes.get(HANDED, "") for ticket in _with_state(left)}


def marking(wanted: Mapping[str, str]) -> bytes:
    """The status that notes these, to be merged into a CIB's."""
    return _status({name: {HANDED: mark} for name, mark in wanted.items()})


def bringing(left: Document, reached: Document) -> bytes:
    """The status to be merged into that of the manager that a node has come to; empty where it has all."""
    there = {ticket.id: ticket for ticket in _with_state(reached)}
    news = {
        # Merging removes nothing, and what is not said means no.
        ticket.id: {**dict.fromkeys(_switches(there.get(ticket.id)), "false"), **_own(ticket)}
        for ticket in _with_state(left)
        if ticket.id not in there or ticket.attributes.get(HANDED) != _digest(ticket)
    }
    return _status(news)


def merging(status: bytes) -> list[Request]:
    """The requests that do this to a CIB of ours."""
    return [Request(op="modify", section="status", xml=status)] if status else []


def granted(document: Document) -> list[str]:
    """The ids of those that this site has."""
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
