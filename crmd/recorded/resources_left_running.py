"""Records the resources that a stopped node left running, and prevents starting them elsewhere.

A clean shutdown does not stop unmanaged resources (maintenance, is-managed=false, or blocked by a failed stop). The
node lists them in a *mark*, a permanent node attribute that is acknowledged before it announces its leave.

The scheduler assumes that a node that left cleanly runs nothing, and would start such a resource elsewhere once it is
managed again. The DC withholds that start. Every quorate DC has the mark, because an acknowledged configuration change
is present in every later quorate view.

The mark is removed when the node is fenced or confirmed as down. It is also removed when the node has rejoined and the
cluster is idle, because all resources have then been probed there.
"""

from __future__ import annotations

from collections.abc import Iterable
from copy import copy

import msgspec

from cib.configuration import ConfiguredNode
from cib.values.attribute_names import LEFT_RUNNING
from crmd.recorded.transition_actions import meta
from ipc.text.integer_parsing import is_number
from lrmd.messages import inner_name
from pengine.graph import PSEUDO_EVENT, Action, Graph, Synapse

_PROMOTED = "promoted"
_ACTIVATES = ("start", "migrate_from")


class LeftResource(msgspec.Struct, frozen=True):
    """A resource that keeps running while its node's cluster software is stopped."""

    id: str
    """The resource's name as used in operations."""
    promoted: bool = False
    score: str = ""
    """The resource's promotion score on the node, if any. It would otherwise be lost when the node leaves."""


class LeftRunningMark(msgspec.Struct, frozen=True):
    """The CIB record of the resources that a node left running when its cluster software stopped."""

    node: str
    resources: tuple[LeftResource, ...]


def to_text(resources: Iterable[LeftResource]) -> str:
    """Format resources as the value of the left-running attribute, such as `vip,fs,db=promoted/100`."""
    return ",".join(
        each.id + (f"={_PROMOTED if each.promoted else ''}/{each.score}" if each.promoted or each.score else "")
        for each in resources
    )


def from_text(text: str) -> tuple[LeftResource, ...]:
    """Parse the node attribute that lists the resources left running on a stopped node, such as `vip,db=promoted/100`.

    Parsing is lenient, because administrators can set the attribute by hand. A malformed entry still counts as a
    running resource.
    """
    found = []
    for word in text.replace(",", " ").split():
        name, _, rest = word.partition("=")
        role, _, score = rest.partition("/")
        if name:
            found.append(LeftResource(name, role.lower() == _PROMOTED, score))
    return tuple(found)


def marks(nodes: Iterable[ConfiguredNode]) -> tuple[LeftRunningMark, ...]:
    """Return the CIB's record, for each configured node, of the resources that it left running when it shut down."""
    read = (LeftRunningMark(node.uname, from_text(node.attributes.get(LEFT_RUNNING, ""))) for node in nodes)
    return tuple(mark for mark in read if mark.resources)


class Withheld(msgspec.Struct, frozen=True):
    """A resource whose start or promotion is blocked because a stopped node left it running."""

    resource: str
    node: str
    """The node that left the resource running."""


def withhold(
    graph: Graph, present: tuple[LeftRunningMark, ...], cluster_size: int
) -> tuple[Graph, tuple[Withheld, ...]]:
    """Filter a transition graph so that it does not start or promote resources that a stopped node left running.

    Return the new graph and the blocked resources. Actions that depend on a removed action are removed too. `present`
    holds the CIB's records of the resources left running, and `cluster_size` is the number of configured nodes.
    """
    if not present:
        return graph, ()
    held: dict[Withheld, None] = {}
    gone: set[int] = set()
    for synapse in graph.synapses:
        for action in synapse.actions:
            reason = _forbidden(action, present, cluster_size)
            if reason is not None:
                held[reason] = None
                gone.add(action.id)
    if not gone:
        return graph, ()
    return without(graph, gone), tuple(held)


def without_starts(graph: Graph, cluster_size: int) -> Graph:
    """Return the graph without the starts and promotions that are unsafe while a node's state is unknown."""
    gone = {action.id for action in activations(graph, cluster_size)}
    return without(graph, gone) if gone else graph


def activations(graph: Graph, cluster_size: int) -> list[Action]:
    """Return the starts and promotions that are unsafe if the resource is already active on another node."""
    return [
        action
        for synapse in graph.synapses
        for action in synapse.actions
        if action.resource is not None and action.kind != PSEUDO_EVENT and action.resource.standard != "stonith"
        if action.task == "promote" or (action.task == "start" and not _may_run_beside(action, cluster_size))
    ]


def withheld_notice(withheld: tuple[Withheld, ...]) -> str:
    """Return the status message for resources that cannot start because a stopped node left them running."""
    by_node: dict[str, list[str]] = {}
    for each in withheld:
        by_node.setdefault(each.node, []).append(each.resource)
    parts = [f"{', '.join(names)} on {node}" for node, names in by_node.items()]
    return (
        "These resources were left running when the cluster software was stopped, and will not be "
        f"started elsewhere: {'; '.join(parts)}. Run 'heartbeat start' on that node to manage them "
        "again. Only if you have verified that the node is powered off, run 'stonith_admin "
        f"--confirm={next(iter(by_node))}'."
    )


def _forbidden(action: Action, present: tuple[LeftRunningMark, ...], cluster_size: int) -> Withheld | None:
    resource = action.resource
    if resource is None or action.kind == PSEUDO_EVENT or action.task not in (*_ACTIVATES, "promote"):
        return None
    for mark in present:
        for left in mark.resources:
            if action.task == "promote":
                conflicts = left.promoted and inner_name(left.id)[0] == resource.id
            else:
                conflicts = left.id == resource.id and not _may_run_beside(action, cluster_size)
            if conflicts:
                return Withheld(resource.id, mark.node)
    return None


def _may_run_beside(action: Action, cluster_size: int) -> bool:
    """Return whether a start is safe even if the resource is already running on another node.

    This is true only for an instance of an anonymous clone whose clone-max allows it to run on every node. With a lower
    clone-max, the start could exceed that limit.
    """
    limit = meta(action, "clone_max")
    return (
        bool(meta(action, "clone"))
        and meta(action, "globally_unique", "false") != "true"
        and is_number(limit)
        and int(limit) >= cluster_size
    )


def without(graph: Graph, gone: set[int]) -> Graph:
    """Return the graph without the given actions and their dependents. The dependents are added to `gone`."""
    needed_by: dict[int, list[Synapse]] = {}
    for synapse in graph.synapses:
        for needed in synapse.inputs:
            needed_by.setdefault(needed, []).append(synapse)
    waiting = list(gone)
    while waiting:
        for synapse in needed_by.get(waiting.pop(), ()):
            new = [action.id for action in synapse.actions if action.id not in gone]
            gone.update(new)
            waiting += new
    kept = tuple(synapse for synapse in graph.synapses if not any(action.id in gone for action in synapse.actions))
    lighter = copy(graph)
    # A graph that has only pseudo-actions left is empty.
    lighter.synapses = kept if any(action.kind != PSEUDO_EVENT for each in kept for action in each.actions) else ()
    return lighter
