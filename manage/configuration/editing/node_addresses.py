"""Collect the permanent IP addresses of the cluster's nodes."""

from __future__ import annotations

import io
import sys
from contextlib import suppress

import msgspec

from crmd.client import Client, ClientError, names_server
from ipc import entry_points
from ipc.system.node_name import local_node_name
from manage.nodes.remote_execution.run_on_nodes import ClusterTransportUnavailable, map_nodes, through_cluster
from ocf.lib.configured_addresses import canonical, link_addresses
from ocf.lib.machine_addresses import permanent_addresses

_QUERY_S = 5.0


def known_locally() -> dict[str, str]:
    """Return the node addresses that are known without querying the cluster, each with a description to use in
    messages.

    These are this node's permanent IP addresses, and the cluster link addresses in its ha.cf and corosync.conf.
    """
    if names_server():
        return {}  # this machine is only a client
    found = dict.fromkeys(link_addresses(), "a node's address on a cluster link")
    with suppress(OSError):  # a sandbox may deny netlink
        found |= _describe(local_node_name(), permanent_addresses())
    return found


def known_to_cluster(client: Client) -> dict[str, str]:
    """Map each IP address that belongs to a cluster node to a description for messages.

    These are the cluster link addresses of all nodes, and the permanent addresses of each member that can be queried.
    """
    found = known_locally()
    try:
        status = client.messaging()
    except ClientError:
        return found
    others = [name for name in status.view.names if name != status.node] if status.view else []
    for addresses in map_nodes(_query, others).values():
        found |= addresses
    for link in status.links:
        found |= {
            canonical(ip): f"the address of {node} on the cluster link '{link.name}'" for node, ip in link.addresses
        }
    return found


def _query(node: str) -> dict[str, str]:
    """Ask a cluster member for its permanent IP addresses.

    The result is empty if the member is unreachable or rejects this user's commands.
    """
    output = io.BytesIO()
    try:
        through_cluster(node, [sys.executable, "-I", "-m", entry_points.NODE_ADDRESSES], _QUERY_S, b"", output)
        return _describe(node, msgspec.json.decode(output.getvalue(), type=dict[str, str]))
    except ClusterTransportUnavailable, msgspec.DecodeError:
        return {}


def _describe(node: str, evidence: dict[str, str]) -> dict[str, str]:
    return {ip: f"a permanent address of {node} ({reason})" for ip, reason in evidence.items()}
