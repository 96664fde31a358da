"""The resources of a service, in the order in which rgmanager starts them."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from manage.importers.cman.xml_elements import Tag

_STARTS_FIRST = {
    "service": ("lvm", "fs", "clusterfs", "netfs", "nfsexport", "nfsclient", "ip", "smb", "script"),
    "fs": ("fs", "clusterfs", "nfsexport"),
    "clusterfs": ("fs", "clusterfs", "nfsexport"),
    "nfsserver": ("nfsclient", "ip"),
}
"""The start order of child types for each parent type, from the agents' metadata. Others follow in file order."""
_SUBTREES = {"0": "", "no": "", "1": "independent", "yes": "independent", "2": "non-critical"}

Definitions = dict[tuple[str, str], Tag]
"""The elements of `<resources>`, by type and reference name."""


@dataclass(eq=False)
class Resource:
    """One resource in an rgmanager service's resource tree.

    `use` is its XML element in the tree. `tag` is the element that defines it, which is a different one if the resource
    is included with `ref`.
    """

    use: Tag
    tag: Tag
    parent: Resource | None
    subtree: str = ""
    """`independent` or `non-critical` if this resource is the root of such a subtree."""

    @property
    def name(self) -> str:
        """The name by which a `ref` attribute refers to the resource."""
        return self.tag.needed(_key_of(self.tag))

    @property
    def head(self) -> Resource:
        """The root of the subtree that rgmanager recovers together with this resource.

        This is the enclosing independent or non-critical subtree, or else the whole service.
        """
        return self if self.subtree or self.parent is None else self.parent.head

    @property
    def service(self) -> Resource:
        """The service at the root of the resource's tree."""
        return self.parent.service if self.parent else self

    def is_below(self, kind: str) -> bool:
        """Return whether the resource has an ancestor of the given type."""
        return self.parent is not None and (self.parent.tag.name == kind or self.parent.is_below(kind))

    def inherited(self, *names: str) -> str:
        """Return the value of an attribute, given its alternative names.

        If the resource does not set it, search its ancestors.
        """
        own = next((self.tag.text(name) for name in names if name in self.tag.values), "")
        return own or (self.parent.inherited(*names) if self.parent else "")


def definitions_in(manager: Tag) -> Definitions:
    """Index the shared definitions in `<resources>`. Raises NotImported for duplicates."""
    found: Definitions = {}
    for section in manager.below("resources"):
        section.is_used = True
        for tag in section.children:
            name = tag.values.get(_key_of(tag), "").strip()
            if name and (first := found.setdefault((tag.name, name), tag)) is not tag:
                raise tag.error(f"the name '{name}' is already used on line {first.place.line}")
    return found


def _key_of(tag: Tag) -> str:
    return {"ip": "address", "SAPInstance": "InstanceName", "SAPDatabase": "SID"}.get(tag.name, "name")


def in_start_order(use: Tag, definitions: Definitions, parent: Resource | None = None) -> Iterator[Resource]:
    """Yield a resource and then its descendants, in rgmanager's start order. Raises NotImported."""
    tag = use
    if reference := use.text("ref").strip():
        if (use.name, reference) not in definitions:
            raise use.error(f'ref="{reference}": <resources> has no such <{use.name}>')
        tag = definitions[use.name, reference]
        tag.is_named = True
    resource = Resource(use, tag, parent)
    if parent is not None:
        word = use.choice("__independent_subtree", (*_SUBTREES, "non-critical"), "0")
        resource.subtree = _SUBTREES.get(word, word)
    yield resource
    first = _STARTS_FIRST.get(use.name, ())
    for child in sorted(use.children, key=lambda each: first.index(each.name) if each.name in first else len(first)):
        if child.name != "action":
            yield from in_start_order(child, definitions, resource)
