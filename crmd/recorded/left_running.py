"""What a node left running when its cluster software was stopped, and what that forbids meanwhile (pure functions).

A resource that is not managed (maintenance, is-managed=false, a stop that failed and blocks) is left alone when its
node stops in good order. The node's last word about it is a mark: a node attribute in the configuration, on the disks
of whoever keeps configuration changes before the node says goodbye.

Safety: the policy engine takes a node that said goodbye for one on which nothing runs, and so may order the resource
elsewhere as soon as it is managed again. The DC withholds that. Whoever is DC with quorum has the mark, because an
acknowledged change of the configuration is in every later view with quorum. The mark goes when a device or a person has
confirmed that the node is off, or when the node is a member again and the cluster came to rest: then every resource was
probed there, and the history says what runs.
"""

from __future__ import annotations

from collections.abc import Iterable
from copy import copy

import msgspec

from cib.configuration import ConfiguredNode
from cib.values.attribute_names import LEFT_RUNNING
from crmd.recorded.orders import meta
from ipc.digits import is_number
from lrmd.messages import inner_name
from pengine.graph import PSEUDO_EVENT, Action, Graph, Synapse

_PROMOTED = "promoted"
_ACTIVATES = ("start", "migrate_from")


class LeftResource(msgspec.Struct, frozen=True):
    """One resource that goes on without the cluster's software."""

    id: str
    """As operations name it."""
    promoted: bool = False
    score: str = ""
    """Its promotion score there, which ends with the node's membership; empty: none."""


class LeftRunningMark(msgspec.Struct, frozen=True):
    """What one node left running."""

    node: str
    resources: tuple[LeftResource, ...]


def to_text(resources: Iterable[LeftResource]) -> str:
    """The attribute's value: `vip,fs,db=promoted/100`."""
    return ",".join(
        each.id + (f"={_PROMOTED if each.promoted else ''}/{each.score}" if each.promoted or each.score else "")
        for each in resources
    )


def from_text(text: str) -> tuple[LeftResource, ...]:
    """Read the attribute's value. People can write it as well: every word names a resource, whatever else it says."""
    found = []
    for word in text.replace(",", " ").split():
        name, _, rest = word.partition("=")
        role, _, score = rest.partition("/")
        if name:
            found.append(LeftResource(name, role.lower() == _PROMOTED, score))
    return tuple(found)


def marks(nodes: Iterable[ConfiguredNode]) -> tuple[LeftRunningMark, ...]:
    """All marks of the configuration."""
    read = (LeftRunningMark(node.uname, from_text(node.attributes.get(LEFT_RUNNING, ""))) for node in nodes)
    return tuple(mark for mark in read if mark.resources)


class Withheld(msgspec.Struct, frozen=True):
    """A resource that is not started, or not promoted, because of a mark."""

    resource: str
    node: str
    """Which left it running."""


def withhold(
    graph: Graph, present: tuple[LeftRunningMark, ...], cluster_size: int
) -> tuple[Graph, tuple[Withheld, ...]]:
    """Take out of a graph what the marks forbid, with all that waits for it; and what was forbidden.

    `present` are the marks of nodes that are not here, `cluster_size` is the number of configured nodes.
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
    """The graph while anything may run on some node: without what must not be started or promoted twice."""
    gone = {action.id for action in activations(graph, cluster_size)}
    return without(graph, gone) if gone else graph


def activations(graph: Graph, cluster_size: int) -> list[Action]:
    """The starts and promotions that must not be done twice."""
    return [
        action
        for synapse in graph.synapses
        for action in synapse.actions
        if action.resource is not None and action.kind != PSEUDO_EVENT and action.resource.standard != "stonith"
        if action.task == "promote" or (action.task == "start" and not _may_run_beside(action, cluster_size))
    ]


def sentence(withheld: tuple[Withheld, ...]) -> str:
    """What people are told."""
    by_node: dict[str, list[str]] = {}
    for each in withheld:
        by_node.setdefault(each.node, []).append(each.resource)
    parts = [f"{', '.join(names)} on {node}" for node, names in by_node.items()]
    return (
        f"Left running when the cluster software was stopped, and so started nowhere else: {'; '.join(parts)}. "
        "'heartbeat start' there takes it over; if the node is surely off: "
        f"stonith_admin --confirm={next(iter(by_node))}."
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
    """Whether an instance of the same name may run on several nodes: a clone's that has one for each of them.

    Where there are fewer instances than nodes, the one that was left may be the last that is allowed.
    """
    limit = meta(action, "clone_max")
    return (
        bool(meta(action, "clone"))
        and meta(action, "globally_unique", "false") != "true"
        and is_number(limit)
        and int(limit) >= cluster_size
    )


def without(graph: Graph, gone: set[int]) -> Graph:
    """The graph without these actions and all that can't happen without them; `gone` grows by those."""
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
    # Points that others wait for are nothing to do by themselves.
    lighter.synapses = kept if any(action.kind != PSEUDO_EVENT for each in kept for action in each.actions) else ()
    return lighter
