"""Detect bundle connections that have outlived their container.

The DC sends a bundle node's operations to the `host` in its node state. A start of the connection resource sets that
host, and a stop of the container clears it. A container can end while its connection is still recorded as active, for
example when a member without a view stops its resources. The connection must then restart for the next container, even
if the transition that started the container was aborted.
"""

from __future__ import annotations

from pengine.constants import BUNDLE
from pengine.working_set.cluster_model import Cluster, Resource


def is_stale_connection(cluster: Cluster, resource: Resource) -> bool:
    """Return whether a resource is an active bundle connection that does not lead to the running container."""
    container = resource.launcher
    is_of_bundle = resource.is_connection and resource.outermost().kind == BUNDLE
    if container is None or not (is_of_bundle and cluster.state.as_run):
        return False
    node = cluster.node_by_id.get(resource.id.lower())
    if node is None or not (resource.found.running_on and container.found.running_on):
        return False
    if node.is_known_down:
        return True
    name = node.status_attributes.get("host", "")
    return bool(name) and not _may_run_on(cluster, container, name)


def _may_run_on(cluster: Cluster, container: Resource, name: str) -> bool:
    """Return whether a container is active on a host, or may be because the host is up and has not been probed."""
    host = cluster.node_by_name.get(name.lower())
    if host is None:
        return False
    is_up = host.online or host.unclean or host.may_run_something
    return host in container.found.running_on or (is_up and host.index not in container.found.known_on)
