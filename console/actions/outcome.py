"""Whether what was ordered has come to be, once the cluster has nothing left to do."""

from __future__ import annotations

from console.actions.kinds import Order
from manage.configuration.plan import explanation_of
from manage.status.locating import find_views
from manage.status.model import ClusterStatus, ResourceView
from manage.status.reader import read_status

_RUNS = ("resource.start", "resource.restart")
_RESTS = ("resource.stop",)
_PROMOTED = "Promoted"


def missed(data: bytes, order: Order, *, with_reasons: bool) -> list[str]:
    """A sentence with its reason for each thing that has not; `data` is the document by then."""
    if order.action == "node.standby":
        return _still_there(data, order.name)
    if order.action not in (*_RUNS, *_RESTS, "resource.promote", "resource.ban"):
        return []
    status, found = read_status(data), []
    for name in order.names:
        is_so, words = _judged(status, order, name)
        if not is_so:
            found.append(f"{name} {words}" + (f": {explanation_of(data, name)[0]}" if with_reasons else ""))
    return found


def _judged(status: ClusterStatus, order: Order, name: str) -> tuple[bool, str]:
    """Whether it is as it was wanted, and how it is where it is not."""
    views = find_views(status.resources, name)
    nodes = [node.name for view in views for node in view.running_on()]
    if order.action in _RUNS:
        return bool(nodes), "does not run"
    if order.action in _RESTS:
        return not nodes, f"still runs on {', '.join(nodes)}"
    if order.action == "resource.promote":
        return any(_is_promoted(view) for view in views), "is promoted nowhere"
    return order.node not in nodes, f"still runs on {order.node}"


def _is_promoted(view: ResourceView) -> bool:
    return any(each.role == _PROMOTED and each.nodes for each in view.primitives())


def _still_there(data: bytes, node: str) -> list[str]:
    view = next((each for each in read_status(data).nodes if each.name == node), None)
    names = [each.id for each in view.running if not each.internal] if view is not None else []
    return [f"{', '.join(names)} still {'runs' if len(names) == 1 else 'run'} on {node}"] if names else []
