"""Declarative conversion tables, in which each row maps one field of an object to XML and to crm syntax.

Irregular syntax is handled by a `Row` subclass that is defined next to its table.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cib.tree.xml import Element, add_element, new_element, tag_of
from manage.configuration.language.object_types.converter_interface import Kind, Kinds
from manage.configuration.language.quoting_and_highlighting import Writer, quoted
from manage.configuration.language.syntax_tree import SyntaxTree
from manage.configuration.language.syntax_tree_helpers import branches_of, checked_id, setting_of, text_of, tokens_of
from manage.configuration.language.xml_building import Context
from manage.configuration.language.xml_reading import NotExpressible, require_only

Fields = dict[str, Any]
"""The field values collected so far for an object."""


class Row[Thing]:
    """The base class for converting one field of a configuration object between crm syntax and XML.

    Subclasses override only the methods that their field needs.
    """

    attributes: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()
    """The child tags that this row handles. An element with content that no row handles is shown as raw XML."""

    def __init__(self, field: str) -> None:
        self.field = field

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        """Read the field's value from the object's syntax tree, and store it in the dictionary `found`."""

    def build(self, thing: Thing, element: Element, context: Context) -> None:
        """Write the field into the object's XML element."""

    def read(self, element: Element, found: Fields) -> None:
        """Read the field's value from the object's XML element, and store it in the dictionary `found`."""

    def write(self, writer: Writer, thing: Thing) -> list[str]:
        """Return the field in crm syntax, as a list of words."""
        return []


class Attribute[Thing](Row[Thing]):
    """Converts a field to and from an XML attribute. An empty field produces no attribute.

    Subclasses define how the field is written in crm syntax.
    """

    def __init__(self, field: str, name: str = "", *, terminal: str = "") -> None:
        """Create a converter between the Python field `field` and the XML attribute `name`.

        By default, `name` is the field name with hyphens instead of underscores. `terminal` is the grammar terminal
        that matches the value in crm syntax.
        """
        self.field, self.name, self.terminal = field, name or field.replace("_", "-"), terminal
        self.attributes = (self.name,)

    def build(self, thing: Thing, element: Element, context: Context) -> None:
        if value := getattr(thing, self.field):
            element.set(self.name, value)

    def read(self, element: Element, found: Fields) -> None:
        found[self.field] = element.get(self.name, "")


class Id[Thing](Attribute[Thing]):
    """The field that holds the object's ID."""

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        token = tokens_of(tree, self.terminal)[0]
        found[self.field] = checked_id(token, token.removesuffix(":"))

    def write(self, writer: Writer, thing: Thing) -> list[str]:
        return [writer.style.identifier(getattr(thing, self.field))]


class Value[Thing](Attribute[Thing]):
    """A field that is written as a positional argument."""

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        found[self.field] = text_of(tree, self.terminal)

    def write(self, writer: Writer, thing: Thing) -> list[str]:
        return [quoted(getattr(thing, self.field))]


class Setting[Thing](Attribute[Thing]):
    """A field that is written as `NAME=VALUE`, using the XML attribute's name."""

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        found[self.field] = setting_of(tree, self.terminal)

    def write(self, writer: Writer, thing: Thing) -> list[str]:
        value = getattr(thing, self.field)
        return [writer.option(self.name, value)] if value else []


class References[Thing](Row[Thing]):
    """Converts a field that lists the IDs of other objects.

    Each ID is one word in crm syntax and one child element in XML.
    """

    def __init__(self, field: str, tag: str, *, terminal: str, prefix: str = "") -> None:
        self.field, self.tags, self.terminal, self.prefix = field, (tag,), terminal, prefix

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        found[self.field] = tuple(token.removeprefix(self.prefix) for token in tokens_of(tree, self.terminal))

    def build(self, thing: Thing, element: Element, context: Context) -> None:
        for identifier in getattr(thing, self.field):
            add_element(element, self.tags[0], id=identifier)

    def read(self, element: Element, found: Fields) -> None:
        found[self.field] = tuple(child.get("id", "") for child in element if child.tag in self.tags)

    def write(self, writer: Writer, thing: Thing) -> list[str]:
        return [self.prefix + writer.style.reference(identifier) for identifier in getattr(thing, self.field)]


class Parts[Thing](Row[Thing]):
    """A field that holds an ordered list of nested objects of the given types."""

    def __init__(self, field: str, *kinds: Kind[Any]) -> None:
        self.field, self.kinds = field, Kinds(*kinds)
        self.tags = tuple(self.kinds.by_tag)

    def parse_all(self, tree: SyntaxTree) -> tuple[Any, ...]:
        """Parse the nested objects from the parent's syntax tree."""
        kinds = self.kinds.by_symbol
        return tuple([kinds[each.data].parse(each) for each in branches_of(tree) if each.data in kinds])

    def read_all(self, element: Element) -> tuple[Any, ...]:
        """Read the nested objects from the parent's XML element."""
        kinds = self.kinds.by_tag
        return tuple([kind.read(child) for child in element if (kind := kinds.get(str(child.tag)))])

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        found[self.field] = self.parse_all(tree)

    def build(self, thing: Thing, element: Element, context: Context) -> None:
        for part in getattr(thing, self.field):
            element.append(self.kinds.for_object(part).build(part, context))

    def read(self, element: Element, found: Fields) -> None:
        found[self.field] = self.read_all(element)

    def write(self, writer: Writer, thing: Thing) -> list[str]:
        lines: list[str] = []
        for part in getattr(thing, self.field):
            lines += self.kinds.for_object(part).write(writer, part)
        return lines


ID: Row[Any] = Id("id", terminal="ID")
DESCRIPTION: Row[Any] = Setting("description", terminal="DESCRIPTION")


class Table[Thing](Kind[Thing]):
    """Converts an object between crm syntax and XML, using one `Row` converter for each of its fields.

    The order of the rows determines the output order.
    """

    def __init__(
        self,
        type_: type[Thing],
        keyword: str,
        tag: str,
        line: tuple[Row[Thing], ...],
        below: tuple[Row[Thing], ...] = (),
        *,
        symbols: tuple[str, ...] = (),
        variant: tuple[str, object] | None = None,
        needs: Callable[[Thing], object] | None = None,
        first: tuple[str, ...] = (),
    ) -> None:
        """Define how one type of configuration object is converted between crm syntax and XML.

        The fields in `line` are written on the same line as the keyword, and those in `below` on continuation lines.
        `symbols` lists the type's grammar rules, by default the keyword. `needs` tests whether crm syntax can express
        an object. `first` lists the fields to parse first, so that their errors are reported first.
        """
        self.type, self.symbols, self.tags, self.variant = type_, symbols or (keyword,), (tag,), variant
        self._keyword, self._line, self._below, self._needs = keyword, line, below, needs
        self._given: Fields = dict([variant] if variant else [])
        self._rows = line + below
        self._as_parsed = sorted(self._rows, key=lambda row: (*first, row.field).index(row.field))
        self._attributes = tuple(name for row in self._rows for name in row.attributes)
        self._children = tuple(child for row in self._rows for child in row.tags)

    def parse(self, tree: SyntaxTree) -> Thing:
        found = self._given.copy()
        for row in self._as_parsed:
            row.parse(tree, found)
        return self.type(**found)

    def build(self, thing: Thing, context: Context) -> Element:
        element = new_element(self.tags[0])
        for row in self._rows:
            row.build(thing, element, context)
        return element

    def read(self, element: Element) -> Thing:
        require_only(element, *self._attributes, tags=self._children)
        found = self._given.copy()
        for row in self._rows:
            row.read(element, found)
        thing = self.type(**found)
        if self._needs is not None and not self._needs(thing):
            raise NotExpressible(f"{tag_of(element)} lacks the fields that crm syntax requires")
        return thing

    def write(self, writer: Writer, thing: Thing) -> list[str]:
        words = [writer.style.keyword(self._keyword)]
        for row in self._line:
            words += row.write(writer, thing)
        lines = [" ".join(words)]
        for row in self._below:
            lines += row.write(writer, thing)
        return lines
