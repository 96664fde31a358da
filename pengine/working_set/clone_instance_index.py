"""Indexes of the instances of a clone or bundle, and of their actions, by node."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Action, Resource


class InstanceActions:
    """A cache of the clone instances' actions of one type, such as `start`, used when orderings are applied to the
    clone.

    `newest` lists the most recently created action of each instance, and `by_node` lists the actions by node index.

    For a cloned group, the group's pseudo-action is listed under every node on which a member has the action. `groups`
    is the number of group instances that have the action.
    """

    __slots__ = ("by_node", "groups", "newest")

    def __init__(self) -> None:
        self.newest: list[Action] = []
        self.by_node: dict[int, list[Action]] = {}
        self.groups = 0

    def add(self, index: int, action: Action) -> None:
        """Record an instance's action on the node with this index."""
        self.by_node.setdefault(index, []).append(action)


class MemberPlaces:
    """Records where the instances of a cloned primitive are active or have been probed.

    `active` maps each node to the first instance that is active there. `known` holds the nodes on which any instance
    has been probed.
    """

    __slots__ = ("active", "known")

    def __init__(self, members: list[Resource]) -> None:
        self.active: dict[int, Resource] = {}
        self.known: set[int] = set()
        for member in members:
            for node in member.found.running_on:
                self.active.setdefault(node.index, member)
            self.known.update(member.found.known_on)
