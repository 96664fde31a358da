"""Find the nodes that cannot be fenced, from the configuration alone and without querying devices."""

from __future__ import annotations

from cib.configuration import cluster_options, fenceable_nodes, voters
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from manage.configuration.checks.fencing_check import unreached_nodes


def out_of_reach(document: Document) -> frozenset[str]:
    """Return the names of the nodes that neither a device nor a watchdog can fence."""
    fencing = devices_of(document, concurrent=True, watchdog_ms=cluster_options(document).watchdog_timeout_ms)
    return frozenset(unreached_nodes(fencing, list(voters(document)), fenceable_nodes(document)))
