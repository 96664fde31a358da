"""Parts of the configuration that have nothing to do with each other.

A *component* is a set of outermost resources (those that are in no other) that constraints tie together, directly or
not. What is decided about one component depends on others only by the nodes: their state, and how many resources they
have.
"""

from __future__ import annotations

from collections.abc import Sequence

from cib.values.attribute_names import base_name
from pengine.document.constraints import ConstraintDefinition
from pengine.document.state import ClusterState, NameValueBlock, ResourceDefinition


class Component:
    """Outermost resources that are tied together, with the constraints that concern them, both as configured.

    `steady`: what is configured here means the same on all nodes and at all times, and all names are known.
    """

    __slots__ = ("constraints", "name", "primitives", "resources", "steady")

    def __init__(self, name: str) -> None:
        self.name = name
        """The id of the first resource."""
        self.resources: list[ResourceDefinition] = []
        self.primitives: set[str] = set()
        """The ids of all primitives in them."""
        self.constraints: list[ConstraintDefinition] = []
        self.steady = True

    def same_as(self, other: Component) -> bool:
        """Say whether both consist of the very same definitions."""
        return _same(self.resources, other.resources) and _same(self.constraints, other.constraints)


class Components:
    """All components of a configuration, and to which of them names belong.

    `constraints` are all there are, in their order, with the names of their components (None: it may concern any
    resource, or nothing that is configured). With `ambiguous` nothing can be said: an id stands for several things, or
    something that changes with time may concern everything.
    """

    __slots__ = ("_owner", "_root", "all", "ambiguous", "constraints", "positions")

    def __init__(self, state: ClusterState) -> None:
        self._owner: dict[str, str] = {}
        """By the id of any resource that of the outermost one."""
        self._root: dict[str, str] = {}
        self.ambiguous = False
        self.constraints: list[tuple[ConstraintDefinition, str | None]] = []
        self.positions = {definition.id: position for position, definition in enumerate(state.resources)}
        for definition in state.resources:
            self._root[definition.id] = definition.id
            self._own(definition, definition.id)
        named = [(constraint, self._owners(state, constraint)) for constraint in state.constraints]
        for _, owners in named:
            self._unite([owner for owner in owners if owner is not None])
        self.all: dict[str, Component] = {}
        for definition in state.resources:
            component = self.all.setdefault(self._find(definition.id), Component(self._find(definition.id)))
            component.resources.append(definition)
            _add_primitives(definition, component.primitives)
            component.steady = component.steady and _is_steady(definition)
        for constraint, owners in named:
            self.constraints.append((constraint, self._place(constraint, owners)))

    def of(self, name: str) -> Component | None:
        """Return the component that a resource, an instance or the history of one belongs to."""
        owner = self._owner.get(name) or self._owner.get(base_name(name))
        return self.all[self._find(owner)] if owner is not None else None

    def same_everywhere(self, other: Components) -> bool:
        """Say whether the constraints that may concern any resource are the same."""
        return _same(
            [item for item, component in self.constraints if component is None],
            [item for item, component in other.constraints if component is None],
        )

    def _own(self, definition: ResourceDefinition, outermost: str) -> None:
        if definition.id in self._owner:
            self.ambiguous = True
        self._owner[definition.id] = outermost
        for child in definition.children:
            self._own(child, outermost)

    def _owners(self, state: ClusterState, constraint: ConstraintDefinition) -> list[str | None]:
        """Return the outermost resources that a constraint names; None for what is not known."""
        owners: list[str | None] = []
        for name in _names(constraint):
            if name not in self._owner and name in state.tags:
                owners += [self._owner.get(member) for member in state.tags[name]]
            else:
                owners.append(self._owner.get(name) or self._owner.get(base_name(name)))
        return owners

    def _find(self, name: str) -> str:
        root = name
        while self._root[root] != root:
            root = self._root[root]
        while self._root[name] != root:
            self._root[name], name = root, self._root[name]
        return root

    def _unite(self, names: list[str]) -> None:
        for name in names[1:]:
            one, other = self._find(names[0]), self._find(name)
            if one != other:
                # The first one configured names the component.
                first, second = sorted((one, other), key=self.positions.__getitem__)
                self._root[second] = first

    def _place(self, constraint: ConstraintDefinition, owners: list[str | None]) -> str | None:
        """Give a constraint to its component and return the name of that."""
        known = [owner for owner in owners if owner is not None]
        if not known:
            self.ambiguous = self.ambiguous or not constraint.is_plain
            return None
        component = self.all[self._find(known[0])]
        component.constraints.append(constraint)
        if len(known) < len(owners) or not constraint.is_plain:
            component.steady = False
        return component.name


def _add_primitives(definition: ResourceDefinition, found: set[str]) -> None:
    if definition.tag == "primitive":
        found.add(definition.id)
    for child in definition.children:
        _add_primitives(child, found)


def _same(left: Sequence[object], right: Sequence[object]) -> bool:
    return len(left) == len(right) and all(one is other for one, other in zip(left, right, strict=True))


def _names(constraint: ConstraintDefinition) -> list[str]:
    found = [name for name in constraint.named if name is not None]
    for item in constraint.sets:
        found += item.members
    return found


def _is_steady(definition: ResourceDefinition) -> bool:
    blocks: list[NameValueBlock] = [definition.meta, definition.parameters, definition.utilization]
    for operation in definition.operations:
        blocks += (operation.meta, operation.parameters)
    return not any(block.has_rules for block in blocks) and all(_is_steady(child) for child in definition.children)
