"""Decides which transient attributes a node keeps when its cluster software restarts.

The attributes of a node that has left stay in the CIB until the node is fenced or joins again. They normally end with
that join. After a clean restart that left the resources running, they are still valid and no start would restore them.
"""

from __future__ import annotations

from cib.values.attribute_names import (
    DIGESTS_ALL,
    DIGESTS_SECURE,
    PROMOTION_SCORE,
    SHUTDOWN,
    UNFENCED,
    promotion_score_name,
)
from crmd.recorded.cib_view import CibView
from crmd.recorded.left_running import LeftResource
from crmd.recorded.other_cluster_manager import saved_attributes
from lrmd.messages import ResourceTable

_NEVER_KEPT = (SHUTDOWN, "terminate", UNFENCED, DIGESTS_ALL, DIGESTS_SECURE)
"""The requests to end the previous incarnation, and the record of its unfencing."""


def after_restart(cib: CibView, node: str, table: ResourceTable | None) -> dict[str, str]:
    """Return the transient attributes of a node's new incarnation. `table` is None if its controller has not joined."""
    if migrated := saved_attributes(cib.under_other_manager().get(node, {})):
        return migrated
    # A promoted instance without its score would be demoted. The mark has the scores even after a full cluster stop.
    known = None if table is None else {state.resource for state in table.resources}
    scores = {
        promotion_score_name(left.id): left.score
        for left in _left_running(cib, node)
        if left.score and (known is None or left.id in known)
    }
    if table is None or not _has_restarted_in_place(cib, node, table):
        return scores
    present = cib.transient(node).items()
    return {
        name: value for name, value in present if name not in _NEVER_KEPT and not name.startswith(PROMOTION_SCORE)
    } | scores


def _has_restarted_in_place(cib: CibView, node: str, table: ResourceTable) -> bool:
    """Return whether a joining node has shut down cleanly without stopping its resources, and has not rebooted since.

    Each join deletes `shutdown`, so that attribute proves that no other incarnation has followed. A reboot erases the
    executor's state. A node without resources qualifies in maintenance mode, because its attributes affect placement.
    """
    if SHUTDOWN not in cib.transient(node):
        return False
    if left := _left_running(cib, node):
        return any(each.id in table.active_order for each in left)
    row = cib.node_row(node)
    has_left = row is not None and not row.expected_member
    return has_left and cib.options().maintenance_mode and table.has_predecessor


def _left_running(cib: CibView, node: str) -> tuple[LeftResource, ...]:
    return next((mark.resources for mark in cib.left_running() if mark.node == node), ())
