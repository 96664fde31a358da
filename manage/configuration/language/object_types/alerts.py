"""The crm syntax of alerts and their recipients."""

from __future__ import annotations

from itertools import pairwise

from cib.tree.xml import Element, add_element, children, new_element
from manage.configuration.language.object_types.attribute_sets import ATTRIBUTES, META
from manage.configuration.language.object_types.converter_interface import Kind
from manage.configuration.language.object_types.xml_field_mapping import DESCRIPTION, ID, Attribute, Parts, Table, Value
from manage.configuration.language.parsed_objects import Alert, AttributeSet, Recipient, Select
from manage.configuration.language.quoting_and_highlighting import Writer
from manage.configuration.language.syntax_tree import SyntaxTree, Token
from manage.configuration.language.syntax_tree_helpers import tokens_of
from manage.configuration.language.xml_building import Context
from manage.configuration.language.xml_reading import NotExpressible


def _parse_select_kind(item: Token | SyntaxTree) -> tuple[str, tuple[str, ...]]:
    if isinstance(item, Token):
        return str(item).lower(), ()
    return "attributes", tuple(str(name) for name in tokens_of(item, "NAME"))


def _write_select_kind(kind: tuple[str, tuple[str, ...]]) -> str:
    name, attributes = kind
    return f"{name} {{ {' '.join(attributes)} }}" if name == "attributes" else name


class _Selects(Kind[Select]):
    type, symbols, tags = Select, ("select",), ("select",)

    def parse(self, tree: SyntaxTree) -> Select:
        return Select(tuple(_parse_select_kind(item) for item in tree.children[1:]))

    def build(self, thing: Select, context: Context) -> Element:
        element = new_element("select")
        for kind, names in thing.kinds:
            chosen = add_element(element, f"select_{kind}")
            for name in names:
                add_element(chosen, "attribute", name=name)
        return element

    def read(self, element: Element) -> Select:
        kinds = tuple(
            (str(kind.tag).removeprefix("select_"), tuple(name.get("name", "") for name in children(kind)))
            for kind in children(element)
        )
        if not kinds or any(kind == "attributes" and not names for kind, names in kinds):
            raise NotExpressible("select_attributes without a name")
        return Select(kinds)

    def write(self, writer: Writer, thing: Select) -> list[str]:
        return [" ".join([writer.style.keyword("select"), *map(_write_select_kind, thing.kinds)])]


class _AlertParts(Parts[Alert]):
    """Converts the clauses of an alert between crm syntax and XML.

    If an attribute set of the alert follows a recipient, the recipient is written in braces. Otherwise the set would
    appear to belong to the recipient.
    """

    def write(self, writer: Writer, thing: Alert) -> list[str]:
        lines = super().write(writer, thing)
        for place, (part, following) in enumerate(pairwise(thing.parts)):
            if isinstance(part, Recipient) and isinstance(following, AttributeSet):
                keyword, _, inner = lines[place].partition(" ")
                lines[place] = f"{keyword} {{ {inner} }}"
        return lines


_RECIPIENT = Table(
    Recipient, "to", "recipient",
    line=(Attribute("id"), Value("value", terminal="VALUE"), DESCRIPTION, Parts("sets", ATTRIBUTES, META)),
    symbols=("recipient",),
)  # fmt: skip

KINDS = (
    Table(
        Alert, "alert", "alert",
        line=(ID, Value("path", terminal="PATH")),
        below=(DESCRIPTION, _AlertParts("parts", ATTRIBUTES, META, _Selects(), _RECIPIENT)),
        needs=lambda alert: alert.path,
        first=("parts",),
    ),
)  # fmt: skip
