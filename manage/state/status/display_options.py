"""The display options and filters for a status, which correspond to the options of crm_mon."""

from __future__ import annotations

from msgspec import Struct, field

from manage.state.status.model import ClusterStatus, NodeView, ResourceView

SECTIONS = ("attributes", "bans", "counts", "dc", "failcounts", "failures", "fencing-failed", "fencing-pending",
            "fencing-succeeded", "maint-mode", "nodes", "operations", "options", "resources", "stack", "summary",
            "tickets", "times")  # fmt: skip
SUMMARY = ("stack", "dc", "times", "counts", "maint-mode")
GROUPS = {
    "summary": SUMMARY,
    "fencing": ("fencing-failed", "fencing-pending", "fencing-succeeded"),
    "all": SECTIONS,
    "none": (),
    "default": (
        *SUMMARY, "nodes", "resources", "failures", "fencing-failed", "fencing-pending", "advice", "activity",
        "unserved",
    ),
}  # fmt: skip
ALWAYS_KNOWN = (*SECTIONS, "advice", "activity", "services", "unserved")
"""All section names.

The last four are Pacekeeper's own: notices, pending actions, all services, and the services that are down or changing
state.
"""


class ShowOptions(Struct):
    """The sections, filters and level of detail with which a status is rendered."""

    sections: set[str] = field(default_factory=lambda: set(GROUPS["default"]))
    inactive: bool = False
    by_node: bool = False
    brief: bool = False
    detail: bool = False
    description: bool = False
    timing: bool = False
    pending: bool = True
    """Whether to show a pending state, such as Starting, instead of the resource's role."""
    headers: bool = True
    ban_prefix: str = ""
    only_nodes: tuple[str, ...] | None = None
    only_resources: tuple[str, ...] | None = None
    parts: frozenset[str] = frozenset()
    """The primitives inside `only_resources`. Only their operation histories are shown."""
    options_named: bool = False
    """Whether the `options` section was requested by name. The text output omits it otherwise."""

    def shows(self, section: str) -> bool:
        """Return whether a section is included in the output."""
        return section in self.sections


def nodes_named(status: ClusterStatus, name: str) -> tuple[str, ...]:
    """Resolve a node name or a tag to node names. Return an empty tuple if nothing matches."""
    names = {node.name for node in status.nodes}
    if name in names:
        return (name,)
    by_id = {node.id: node.name for node in status.nodes}
    return tuple(
        by_id.get(member, member) for member in status.tags.get(name, ()) if member in by_id or member in names
    )


def resources_named(status: ClusterStatus, name: str) -> tuple[str, ...]:
    """Resolve a resource ID or a tag to resource IDs. Return an empty tuple if nothing matches."""
    known: set[str] = set()
    for resource in status.resources:
        known |= _names(resource)
    if name in known:
        return (name,)
    return tuple(member for member in status.tags.get(name, ()) if member in known)


def _names(resource: ResourceView) -> set[str]:
    found = {resource.id, resource.full_id}
    for child in resource.children:
        found |= _names(child)
    return found


def shown_node(options: ShowOptions, node: NodeView) -> bool:
    """Return whether a node passes the node filter."""
    return options.only_nodes is None or node.name in options.only_nodes


def shown_resource(options: ShowOptions, resource: ResourceView, parent_shown: bool = False) -> bool:
    """Return whether the resource filter selects a resource, one of its children or its parent."""
    if options.only_resources is None or parent_shown:
        return True
    if resource.id in options.only_resources or resource.full_id in options.only_resources:
        return True
    return any(shown_resource(options, child) for child in resource.children)


def parts_of(status: ClusterStatus, names: tuple[str, ...]) -> frozenset[str]:
    """Return the IDs of the primitives in the named resources. Naming any part of a bundle selects the whole bundle."""
    found: set[str] = set()
    pending = list(status.resources)
    while pending:
        resource = pending.pop()
        if resource.kind == "bundle":
            if _names(resource) & set(names):
                found |= {primitive.id for primitive in resource.primitives()}
            continue
        if {resource.id, resource.full_id} & set(names):
            found |= {primitive.id for primitive in resource.primitives()}
        pending += resource.children
    return frozenset(found)


def shown_history(options: ShowOptions, resource: str) -> bool:
    """Return whether the operation history of a primitive passes the resource filter."""
    return options.only_resources is None or resource in options.parts


def named_itself(options: ShowOptions, resource: ResourceView) -> bool:
    """Return whether the resource filter is unset or names this resource directly."""
    return options.only_resources is None or bool({resource.id, resource.full_id} & set(options.only_resources))
