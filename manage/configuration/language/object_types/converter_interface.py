"""The interface that converts one type of configuration object between crm syntax and XML."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any

from cib.tree.xml import Element
from manage.configuration.language.quoting_and_highlighting import Writer
from manage.configuration.language.syntax_tree import SyntaxTree
from manage.configuration.language.xml_building import Context


class Kind[Thing](ABC):
    """Converts one type of object from crm syntax to a typed value to XML, and back."""

    type: type[Thing]
    symbols: tuple[str, ...]
    """The grammar rules that this type handles."""
    tags: tuple[str, ...]
    """The XML tags that this type handles."""
    variant: tuple[str, object] | None = None
    """The field and value that distinguish this type from others that use the same Python class."""

    @abstractmethod
    def parse(self, tree: SyntaxTree) -> Thing:
        """Convert a syntax tree to an object. Raises TransformError."""

    @abstractmethod
    def build(self, thing: Thing, context: Context) -> Element:
        """Convert an object to XML. Raises LanguageError for an unresolved reference."""

    @abstractmethod
    def read(self, element: Element) -> Thing:
        """Convert an XML element to an object. Raises NotExpressible."""

    @abstractmethod
    def write(self, writer: Writer, thing: Thing) -> list[str]:
        """Format an object in crm syntax, as a first line and its continuation lines."""


class Kinds:
    """A set of object converters, indexed by grammar rule, XML tag and Python class."""

    def __init__(self, *kinds: Kind[Any]) -> None:
        self.by_symbol = {symbol: kind for kind in kinds for symbol in kind.symbols}
        self.by_tag = {tag: kind for kind in kinds for tag in kind.tags}
        self._by_type: dict[type, list[Kind[Any]]] = {}
        for kind in kinds:
            self._by_type.setdefault(kind.type, []).append(kind)

    def for_object(self, thing: object) -> Kind[Any]:
        """Return the first converter that handles the given object."""
        for kind in self._by_type[type(thing)]:
            if kind.variant is None or getattr(thing, kind.variant[0]) == kind.variant[1]:
                return kind
        raise KeyError(thing)
