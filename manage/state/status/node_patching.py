"""Determines whether a node can be patched, for the console's guided patching and for rolling restarts."""

from __future__ import annotations

from manage.state.status.model import NodeView

BEGIN, MOVING, EMPTY, AWAY, LOST = "begin", "moving", "empty", "away", "lost"


def remaining_resources(node: NodeView) -> tuple[str, ...]:
    """Return the resources that are running on a node."""
    return tuple(dict.fromkeys(each.id for each in node.running if not each.internal))


def patching_step(node: NodeView) -> str:
    """Return whether a node is in service, in standby with or without resources, offline or unclean."""
    if node.unclean:
        return LOST
    if not node.online or node.pending:
        return AWAY
    if not node.standby:
        return BEGIN
    return MOVING if remaining_resources(node) else EMPTY
