"""Rejects ordering a remote node's connection after a resource that is running on that node.

The connection would have to stop before the resource, but stopping the resource requires the connection.
"""

from __future__ import annotations

from cib.checking.ordering_loops import started_before
from cib.configuration import remote_nodes
from cib.tree.xml import Element
from cib.values.validation_reports import Report
from manage.configuration.working_copy import WorkingCopy
from manage.status.queries import active_nodes


def check_remote_ordering(copy: WorkingCopy) -> list[Report]:
    """Return an error for each such ordering that the working copy adds, whether direct or indirect."""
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
    """Return (resource, connection) for each resource that is ordered before one of the connections."""
    resources, constraints, tags = (cib.find(f"configuration/{name}") for name in ("resources", "constraints", "tags"))
    if resources is None or constraints is None:
        return set()
    return started_before(resources, constraints, tags, connections)
