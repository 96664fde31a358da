"""Adds the state of each service (`pengine.explain.service_availability`) to the cluster status.

The scheduler is run only if a service is unavailable.
"""

from __future__ import annotations

import time

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from manage.state.status.last_known_nodes import add_last_known_nodes
from manage.state.status.model import ClusterStatus
from manage.state.status.reader import StatusReader
from pengine.document.cluster_state import ClusterState
from pengine.explain.service_availability import services
from pengine.graph import Graph
from pengine.local_timezone import process_zone
from pengine.scheduler import schedule
from pengine.status.cluster import for_display, read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster


def read_status_with_services(data: Document | bytes, now: int | None = None) -> ClusterStatus:
    """Compute the cluster status from a CIB, including the state of each service. Raises cib.errors.CibError."""
    at = int(time.time()) if now is None else now
    document = Document.of(data, "the CIB")
    state = unpack(document, process_zone(), as_run=is_of_pacekeeper(document.root))
    cluster = read_cluster(state, at)
    found = services(cluster, lambda: run_scheduler(state, at))
    status = StatusReader(document.root, for_display(cluster), at).read()
    status.services = found
    add_last_known_nodes(status, document)
    return status


def run_scheduler(state: ClusterState, now: int, *, sanitized: bool = False) -> tuple[Cluster, Graph]:
    """Run the scheduler, and return the resulting cluster model and transition graph."""
    outcome = schedule(state, now, sanitized=sanitized)
    return outcome.cluster, outcome.graph
