"""Which nodes nothing could fence, by the configuration alone: no device is asked."""

from __future__ import annotations

from cib.configuration import cluster_options, fenceable_nodes, voters
from cib.document import Document
from crmd.recorded.fencing_link import devices_of
from manage.configuration.fencing_check import check_fencing


def out_of_reach(document: Document) -> frozenset[str]:
    """Their names. A member's own watchdog reaches it, too."""
    if not devices_of(document, concurrent=True).devices:
        by_watchdog = voters(document) if cluster_options(document).watchdog_timeout_ms else ()
        return frozenset(fenceable_nodes(document)).difference(by_watchdog)
    return frozenset(report.id for report in check_fencing(document) if report.code == "fencing.node")
