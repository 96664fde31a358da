"""Which orders are offered to somebody whose access list does not allow them all."""

from __future__ import annotations

from cib.access.own_rights import CONSTRAINTS, OPTIONS, STATUS
from console.actions.kinds import Order
from console.actions.of_nodes import FENCING_ACTIONS
from console.picture import Picture

OPERATING = frozenset(
    {
        "resource.start", "resource.stop", "resource.restart", "resource.move", "resource.ban", "resource.clear",
        "resource.promote", "resource.demote", "resource.cleanup", "resource.refresh", "node.standby", "node.online",
    }
)  # fmt: skip
"""What the role `operate` of `manage.actions.access_roles` allows."""
_WRITTEN = {
    "resource.move": CONSTRAINTS, "resource.ban": CONSTRAINTS, "resource.clear": CONSTRAINTS,
    "resource.cleanup": STATUS, "resource.refresh": STATUS,
    "node.forget-fencing": STATUS, "ticket": STATUS, "cluster.fence-test": STATUS,
    "cluster": OPTIONS,
}  # fmt: skip
"""The sections that orders write to; the others write to what they name."""


class Operated(Picture):
    """A picture as it is shown to whoever has that role."""


def offers(picture: Picture, order: Order) -> bool:
    """Whether whoever looks can give an order, as far as that is known without trying it."""
    if isinstance(picture, Operated):
        return order.action in OPERATING
    part = picture.reading.part
    if part is None:
        return True
    if order.action in FENCING_ACTIONS:
        return part.may_fence(order.name)
    place = _WRITTEN.get(order.action) or _WRITTEN.get(order.action.partition(".")[0])
    return set(part.writes).issuperset([place] if place else order.names)


def why_not_configured(picture: Picture) -> str:
    """Why whoever looks could apply no draft, as a clause; empty: he may try."""
    is_operated = isinstance(picture, Operated)
    return picture.read_only or ("your role lets you operate the cluster, and not configure it" * is_operated)
