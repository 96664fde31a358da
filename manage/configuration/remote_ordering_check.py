"""Rejects ordering a remote node's connection after a resource that is running on that node.

The connection would have to stop before the resource, but stopping the resource requires the connection.
"""

from __future__ import annotations

from cib.configuration import remote_nodes
from cib.tree.xml import Element
from cib.values.validation_reports import Report
from manage.configuration.working_copy import WorkingCopy
from manage.status.queries import active_nodes


def check_remote_ordering(copy: WorkingCopy) -> list[Report]:
    """Return an error for each such ordering that the working copy adds with a group or a two-resource constraint."""
    machines = set(remote_nodes(copy.document))
    if not machines:
        return []
    reports = []
    for name, node in sorted(_orderings(copy.cib, machines) - _orderings(copy.base, machines)):
        if node in active_nodes(copy.base, name):
            text = (
                f"the connection is ordered after '{name}', which runs on this remote node, so neither could be "
                f"stopped or moved. Run 'crm -w resource ban {name} {node}' first"
            )
            reports.append(Report("remote.order", "error", text, "primitive", node))
    return reports


def _orderings(cib: Element, connections: set[str]) -> set[tuple[str, str]]:
    """Return (resource, connection) for each resource that is directly ordered before one of the connections."""
    orders = cib.iterfind("configuration/constraints/rsc_order")
    found = {(each.get("first", ""), each.get("then", "")) for each in orders if each.get("then") in connections}
    for member in cib.iterfind("configuration/resources/group/primitive"):
        if (name := member.get("id", "")) in connections:
            found.update((each.get("id", ""), name) for each in member.itersiblings("primitive", preceding=True))
    return found
