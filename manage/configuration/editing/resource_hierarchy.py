"""The hierarchy of resources within groups, clones and bundles."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from cib.tree.xml import Element, children
from manage.configuration.editing.sections import CONTAINERS, RESOURCES, kind_of


class Nesting:
    """A snapshot of the resource hierarchy, indexed by resource ID."""

    def __init__(self, outermost: Iterable[Element]) -> None:
        self._elements: dict[str, Element] = {}
        self._containers: dict[str, tuple[str, ...]] = {}
        self._members: dict[str, list[str]] = {}
        self._read(outermost, ())

    @classmethod
    def of(cls, root: Element) -> Nesting:
        """Build the hierarchy of all resources in a `configuration` element."""
        return cls(element for section in root.iterchildren("resources") for element in children(section))

    def _read(self, elements: Iterable[Element], containers: tuple[str, ...]) -> None:
        for element in elements:
            name = element.get("id", "")
            if element.tag not in RESOURCES or name in self._elements:
                continue
            self._elements[name], self._containers[name] = element, containers
            if containers:
                self._members.setdefault(containers[-1], []).append(name)
            if element.tag in CONTAINERS:
                self._read(children(element), (*containers, name))

    def __contains__(self, name: str) -> bool:
        return name in self._elements

    def __iter__(self) -> Iterator[str]:
        return iter(self._elements)

    def __getitem__(self, name: str) -> Element:
        return self._elements[name]

    def containers(self, name: str) -> tuple[str, ...]:
        """Return the ancestors of a resource, outermost first."""
        return self._containers.get(name, ())

    def has_new_parent(self, name: str, earlier: Nesting) -> bool:
        """Return whether a resource is in a group, clone or bundle that did not contain it in an earlier hierarchy."""
        return not set(self.containers(name)) <= set(earlier.containers(name))

    def members(self, name: str) -> list[str]:
        """Return the direct members of a group, clone or bundle, in order."""
        return self._members.get(name, [])

    def primitives(self, name: str) -> list[str]:
        """Return the primitives within a resource, or the resource itself if it is a primitive."""
        return [each for member in self.members(name) for each in self.primitives(member)] or [name]

    def outermost(self, name: str) -> str:
        """Return a resource's top-level ancestor, or the resource itself if it has no parent."""
        return (*self.containers(name), name)[0]

    def constraint_target(self, name: str) -> str:
        """Return the ID that a constraint must use for a resource: its enclosing clone or bundle, if it has one."""
        outermost = self.outermost(name)
        return name if outermost == name or self._elements[outermost].tag == "group" else outermost

    def why_hidden(self, name: str) -> str:
        """Return the reason why constraints cannot refer to a resource, or an empty string if they can."""
        holder = self.constraint_target(name)
        return "" if holder == name else f"'{name}' is inside {kind_of(self._elements[holder])} '{holder}'"
