"""Read ticket states and constraints from a CIB, and build the requests that change tickets.

Source: Pacemaker's `ticket_state` elements in the status section.
"""

from __future__ import annotations

import time

from cib.requests import Request
from cib.tree.xml import Element, add_element, children, new_element, to_line
from cib.values.scalars import is_true, leading_integer

LAST_GRANTED = "last-granted"
SWITCHES = {
    "grant": ("granted", "true"),
    "revoke": ("granted", "false"),
    "standby": ("standby", "true"),
    "activate": ("standby", "false"),
}
"""The attribute and value that each ticket command sets."""


class TicketAttributes:
    """A ticket: its id and all its attributes as text, `granted` and `standby` among them."""

    __slots__ = ("attributes", "id")

    def __init__(self, identity: str, attributes: dict[str, str]) -> None:
        self.id = identity
        self.attributes = attributes

    @property
    def granted(self) -> bool:
        """Whether the ticket is granted to this site."""
        return is_true(self.attributes.get("granted"))

    @property
    def standby(self) -> bool:
        """Whether the ticket is in standby, which releases its resources without triggering the loss-policy."""
        return is_true(self.attributes.get("standby"))

    @property
    def last_granted(self) -> int | None:
        """The Unix time at which the ticket was last granted, or None if it is unknown."""
        return leading_integer(self.attributes.get(LAST_GRANTED))


def ticket_states(root: Element, name: str = "") -> list[Element]:
    """Return the `ticket_state` elements, or only those of one ticket."""
    holders = root.findall("status/tickets")
    found = [state for holder in holders for state in children(holder) if state.tag == "ticket_state"]
    return [state for state in found if not name or state.get("id") == name]


def ticket_constraints(root: Element, name: str = "") -> list[Element]:
    """Return the `rsc_ticket` constraints, or only those of one ticket."""
    found = list(root.iterfind("configuration/constraints//rsc_ticket"))
    return [element for element in found if not name or element.get("ticket") == name]


def tickets(root: Element) -> dict[str, TicketAttributes]:
    """Return all tickets by ID, including tickets that appear only in constraints."""
    found: dict[str, TicketAttributes] = {}
    for state in ticket_states(root):
        attributes = {str(key): str(value) for key, value in state.attrib.items() if key != "id"}
        identity = state.get("id", "")
        found.setdefault(identity, TicketAttributes(identity, {})).attributes.update(attributes)
    for constraint in ticket_constraints(root):
        identity = constraint.get("ticket", "")
        found.setdefault(identity, TicketAttributes(identity, {}))
    return found


def ticket_change_request(root: Element, name: str, wanted: dict[str, str], removed: list[str]) -> Request:
    """Return the request that sets and removes attributes of a ticket, creating it if necessary.

    A newly granted ticket also gets a `last-granted` timestamp.
    """
    present = next(iter(ticket_states(root, name)), None)
    wanted = dict(wanted)
    if is_true(wanted.get("granted")) and not (present is not None and is_true(present.get("granted"))):
        wanted[LAST_GRANTED] = str(int(time.time()))
    if present is None or not any(present.get(attribute) is not None for attribute in removed):
        # Merge instead of replacing, to preserve concurrent changes to other attributes.
        status = new_element("status")
        add_element(add_element(status, "tickets"), "ticket_state", {"id": name, **wanted})
        return Request(op="modify", section="status", xml=to_line(status).encode())
    kept = {str(key): str(value) for key, value in present.attrib.items() if key not in removed}
    state = new_element("ticket_state", {**kept, **wanted})
    return Request(op="replace", section="status", xml=to_line(state).encode())


def ticket_deletion_request(name: str) -> Request:
    """Return the request that deletes all state of a ticket."""
    return Request(op="delete", section="status", xml=to_line(new_element("ticket_state", {"id": name})).encode())
