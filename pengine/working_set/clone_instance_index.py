"""Indexes of the instances of a clone or bundle, and of their actions, by node."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Action, Resource


class InstanceActions:
    """The newest action of each clone instance for one task, cached for all orderings that involve the clone.

    `newest` lists the actions regardless of node, and `by_node` groups them by node index. An instance that is a group
    is represented by the group's own action, on each node where a member has one. `groups` counts the group instances
    that have the action.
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
    """A per-node index of a clone's instances or members.

    `active` gives the first one that is active on each node, and `known` holds the nodes on which any of them has been
    probed.
    """

    __slots__ = ("active", "known")

    def __init__(self, members: list[Resource]) -> None:
        self.active: dict[int, Resource] = {}
        self.known: set[int] = set()
        for member in members:
            for node in member.found.running_on:
                self.active.setdefault(node.index, member)
            self.known.update(member.found.known_on)
