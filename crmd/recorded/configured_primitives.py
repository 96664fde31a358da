"""Reads the primitives of selected agents from the configuration, with their inherited attributes."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cib.document import Document
from cib.tree.nvpairs import values_of
from cib.tree.xml import Element, finder

_MAY_BE_FILESYSTEM = finder("descendant::primitive[@type = 'Filesystem' or @template]")


@dataclass(frozen=True, slots=True)
class Primitive:
    """A primitive outside a bundle. Attribute sets with a rule are ignored."""

    id: str
    standard: str
    type: str
    parameters: dict[str, str]
    meta: dict[str, str]
    element: Element

    @property
    def is_cloned(self) -> bool:
        return next(self.element.iterancestors("clone", "master"), None) is not None

    @property
    def is_disabled(self) -> bool:
        return self.meta.get("target-role", "").lower() == "stopped"

    @property
    def lineage(self) -> list[str]:
        """The IDs of the primitive, its group and its clone, from the inside out."""
        return [self.id, *(each.get("id", "") for each in self.element.iterancestors("group", "clone", "master"))]


def primitives(document: Document, is_wanted: Callable[[str, str], bool]) -> list[Primitive]:
    """Return the primitives for whose class and type `is_wanted` returns true."""
    return _read(document, lambda section: list(section.iter("primitive")), is_wanted)


def filesystems(document: Document) -> list[Primitive]:
    """Return the `Filesystem` primitives that are not cloned."""
    found = _read(document, _MAY_BE_FILESYSTEM, lambda *agent: agent == ("ocf", "Filesystem"))
    return [each for each in found if not each.is_cloned]


def _read(
    document: Document, select: Callable[[Element], list[Element]], is_wanted: Callable[[str, str], bool]
) -> list[Primitive]:
    section, defaults = document.section("resources"), document.section("rsc_defaults")
    if section is None:
        return []
    default_meta = values_of([defaults], "meta_attributes") if defaults is not None else {}
    found = []
    for element in select(section):
        template = document.child(section, "template", name) if (name := element.get("template")) else None
        own = [element] if template is None else [element, template]
        standard, kind = own[-1].get("class", ""), own[-1].get("type", "")
        if is_wanted(standard, kind) and next(element.iterancestors("bundle"), None) is None:
            holders = [*own, *element.iterancestors("group", "clone", "master")]
            parameters, meta = values_of(holders, "instance_attributes"), values_of(holders, "meta_attributes")
            found.append(Primitive(element.get("id", ""), standard, kind, parameters, default_meta | meta, element))
    return found
