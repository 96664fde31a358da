"""Build the nodes of a scheduler run, with their attributes, capacity and health scores."""

from __future__ import annotations

from bisect import insort_left

from cib.values.scalars import (
    MINUS_INFINITY,
    ValueFormatError,
    add_scores,
    is_true,
    leading_integer,
    node_name_key,
    parse_score,
    score_or,
)
from pengine.document.cluster_state import NameValueBlock, ResourceDefinition
from pengine.document.nvset_evaluation import evaluate, merge_missing
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import Location

_UTILIZATION_MAX = 2_147_483_647


def build_nodes(cluster: Cluster) -> None:
    """Create the configured nodes, followed by the remote and guest nodes that resources define."""
    for definition in cluster.state.nodes:
        kind = "remote" if definition.kind == "remote" else "cluster"
        node = add_node(cluster, definition.id, definition.name, kind, definition.score)
        node.unclean = kind == "cluster" and cluster.options.startup_fencing
        add_attributes(cluster, node, definition.attributes, overwrite=False)
        node.utilization = utilization_of(definition.utilization, cluster)
    for resource in cluster.state.resources:
        _add_remote_nodes(cluster, resource)


def add_node(cluster: Cluster, identifier: str, name: str, kind: str, score: int) -> Node:
    """Create a node, insert it into the sorted node list, and extend all existing score tables."""
    node = Node(len(cluster.nodes_by_index), identifier, name, kind, score)
    cluster.nodes_by_index.append(node)
    insort_left(cluster.nodes, node, key=_sort_key)
    cluster.node_by_id.setdefault(identifier.lower(), node)
    cluster.node_by_name.setdefault(name.lower(), node)
    places = len(cluster.nodes_by_index)
    for resource in cluster.by_id.values():
        resource.placement.allowed.grow(places)
    for resource in cluster.resources:
        # by_id can miss a resource, because a removed resource may have the same id as a configured one.
        _grow_tables(resource, places)
    _add_builtin_attributes(cluster, node)
    return node


def _grow_tables(resource: Resource, places: int) -> None:
    resource.placement.allowed.grow(places)
    for child in resource.children:
        _grow_tables(child, places)


def find_node(cluster: Cluster, identifier: str | None, name: str | None) -> Node | None:
    """Find a node by id or, failing that, by name."""
    node = cluster.node_by_id.get(identifier.lower()) if identifier is not None else None
    if node is None and name is not None:
        node = cluster.node_by_name.get(name.lower())
    return node


def add_attributes(cluster: Cluster, node: Node, block: NameValueBlock, *, overwrite: bool) -> None:
    """Add node attributes to a node.

    Existing values are replaced only if `overwrite` is true, as for transient attributes.
    """
    values = evaluate(block, cluster.context)
    site_was_set = "site-name" in values
    if overwrite:
        node.attributes.update(values)
    else:
        merge_missing(node.attributes, values)
    if site_was_set:
        node.attributes["#site-name"] = node.attributes["site-name"]


def utilization_of(block: NameValueBlock, cluster: Cluster) -> dict[str, int]:
    """Return utilization attributes as integers. Non-numeric values count as 0."""
    return {
        name: max(-_UTILIZATION_MAX, min(_UTILIZATION_MAX, leading_integer(value) or 0))
        for name, value in evaluate(block, cluster.context).items()
    }


def apply_node_health(cluster: Cluster) -> None:
    """Convert node health scores into location constraints, which are applied before the configured constraints."""
    options = cluster.options
    strategy = options.health_strategy
    if strategy == "none":
        return
    colours = health_colours(cluster)
    base = options.health_base if strategy == "progressive" else 0
    for node in cluster.nodes:
        score = node_health(node, colours, base)
        if score == 0:
            continue
        for resource in cluster.resources:
            if score < 0 and is_true(resource.meta.get("allow-unhealthy-nodes")):
                continue
            location = Location(f"health-{node.id}", resource, 0, 0)
            location.scores[node.index] = score
            cluster.locations.append(location)
            resource.locations.append(location)


def health_colours(cluster: Cluster) -> dict[str, int]:
    """Return the scores of red, yellow and green under the configured node-health-strategy."""
    options = cluster.options
    strategy = options.health_strategy
    if strategy == "migrate-on-red":
        return {"red": MINUS_INFINITY, "yellow": 0, "green": 0}
    if strategy == "only-green":
        return {"red": MINUS_INFINITY, "yellow": MINUS_INFINITY, "green": 0}
    if strategy in ("progressive", "custom"):
        return {"red": options.health_red, "yellow": options.health_yellow, "green": options.health_green}
    return {"red": 0, "yellow": 0, "green": 0}


def node_health(node: Node, colours: dict[str, int], base: int) -> int:
    """Return the sum of a node's health attributes."""
    score = base
    for name, value in node.attributes.items():
        if name.startswith("#health"):
            lowered = value.lower()
            try:
                amount = colours[lowered] if lowered in colours else parse_score(value)
            except ValueFormatError:
                continue
            score = add_scores(score, amount)
    return score


def _sort_key(node: Node) -> tuple[tuple[int, int, int], ...]:
    return node_name_key(node.name)


def _add_builtin_attributes(cluster: Cluster, node: Node) -> None:
    name = cluster.options.cluster_name
    attributes = node.attributes
    attributes["#uname"] = node.name
    attributes["#id"] = node.id
    attributes["#kind"] = node.kind
    dc = cluster.state.attributes.get("dc-uuid")
    is_dc = dc is not None and dc.lower() == node.id.lower()
    attributes["#is_dc"] = "true" if is_dc else "false"
    if is_dc:
        cluster.dc = node
    if name:
        attributes["#cluster-name"] = name
        attributes["#site-name"] = name


def _add_remote_nodes(cluster: Cluster, definition: ResourceDefinition) -> None:
    """Create the remote or guest nodes that a primitive or group defines. Clones cannot define nodes."""
    if definition.tag == "primitive":
        if definition.type == "remote" and definition.provider == "pacemaker":
            name: str | None = definition.id
        else:
            name = definition.guest["remote-node"] if definition.guest is not None else None
        if name is not None and name.lower() not in cluster.node_by_name:
            add_node(cluster, name, name, "remote", 0)
    elif definition.tag == "group":
        for child in definition.children:
            _add_remote_nodes(cluster, child)


def health_state(cluster: Cluster, node: Node) -> int:
    """Return the worst state among a node's health attributes: a negative number for red, 0 for yellow, positive for
    green.

    A numeric attribute counts as red if it does not exceed `node-health-red`. Otherwise it counts as yellow if it does
    not exceed `node-health-yellow`, unless that option equals `node-health-green`.
    """
    if cluster.options.health_strategy == "none":
        return 1
    colours = health_colours(cluster)
    state = 1
    for name, value in node.attributes.items():
        if not name.startswith("#health"):
            continue
        named = {"red": -1, "yellow": 0, "green": 1}.get(value.lower())
        if named is None:
            score = score_or(value)
            if score <= colours["red"]:
                named = -1
            else:
                named = 0 if score <= colours["yellow"] != colours["green"] else 1
        state = min(state, named)
    return state


def is_connecting(node: Node) -> bool:
    """Return whether a cluster node is still trying to connect to this remote node.

    The scheduler already treats the remote node as online during the attempt.
    """
    return node.connection is not None and not node.is_guest and node.connection.found.start_pending
