"""Convert any configuration object between syntax tree, typed value, XML and crm text."""

from __future__ import annotations

from cib.tree.xml import Element, parse_xml
from manage.configuration.language.object_types import acls, alerts, cluster, constraints, resources
from manage.configuration.language.object_types.converter_interface import Kind, Kinds
from manage.configuration.language.parsed_objects import ConfigurationObject, Monitor, RawXml
from manage.configuration.language.quoting_and_highlighting import Writer
from manage.configuration.language.syntax_tree import SyntaxTree
from manage.configuration.language.xml_building import Context, assign_ids
from manage.configuration.language.xml_reading import NotExpressible, check_values

_KINDS = Kinds(*resources.KINDS, *constraints.KINDS, *cluster.KINDS, *acls.KINDS, *alerts.KINDS)
_AS_IT_IS = Writer()


def to_object(head: str, tree: SyntaxTree) -> ConfigurationObject:
    """Convert a syntax tree to an object. `head` is the line's first word. Raises TransformError."""
    if tree.data == "monitor":
        return resources.parse_monitor(tree)
    kind: Kind[ConfigurationObject] = _KINDS.by_symbol.get(head) or _KINDS.by_symbol[tree.data]
    return kind.parse(tree)


def build(thing: ConfigurationObject, context: Context, previous: Element | None = None) -> Element:
    """Build an object's XML element, without the members of a group, clone or bundle.

    Raises LanguageError for an unresolved reference.
    """
    element = parse_xml(thing.text) if isinstance(thing, RawXml) else _KINDS.for_object(thing).build(thing, context)
    assign_ids(element, previous, element.get("id", ""), context)
    return element


def read(element: Element) -> ConfigurationObject:
    """Convert an XML element to a configuration object. Raises NotExpressible."""
    kind: Kind[ConfigurationObject] | None = _KINDS.by_tag.get(str(element.tag))
    if kind is None:
        raise NotExpressible(str(element.tag))
    check_values(element)
    return kind.read(element)


def write(thing: ConfigurationObject, writer: Writer = _AS_IT_IS) -> str:
    """Format an object as `crm configure show` prints it, with indented continuation lines."""
    if isinstance(thing, RawXml):
        return writer.style.keyword("xml") + " " + " \\\n".join(thing.text.rstrip("\n").split("\n"))
    if isinstance(thing, Monitor):
        return f"{writer.head('monitor', thing.id)} {thing.interval}" + (f":{thing.timeout}" if thing.timeout else "")
    return " \\\n\t".join(_KINDS.for_object(thing).write(writer, thing))
