"""Checks a transition graph against the safety invariants, for every execution order that the graph permits.

No order is enumerated. A resource holds a role on a node from the action that acquires the role until an action that
releases it. Two such periods can overlap unless the graph orders the end of one before the beginning of the other.
Periods that can overlap in pairs can all overlap at once.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from itertools import combinations
from typing import NamedTuple

from pengine.graph import CRM_EVENT, RSC_OP, Action, Graph


@dataclass
class Facts:
    """The real state of the cluster before a transition, and its limits. Resources have their history names."""

    active: set[tuple[str, str]] = field(default_factory=set)
    """Pairs of a resource and a node."""
    promoted: set[tuple[str, str]] = field(default_factory=set)
    sent: set[tuple[str, str]] = field(default_factory=set)
    """Pairs of a resource and a target node for which `migrate_to` has already completed."""
    launchers: dict[str, str] = field(default_factory=dict)
    """For each guest or bundle node, the resource that it runs in."""
    cloned: set[str] = field(default_factory=set)
    """The resources that may be active once on each node."""
    unlimited: set[str] = field(default_factory=set)
    """The resources that may safely be active twice: fence devices, and connections (a remote node has one owner)."""
    promoted_max: dict[str, int] = field(default_factory=dict)


class _Period(NamedTuple):
    resource: str
    node: str
    begin: int | None
    """The id of the action that acquires the role, or None if the resource already has the role."""
    ends: frozenset[int]


def meta(action: Action, name: str) -> str:
    return (action.attributes or {}).get(f"CRM_meta_{name}", "")


def predecessors(graph: Graph, aborting: Collection[int] = ()) -> dict[int, set[int]]:
    """Return, for each action that can run, all actions that must complete before it.

    The results of the `aborting` actions end the transition, so their successors never run.
    """
    found: dict[int, set[int]] = {}
    waiting = {each.actions[0].id: each.inputs for each in graph.synapses}
    while ready := [key for key, inputs in waiting.items() if all(i in found and i not in aborting for i in inputs)]:
        for key in ready:
            inputs = waiting.pop(key)
            found[key] = set(inputs).union(*(found[each] for each in inputs))
    return found


def actions_in_loops(graph: Graph) -> list[str]:
    """Return the actions that can never run because they wait for each other."""
    left = {each.actions[0].id: each for each in graph.synapses}
    while True:
        awaited = {key for each in left.values() for key in each.inputs}
        kept = {key: each for key, each in left.items() if key in awaited and left.keys() & set(each.inputs)}
        if len(kept) == len(left):
            return [f"{each.actions[0].task_key}@{each.actions[0].node_name}" for each in left.values()]
        left = kept


def violations(graph: Graph, facts: Facts, aborting: Collection[int] = ()) -> list[str]:
    """Return one message for each invariant that some execution order violates."""
    check = _Check(graph, facts, aborting)
    return [*check.double_starts(), *check.excess_promotions(), *check.unpaired_migrations()]


class _Check:
    def __init__(self, graph: Graph, facts: Facts, aborting: Collection[int]) -> None:
        self._facts = facts
        self._before = predecessors(graph, aborting)
        self._operations: dict[tuple[str, str, str], list[Action]] = {}
        self._fencings: dict[str, set[int]] = {}
        for action in (each.actions[0] for each in graph.synapses if each.actions[0].id in self._before):
            node = action.node_name or ""
            if action.kind == RSC_OP and action.resource is not None:
                self._operations.setdefault((action.task, action.resource.id, node), []).append(action)
            elif action.kind == CRM_EVENT and action.task == "stonith" and meta(action, "stonith_action") != "on":
                self._fencings.setdefault(node, set()).add(action.id)

    def double_starts(self) -> Iterator[str]:
        begins = [
            *((resource, node, None) for resource, node in sorted(self._facts.active)),
            *((resource, node, each.id) for resource, node, each in self._all("start")),
            *((resource, meta(each, "migrate_target"), each.id) for resource, _, each in self._all("migrate_to")),
        ]
        groups: dict[tuple[str, str], list[_Period]] = {}
        for resource, node, begin in begins:
            key = (resource, node if resource in self._facts.cloned else "")
            groups.setdefault(key, []).append(self._period(resource, node, begin, ("stop", "migrate_to")))
        for (resource, _), periods in groups.items():
            if resource not in self._facts.unlimited and (nodes := self._overlap(periods, 2)):
                yield f"{resource} can be active twice: {nodes}"

    def excess_promotions(self) -> Iterator[str]:
        begins = [
            *((resource, node, None) for resource, node in sorted(self._facts.promoted)),
            *((resource, node, each.id) for resource, node, each in self._all("promote")),
        ]
        periods = [self._period(*each, ("demote", "stop")) for each in begins]
        for name, limit in self._facts.promoted_max.items():
            if nodes := self._overlap([each for each in periods if each.resource.partition(":")[0] == name], limit + 1):
                yield f"{name} can exceed promoted-max={limit}: {nodes}"

    def unpaired_migrations(self) -> Iterator[str]:
        for resource, node, action in self._all("migrate_from"):
            departures = self._operations.get(("migrate_to", resource, meta(action, "migrate_source")), ())
            paired = {each.id for each in departures if meta(each, "migrate_target") == node} & self._before[action.id]
            if not paired and (resource, node) not in self._facts.sent:
                yield f"{resource} can run migrate_from on {node} without migrate_to"

    def _all(self, task: str) -> list[tuple[str, str, Action]]:
        return [(key[1], key[2], each) for key, found in self._operations.items() if key[0] == task for each in found]

    def _period(self, resource: str, node: str, begin: int | None, releases: tuple[str, ...]) -> _Period:
        ends = self._ends(resource, node, releases)
        return _Period(resource, node, begin, frozenset(i for i in ends if begin is None or begin in self._before[i]))

    def _ends(self, resource: str, node: str, tasks: tuple[str, ...]) -> set[int]:
        """Return the actions that release a role. A pseudo action releases nothing."""
        ends = {each.id for task in tasks for each in self._operations.get((task, resource, node), ())}
        ends |= self._fencings.get(node, set())
        if launcher := self._facts.launchers.get(node):
            stops = [self._ends(launcher, host, ("stop",)) for name, host in self._facts.active if name == launcher]
            migrates = any(name == launcher for name, _, _ in self._all("migrate_from"))
            if stops and not migrates:
                ends |= {key for key, done in self._before.items() if all(key in each or each & done for each in stops)}
        return ends

    def _overlap(self, periods: list[_Period], count: int) -> str:
        """Return the nodes of `count` periods that the graph can cause to overlap, or an empty string."""
        for chosen in combinations(periods, count):
            if any(each.begin is not None for each in chosen) and not any(
                self._precedes(one, other) or self._precedes(other, one) for one, other in combinations(chosen, 2)
            ):
                return ", ".join(each.node for each in chosen)
        return ""

    def _precedes(self, first: _Period, then: _Period) -> bool:
        return then.begin is not None and (then.begin in first.ends or bool(first.ends & self._before[then.begin]))
