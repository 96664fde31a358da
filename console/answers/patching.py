"""Taking a node out for work on it, and back: how far that is, as the cluster itself tells it.

Nothing is kept of it. So the page can be left, and whoever opens it later sees the same.
"""

from __future__ import annotations

from msgspec import Struct

from console.picture import Picture
from ipc import exit_codes
from manage.ground.errors import did_you_mean
from manage.ground.failure import Failure

BEGIN, MOVING, EMPTY, AWAY, LOST = "begin", "moving", "empty", "away", "lost"


class Patching(Struct, frozen=True):
    """A node that is to be patched."""

    node: str
    state: str
    step: str
    """begin: it takes part. moving: in standby, and something runs there. empty: it may be patched. away: it is in
    standby, and off or starting. lost: nobody knows whether it is off."""
    resources: tuple[str, ...]
    """What runs there."""


def patching(picture: Picture, name: str) -> Patching:
    """How far it is. Raises Failure where there is no such node."""
    nodes = [node for node in picture.glance.nodes if node.kind == "cluster"]
    view = next((each for each in nodes if each.name == name), None)
    if view is None:
        near = did_you_mean(name, [each.name for each in nodes])
        raise Failure(exit_codes.NO_SUCH, f"there is no node '{name}'{near}")
    there = tuple(dict.fromkeys(each.id for each in view.running if not each.internal))
    if view.unclean:
        step = LOST
    elif not view.online or view.pending:
        step = AWAY
    elif not view.standby:
        step = BEGIN
    else:
        step = MOVING if there else EMPTY
    return Patching(view.name, view.state, step, there)
