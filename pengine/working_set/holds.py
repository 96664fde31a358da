"""Look up the holds, which allow a restart in place before a lost node is fenced. See docs/design/transitions.md."""

from __future__ import annotations

from pengine.constants import PROMOTED
from pengine.document.cluster_state import NO_HOLDS, Holds
from pengine.working_set.action_creation import can_fence
from pengine.working_set.cluster_model import Cluster, Node, Resource


def hold_name(resource: Resource) -> str:
    """Return a primitive's name in a hold. The instances of an anonymous clone share one name."""
    return resource.id if resource.settings.unique else resource.base_id


def is_lost(node: Node) -> bool:
    """Return whether a node must be fenced by a device, or is a guest on such a node."""
    return any(map(_needs_device, (node, *_hosts(node))))


def common_holds(cluster: Cluster) -> Holds:
    """Return the holds that are valid against every node that a device must fence."""
    found = [_valid_holds(node) for node in cluster.nodes if _needs_device(node) and can_fence(cluster, node)]
    if not found or not cluster.state.as_run:
        return NO_HOLDS
    return Holds(
        found[0].started.intersection(*(each.started for each in found[1:])),
        found[0].promoted.intersection(*(each.promoted for each in found[1:])),
    )


def is_held_against(cluster: Cluster, target: Node, resource: Resource, node: Node, task: str) -> bool:
    """Return whether the start or promotion of a primitive on `node` need not wait for the fencing of `target`."""
    holds = _valid_holds(next(filter(_needs_device, _hosts(target)), target))
    places = holds.promoted if task == "promote" else holds.started
    if (hold_name(resource), node.name) not in places or not cluster.state.as_run:
        return False
    if any(each is not node for each in resource.found.running_on):
        return False
    if any(each is resource for each, _, _ in cluster.possible_arrivals):
        return False
    return task != "promote" or not has_lost_primary(resource.top())


def has_lost_primary(resource: Resource) -> bool:
    """Return whether an instance of a promotable clone is promoted on a lost node."""
    if resource.children:
        return any(map(has_lost_primary, resource.children))
    return resource.found.orig_role == PROMOTED and any(map(is_lost, resource.found.running_on))


def _needs_device(node: Node) -> bool:
    # A remote node that has not been seen may still be reached through another member.
    return node.unclean and not node.is_guest and (node.seen or not node.is_remote_kind)


def _valid_holds(node: Node) -> Holds:
    return node.holds if node.is_remote_kind or not node.online else NO_HOLDS


def _hosts(node: Node) -> list[Node]:
    """Return the nodes that run a guest node's virtual machine or container, directly or through other guests."""
    found = [node]
    for each in found:
        launcher = each.connection.launcher if each.connection is not None else None
        found += [host for host in (launcher.found.running_on if launcher else ()) if host not in found]
    return found[1:]
