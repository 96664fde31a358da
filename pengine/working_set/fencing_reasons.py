"""Describe why a node is fenced, including the details of the resource failure that caused it."""

from __future__ import annotations

from pengine.working_set.cluster_model import Cluster, Node


def resource_failure_reason(resource: str) -> str:
    """Return the fencing reason for a resource failure, in Pacemaker's wording."""
    return f"{resource} failed there"


def detailed_fencing_reason(cluster: Cluster, node: Node, reason: str) -> str:
    """Return the reason for fencing a node.

    If a resource failure is the cause, include the operation and its exit reason.
    """
    for failed in cluster.failed_operations:
        if failed.node is node and reason == resource_failure_reason(failed.resource_id):
            said = f": {failed.entry.exit_reason}" if failed.entry.exit_reason else ""
            return f"{failed.entry.task} of {failed.resource_id} failed there{said}"
    return reason
