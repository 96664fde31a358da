"""Partition the configuration into independent sets of resources.

A *component* is a set of top-level resources that constraints connect, directly or indirectly. Components affect each
other only through the state and the load of the nodes.
"""

from __future__ import annotations

from collections.abc import Sequence

from cib.values.attribute_names import base_name
from pengine.document.cluster_state import ClusterState, NameValueBlock, ResourceDefinition
from pengine.document.constraints import ConstraintDefinition


class Component:
    """A set of top-level resources that are linked by constraints, together with those constraints.

    `steady` is true if their configuration depends on neither time nor node attributes, and refers only to objects that
    exist.
    """

    __slots__ = ("constraints", "name", "primitives", "resources", "steady")

    def __init__(self, name: str) -> None:
        self.name = name
        """The id of the component's first resource."""
        self.resources: list[ResourceDefinition] = []
        self.primitives: set[str] = set()
        """The ids of all primitives in the component."""
        self.constraints: list[ConstraintDefinition] = []
        self.steady = True

    def same_as(self, other: Component) -> bool:
        """Return whether two sets of linked resources have the same definitions, compared by object identity."""
        return _same(self.resources, other.resources) and _same(self.constraints, other.constraints)


class Components:
    """Divides the configured resources into components: sets of resources that are linked by constraints.

    `constraints` lists all constraints in order, each with the name of its component. The name is None if the
    constraint may match any resource, or refers to no configured resource.

    If `ambiguous` is true, the division must not be used. This happens if an ID is duplicated or a rule-based
    constraint may affect any resource.
    """

    __slots__ = ("_owner", "_root", "all", "ambiguous", "constraints", "positions")

    def __init__(self, state: ClusterState) -> None:
        self._owner: dict[str, str] = {}
        """The id of the top-level resource for each resource id."""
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
            self.constraints.append((constraint, self._add_constraint(constraint, owners)))

    def containing(self, name: str) -> Component | None:
        """Return the component (set of resources linked by constraints) that contains a resource or clone instance, or
        None.
        """
        owner = self._owner.get(name) or self._owner.get(base_name(name))
        return self.all[self._find(owner)] if owner is not None else None

    def same_global_constraints(self, other: Components) -> bool:
        """Return whether both configurations have the same constraints that are not tied to particular resources.

        An example is a constraint with `rsc-pattern`.
        """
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
        """Return the top-level resource for each id in a constraint, with None for an unknown id."""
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
                # A component is named after its first resource in the configuration.
                first, second = sorted((one, other), key=self.positions.__getitem__)
                self._root[second] = first

    def _add_constraint(self, constraint: ConstraintDefinition, owners: list[str | None]) -> str | None:
        """Add a constraint to the component (set of linked resources) that contains its resources.

        Return the component's name, or None if there is no such component.
        """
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
