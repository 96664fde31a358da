"""Nodes as text, in the layout of crm_mon."""

from __future__ import annotations

from msgspec.structs import replace

from ipc.text.integer_parsing import is_signed_number
from manage.state.status.display_options import ShowOptions, shown_node, shown_resource
from manage.state.status.model import ClusterStatus, NodeView
from manage.state.status.resource_text import brief_items, resource_line
from manage.state.status.text_layout import Block, Item


def node_name(node: NodeView, detail: bool) -> str:
    """Return a node's display name. With `detail`, include its ID or, for a guest node, its host."""
    name = node.name
    if detail and node.kind == "guest":
        name += f"@{node.host}"
    return f"{name} ({node.id})" if detail and node.id != node.name and node.kind != "guest" else name


def _node_line(node: NodeView, options: ShowOptions) -> str:
    health = {"red": " (health is RED)", "yellow": " (health is YELLOW)"}.get(node.health_colour, "")
    text = f"{node.label} {node_name(node, options.detail)}: {node.state}{health}"
    if node.absent:
        text += f" ({node.absent})"
    if options.detail and node.feature_set and node.online:
        text += f", feature set {node.feature_set}"
    return text


def node_blocks(status: ClusterStatus, options: ShowOptions) -> list[Block]:
    """Return the node list section, with each node's resources if `options.by_node` is set."""
    if not options.shows("nodes"):
        return []
    nodes = [node for node in status.nodes if shown_node(options, node)]
    if options.by_node:
        grouped = [_node_with_resources(node, options) for node in nodes]
        return [Block("Node List", [item for item in grouped if item is not None])]
    items: list[Item] = []
    lists: dict[tuple[bool, str], list[str]] = {}
    for node in nodes:
        if options.detail or not node.state.is_plain or node.absent or node.health_colour != "green":
            items.append(Item(_node_line(node, options)))
        elif node.online or node.kind != "guest":
            lists.setdefault((node.online, node.kind), []).append(node.name)
    for online, kind, title in (
        (True, "cluster", "Online"),
        (False, "cluster", "OFFLINE"),
        (True, "remote", "RemoteOnline"),
        (False, "remote", "RemoteOFFLINE"),
        (True, "guest", "GuestOnline"),
    ):
        if names := lists.get((online, kind)):
            items.append(Item(f"{title}: [ {' '.join(names)} ]"))
    return [Block("Node List", items)]


def _node_with_resources(node: NodeView, options: ShowOptions) -> Item | None:
    running = [r for r in node.running if shown_resource(options, r) and (options.brief or not r.internal)]
    if options.brief:
        below = brief_items(running, options, with_nodes=False)
    else:
        described = replace(options, description=True)
        below = [Item(resource_line(r, described, None, name=r.id)) for r in running]
    if options.brief and not below and not node.online:
        return None
    item = Item(f"{_node_line(node, options)}:")
    item.below = [Item("Resources:", below)]
    return item


def attribute_blocks(status: ClusterStatus, options: ShowOptions) -> list[Block]:
    """Return the node attributes section."""
    if not options.shows("attributes"):
        return []
    items = []
    for node in status.nodes:
        if node.attributes and shown_node(options, node):
            lines = [Item(_attribute_line(a.name, a.value, a.expected)) for a in node.attributes]
            items.append(Item(f"Node: {node_name(node, options.detail)}:", lines))
    return [Block("Node Attributes", items)]


def _attribute_line(name: str, value: str, expected: int | None) -> str:
    text = f"{name:<32}\t: {value:<10}"
    if expected is None:
        return text
    number = int(value) if is_signed_number(value) else 0
    if number <= 0:
        return f"{text}\t: Connectivity is lost"
    return f"{text}\t: Connectivity is degraded (Expected={expected})" if number < expected else text
