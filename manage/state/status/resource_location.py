"""Reports where a resource is running, in the format of `crm_resource --locate`."""

from __future__ import annotations

from cib.document import Document
from cib.values.attribute_names import base_name
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.state.status.model import ResourceView
from manage.state.status.queries import partial_status


def find_views(views: list[ResourceView], name: str) -> list[ResourceView]:
    """Return all resources with the given ID, at any depth of the resource tree."""
    found: list[ResourceView] = []
    for view in views:
        if name in (view.id, view.full_id):
            found.append(view)
        else:
            found += find_views(view.children, name)
    return found


def primitive_names(views: list[ResourceView], name: str) -> frozenset[str]:
    """Return the names under which a resource's operations are recorded, including those that a bundle generates."""
    return frozenset({base_name(name)}).union(
        base_name(each.id) for view in find_views(views, name) for each in view.primitives()
    )


def places_of(data: Document | bytes, name: str) -> list[tuple[str, bool]]:
    """Return (node, is_promoted) for every active instance of a resource."""
    places = []
    for view in find_views(partial_status(Document.of(data), [name]).resources, name):
        # A container counts as promoted if the resource inside it is promoted.
        replicas = [(each.container, each.inside or each.container) for each in view.children]
        for primitive, acting in replicas if view.kind == "bundle" else ((each, each) for each in view.primitives()):
            for node in primitive.nodes if primitive is not None else ():
                place = (node.name, acting is not None and acting.role == "Promoted")
                if place not in places:
                    places.append(place)
    return places


def refuse_second_copy(data: bytes, name: str, action: str, node: str, force_option: str) -> None:
    """Raise Failure for a manual start or promotion on `node` of a resource that is active on another node."""
    if action in ("start", "promote") and (elsewhere := [each for each, _ in places_of(data, name) if each != node]):
        text = f"It is not safe to {action} {name} here: the cluster has it running on {', '.join(elsewhere)}"
        advice = f"Stop it there first. {force_option} skips this check, at the risk of data corruption"
        raise Failure(exit_codes.UNSAFE, text, (advice,))


def location_lines(data: Document | bytes, name: str) -> tuple[list[str], list[str]]:
    """Return the lines that `crm_resource --locate` prints to standard output and to standard error."""
    places = places_of(data, name)
    if not places:
        return [], [f"resource {name} is NOT running"]
    return [f"resource {name} is running on: {node} {'Promoted' if promoted else ''}" for node, promoted in places], []
