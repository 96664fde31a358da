"""Reject a new virtual IP that is the permanent address of a node.

Starting such a resource on another node causes an address conflict. The IPaddr2 agent of resource-agents also removes
the address from its owner at a stop, which partitions the cluster if a link uses it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from cib.tree.xml import Element, find_by_id
from cib.values.validation_reports import Report
from manage.configuration.editing.working_copy import WorkingCopy
from ocf.lib.configured_addresses import canonical

_ADDRESS_PARAMETERS = {"IPaddr": "ip", "IPaddr2": "ip", "IPv6addr": "ipv6addr"}
"""The agents that manage a virtual IP, and the parameter that holds it."""


def check_addresses(copy: WorkingCopy, node_addresses: Callable[[], Mapping[str, str]]) -> list[Report]:
    """Return an error for each newly configured virtual IP that is already one of a node's own addresses.

    The callback `node_addresses` returns the nodes' addresses, each with a description. It is called only if the
    configuration has a new virtual IP.
    """
    known = virtual_ips(copy.base)
    new = {ip: resource for ip, resource in virtual_ips(copy.cib).items() if ip not in known}
    taken = node_addresses() if new else {}
    advice = "and cannot move between nodes. Choose an unused address"
    return [
        Report("agent.address", "error", f"{ip} is {taken[ip]} {advice}", "primitive", resource)
        for ip, resource in new.items()
        if ip in taken
    ]


def virtual_ips(cib: Element) -> dict[str, str]:
    """Return the resource id for each virtual IP, including values that apply only under a rule."""
    found: dict[str, str] = {}
    for primitive in cib.iterfind("configuration/resources//primitive"):
        template = _referenced(cib, primitive, "template")
        parameter = _ADDRESS_PARAMETERS.get(template.get("type", ""))
        if parameter is None:
            continue
        values = _all_values(cib, template) | _all_values(cib, primitive)
        if not any(values.get("network_namespace", ())):
            found |= {ip: primitive.get("id", "") for ip in map(canonical, values.get(parameter, ())) if ip}
    return found


def _all_values(cib: Element, resource: Element) -> dict[str, list[str]]:
    values: dict[str, list[str]] = {}
    for attributes in resource.iterchildren("instance_attributes"):
        for pair in _referenced(cib, attributes, "id-ref").iterchildren("nvpair"):
            original = _referenced(cib, pair, "id-ref")
            values.setdefault(pair.get("name") or original.get("name", ""), []).append(original.get("value", ""))
    return values


def _referenced(cib: Element, element: Element, attribute: str) -> Element:
    """Return the element to which an attribute refers, or the element itself if there is none."""
    found = find_by_id(cib, name) if (name := element.get(attribute)) else None
    return element if found is None else found
