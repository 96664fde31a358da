"""The checks of resources that `commit`, `verify`, `crm_verify` and the console share: agents, addresses, images."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from cib.checking.ordering_loops import started_before
from cib.configuration import remote_nodes
from cib.tree.xml import Element
from cib.values.validation_reports import Report
from ipc.lazy_import import on_demand
from manage.cib_backend import Backend
from manage.configuration.checks.agents_check import AgentSource, as_warnings, check_agents
from manage.configuration.checks.bundle_image_check import check_images
from manage.configuration.checks.values_check import check_values
from manage.configuration.checks.virtual_ip_check import check_addresses
from manage.configuration.editing.working_copy import WorkingCopy
lazy from manage.state.status.queries import active_nodes

if TYPE_CHECKING:
    from manage.configuration.checks import sbd_device_check
    from manage.configuration.editing import node_addresses
else:
    node_addresses = on_demand("manage.configuration.editing.node_addresses", preload=False)
    sbd_device_check = on_demand("manage.configuration.checks.sbd_device_check", preload=False)


def check_resources(copy: WorkingCopy, backend: Backend | None, *, whole: bool, as_live: bool = False) -> list[Report]:
    """Check the resource definitions and return the problems found.

    Only changed resources are checked unless `whole` is set. If `backend` is None, the configuration is treated as a
    CIB file. With `as_live`, a file gets the errors that a cluster would report, except for missing agents.
    """
    if backend is None or not backend.live:
        if not as_live:
            return check_for_file(copy, whole=whole)
        reports = check_agents(copy, None, whole=whole) + check_values(copy, whole=whole) + check_remote_ordering(copy)
        return [as_warnings([each])[0] if each.code == "agent.missing" else each for each in reports]
    client = backend.client()
    reports = check_for_cluster(copy, client, lambda: node_addresses.known_to_cluster(client), whole=whole)
    return reports + check_images(copy.cib, None if whole else copy.base) + check_sbd(copy, backend)


def check_sbd(copy: WorkingCopy, backend: Backend) -> list[Report]:
    """Check that the pending changes keep SBD fencing in the running cluster reliable."""
    if backend.live and copy.root.xpath("resources//*[@class='stonith'][contains(@type, 'sbd')]"):
        return sbd_device_check.check_changes(copy, backend.client())
    return []


def check_for_cluster(
    copy: WorkingCopy, executor: AgentSource, addresses: Callable[[], Mapping[str, str]], *, whole: bool = False
) -> list[Report]:
    """Check resources that are to run in this machine's cluster."""
    reports = check_agents(copy, executor, whole=whole) + check_values(copy, whole=whole)
    return reports + check_addresses(copy, addresses) + check_remote_ordering(copy)


def check_for_file(copy: WorkingCopy, *, whole: bool = False) -> list[Report]:
    """Check the resource definitions in a CIB file. The problems found never block a change to the file.

    A missing agent is only a warning, because the file may be meant for other machines.
    """
    reports = check_agents(copy, None, whole=whole) + check_values(copy, whole=whole)
    return [each if whole and each.code != "agent.missing" else as_warnings([each])[0] for each in reports]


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
