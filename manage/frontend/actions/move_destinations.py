"""Finds the nodes to offer for a move, a switchover or a ban."""

from __future__ import annotations

from cib.configuration import bundle_nodes
from manage.frontend.actions.definitions import Order
from manage.frontend.cluster_snapshot import Snapshot
from manage.resources.operations.resource_move import can_move
from manage.state.status.model import ResourceView
from manage.state.status.resource_location import find_views

MOVE, SWITCHOVER = MOVES = ("resource.move", "resource.switchover")
_CHECKED_MOVES_MAX = 3000
"""The largest product of destinations, nodes and resources for which the page thread simulates every move."""


def promoted_nodes(view: ResourceView) -> list[str]:
    """Return the nodes on which a resource is promoted."""
    return sorted({node.name for each in view.primitives() if each.role == "Promoted" for node in each.nodes})


def node_alternatives(snapshot: Snapshot, order: Order) -> list[Order]:
    """Return variants of a move, switchover or ban for the other eligible nodes."""
    if order.action not in (*MOVES, "resource.ban"):
        return []
    status = snapshot.brief_status
    views = list(find_views(status.resources, order.name))
    running = {node.name for view in views for node in view.running_on()}
    left_out = {order.node, *bundle_nodes(snapshot.reading.document)}
    names = [node.name for node in status.nodes if node.online and not node.standby and node.name not in left_out]
    if order.action == SWITCHOVER:
        replicas = running.difference(*map(promoted_nodes, views))
        names = [name for name in names if name in replicas]
    elif order.action == MOVE:
        names = [name for name in names if name not in running]
    is_cheap = len(names) * status.summary.nodes * status.summary.resources <= _CHECKED_MOVES_MAX
    if order.action in MOVES and snapshot.is_whole and is_cheap:
        names = [name for name in names if can_move(snapshot.reading.document.root, order.name, name)]
    return [Order(order.action, order.name, name) for name in names]
