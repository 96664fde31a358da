"""Selects the action buttons for a resource, a node or the cluster in its current state."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from manage.frontend.actions.catalogue import KINDS, Order, title_of
from manage.frontend.actions.definitions import needs_cluster
from manage.frontend.actions.move_destinations import SWITCHOVER, promoted_nodes
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.permitted_actions import offers
from manage.geo_tickets.tickets import tickets
from manage.resources.operations.move_constraints import leftovers
from manage.state.status.model import NodeView, ResourceView


class Choice(Struct, frozen=True):
    """A button label and the action that it requests."""

    words: str
    order: Order


def choices(snapshot: Snapshot, orders: Iterator[Order]) -> list[Choice]:
    """Return buttons for the actions that are available to the viewer."""
    return [Choice(_label(each), each) for each in orders if is_possible(snapshot, each)]


def is_possible(snapshot: Snapshot, order: Order) -> bool:
    """Return whether the viewer can request an action, as far as is known without attempting it."""
    has_cluster = snapshot.reading.live is not None or not needs_cluster(KINDS[order.action])
    return has_cluster and not snapshot.read_only and offers(snapshot, order)


def _label(order: Order) -> str:
    """Return the label of an action button.

    The label of a ticket action includes the ticket's name, because the buttons for all tickets are on the same page.
    """
    kind = KINDS[order.action]
    return title_of(order, kind) if order.action.startswith("ticket.") else kind.words


def for_resource(snapshot: Snapshot, view: ResourceView, *, has_failed: bool) -> Iterator[Order]:
    """Yield the actions for a resource, most useful first. Internal and orphaned resources have none."""
    if (element := snapshot.copy.find(view.id)) is None or view.internal:
        return
    is_instance = next(element.iterancestors("clone", "master"), None) is not None
    if has_failed:
        yield Order("resource.cleanup", view.id)
    yield Order("resource.start" if view.disabled else "resource.stop", view.id)
    runs = bool(view.running_on())
    if runs and not view.disabled:
        yield Order("resource.restart", view.id)
    if view.kind in ("primitive", "group") and not is_instance and runs and len(snapshot.brief_status.nodes) > 1:
        yield Order("resource.move", view.id)
    if _has_primary_and_replica(view):
        yield Order(SWITCHOVER, view.id)
    if any(each.resource == view.id for each in leftovers(snapshot.copy)):
        yield Order("resource.clear", view.id)
    if view.kind == "clone" and any(each.promotable for each in view.primitives()) and not view.disabled:
        is_off = view.configured_target_role.lower() in ("unpromoted", "slave")
        yield Order("resource.promote" if is_off else "resource.demote", view.id)
    if runs and len(snapshot.brief_status.nodes) > 1:
        # A resource on several nodes needs a node. Suggest a replica: the preview offers the other nodes.
        places = sorted((node.name for node in view.places()), key=promoted_nodes(view).__contains__)
        yield Order("resource.ban", view.id, places[0] if places and (places[1:] or is_instance) else "")
    if view.maintenance and not snapshot.brief_status.summary.maintenance_mode:
        yield Order("resource.ready", view.id)
    elif not view.maintenance:
        yield Order("resource.unmanage" if view.managed else "resource.manage", view.id)
    yield Order("resource.refresh", view.id)
    yield Order("resource.delete", view.id)


def _has_primary_and_replica(view: ResourceView) -> bool:
    return view.kind == "clone" and not view.disabled and 0 < len(promoted_nodes(view)) < len(view.running_on())


def row_buttons(snapshot: Snapshot, view: ResourceView) -> list[Choice]:
    """Return the buttons that appear next to a resource in a list."""
    if view.internal or view.orphaned or view.not_run or view.kind == "replica":
        return []
    runs = bool(view.running_on()) and not view.disabled
    moves = runs and view.kind in ("primitive", "group") and len(snapshot.brief_status.nodes) > 1
    wanted = {"start": view.disabled, "stop": not view.disabled, "restart": runs, "move": moves}
    wanted["switchover"] = _has_primary_and_replica(view)
    return choices(snapshot, (Order(f"resource.{verb}", view.id) for verb, is_so in wanted.items() if is_so))


def for_node(view: NodeView, *, has_device: bool = False) -> Iterator[Order]:
    """Yield the power, standby, maintenance and fencing actions that apply to a node."""
    if has_device and view.kind != "guest" and not (view.online or view.unclean or view.pending):
        yield Order("node.switch-on", view.name)
    yield Order("node.online" if view.standby else "node.standby", view.name)
    yield Order("node.ready" if view.maintenance else "node.maintenance", view.name)
    if view.kind != "guest" and view.unclean and not view.online:
        yield Order("node.confirm-off", view.name)
    if view.kind != "guest" and (view.online or view.unclean):
        yield Order("node.fence", view.name)


def for_cluster(snapshot: Snapshot) -> Iterator[Order]:
    """Yield the maintenance, stop-all and ticket actions that apply to the cluster."""
    summary = snapshot.brief_status.summary
    yield Order("cluster.ready" if summary.maintenance_mode else "cluster.maintenance")
    yield Order("cluster.start-all" if summary.stop_all else "cluster.stop-all")
    states = {ticket.id: ticket for ticket in snapshot.brief_status.tickets}
    for name in dict.fromkeys([*states, *tickets(snapshot.copy.cib)]):
        ticket = states.get(name)
        if ticket is None or not ticket.granted:
            yield Order("ticket.grant", name)
        else:
            yield Order("ticket.revoke", name)
            yield Order("ticket.activate" if ticket.standby else "ticket.standby", name)
