"""The resources of a service, in the order in which rgmanager starts them."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from manage.importing.cman.conversion import Tag

_STARTS_FIRST = {
    "service": ("lvm", "fs", "clusterfs", "netfs", "nfsexport", "nfsclient", "ip", "smb", "script"),
    "fs": ("fs", "clusterfs", "nfsexport"),
    "clusterfs": ("fs", "clusterfs", "nfsexport"),
    "nfsserver": ("nfsclient", "ip"),
}
"""By the type of the parent. Other children follow as they stand. Source: `<special>` in the agents' meta-data."""
_SUBTREES = {"0": "", "no": "", "1": "independent", "yes": "independent", "2": "non-critical"}

Definitions = dict[tuple[str, str], Tag]
"""The elements of `<resources>`, by type and by what a `ref` says."""


@dataclass(eq=False)
class Resource:
    """A place in a tree: `use` stands there, and `tag` has the parameters. They differ where there is a `ref`."""

    use: Tag
    tag: Tag
    parent: Resource | None
    subtree: str = ""
    """`independent` or `non-critical` where one begins here."""

    @property
    def name(self) -> str:
        """As a `ref` would say it."""
        return self.tag.needed(_key_of(self.tag))

    @property
    def head(self) -> Resource:
        """With what it is recovered: the beginning of its subtree, or the service."""
        return self if self.subtree or self.parent is None else self.parent.head

    @property
    def service(self) -> Resource:
        """The root of its tree."""
        return self.parent.service if self.parent else self

    def is_below(self, kind: str) -> bool:
        """Whether an element of this type is around it."""
        return self.parent is not None and (self.parent.tag.name == kind or self.parent.is_below(kind))

    def inherited(self, *names: str) -> str:
        """The first of these attributes, its own or of the nearest one above it."""
        own = next((self.tag.text(name) for name in names if name in self.tag.values), "")
        return own or (self.parent.inherited(*names) if self.parent else "")


def definitions_in(manager: Tag) -> Definitions:
    """Raises NotImported."""
    found: Definitions = {}
    for section in manager.below("resources"):
        section.is_used = True
        for tag in section.children:
            name = tag.values.get(_key_of(tag), "").strip()
            if name and (first := found.setdefault((tag.name, name), tag)) is not tag:
                raise tag.refusal(f"'{name}' is that of line {first.place.line} already")
    return found


def _key_of(tag: Tag) -> str:
    return {"ip": "address", "SAPInstance": "InstanceName", "SAPDatabase": "SID"}.get(tag.name, "name")


def in_start_order(use: Tag, definitions: Definitions, parent: Resource | None = None) -> Iterator[Resource]:
    """An element, then all below it. Raises NotImported."""
    tag = use
    if reference := use.text("ref").strip():
        if (use.name, reference) not in definitions:
            raise use.refusal(f'ref="{reference}": <resources> has no such <{use.name}>')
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
