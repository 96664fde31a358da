"""Parse the CIB's status section: node states, operation histories and tickets."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from cib.values.scalars import is_true
from cib.values.xml_element_interface import Element
from ipc.operation_advice import Advice, agent_key, merge_advice
from pengine.document.cluster_state import (
    EMPTY_BLOCK,
    NO_HOLDS,
    Holds,
    NameValueBlock,
    NodeStatus,
    ResourceHistory,
    TicketStatus,
)
from pengine.document.nvset_parser import SetReader, attributes_of
from pengine.document.operation_history import read_history
from pengine.document.parse_cache import ElementChanges, cached_reader

_NO_BLOCKS = (EMPTY_BLOCK, EMPTY_BLOCK)


class StatusSectionReader:
    """Parses the status section, caching each operation history separately."""

    __slots__ = ("_histories", "_node_states", "_sets", "_tickets", "_transient")

    def __init__(self, changes: ElementChanges | None, sets: SetReader) -> None:
        self._sets = sets
        self._histories: Callable[[Element], ResourceHistory] = cached_reader(changes, read_history)
        self._transient: Callable[[Element], tuple[NameValueBlock, NameValueBlock]] = cached_reader(
            changes, self._read_transient
        )
        self._node_states: Callable[[Element], NodeStatus] = cached_reader(changes, self._read_node_state)
        self._tickets: Callable[[Element], tuple[TicketStatus, ...]] = cached_reader(changes, _read_tickets)

    def node_status(self, status: Element | None) -> tuple[NodeStatus, ...]:
        """Return the node states in document order."""
        if status is None:
            return ()
        return tuple([self._node_states(element) for element in status if element.tag == "node_state"])

    def tickets(self, status: Element | None) -> tuple[TicketStatus, ...]:
        """Return the state of each ticket."""
        found: tuple[TicketStatus, ...] = ()
        for section in status if status is not None else ():
            if section.tag == "tickets":
                tickets = self._tickets(section)
                found = (*found, *tickets) if found else tickets
        return found

    def _read_node_state(self, element: Element) -> NodeStatus:
        transient: list[Element] = []
        resources: list[ResourceHistory] = []
        holds = NO_HOLDS
        for child in element:
            if child.tag == "transient_attributes":
                transient.append(child)
            elif child.tag == "lrm":
                for listing in child:
                    if listing.tag == "lrm_resources":
                        resources += [self._histories(item) for item in listing if item.tag == "lrm_resource"]
                    elif listing.tag == "holds":
                        holds = Holds(_held(listing, "started"), _held(listing, "promoted"))
        if not transient:
            attributes, utilization = _NO_BLOCKS
        elif len(transient) == 1:
            attributes, utilization = self._transient(transient[0])
        else:
            # Precedence applies across all transient_attributes elements, so parse them together.
            attributes, utilization = self._blocks([item for section in transient for item in section])
        return NodeStatus(
            id=element.get("id"),
            name=element.get("uname"),
            attributes=attributes_of(element),
            transient=attributes,
            utilization=utilization,
            resources=tuple(resources),
            holds=holds,
            advice=_advice_in(resources),
        )

    def _read_transient(self, element: Element) -> tuple[NameValueBlock, NameValueBlock]:
        return self._blocks(list(element))

    def _blocks(self, items: list[Element]) -> tuple[NameValueBlock, NameValueBlock]:
        return self._sets.block(items, "instance_attributes"), self._sets.block(items, "utilization")


def combined_advice(statuses: Iterable[NodeStatus]) -> dict[str, Advice]:
    """Return each agent's advice, combined over all nodes and resources."""
    found: dict[str, Advice] = {}
    for status in statuses:
        for agent, advice in status.advice:
            if (known := found.setdefault(agent, advice)) is not advice:
                found[agent] = merge_advice(known, advice)
    return found


def _advice_in(histories: list[ResourceHistory]) -> tuple[tuple[str, Advice], ...]:
    """Return the distinct pairs of agent and advice. Equal advice is normally the same object."""
    distinct = {
        (each.standard, each.provider, each.type, id(each.advice)): each.advice
        for each in histories
        if each.advice is not None
    }
    return tuple((agent_key(*key[:3]), advice) for key, advice in distinct.items())


def _held(holds: Element, role: str) -> frozenset[tuple[str, str]]:
    return frozenset((name, each.get("node") or "") for each in holds for name in (each.get(role) or "").split())


def _read_tickets(section: Element) -> tuple[TicketStatus, ...]:
    return tuple(
        TicketStatus(
            id=element.get("id") or "",
            granted=is_true(element.get("granted")),
            standby=is_true(element.get("standby")),
            attributes=attributes_of(element),
        )
        for element in section
        if element.tag == "ticket_state"
    )
