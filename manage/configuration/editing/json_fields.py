"""Convert one configuration object between XML and its JSON keys, with attribute sets as plain mappings."""

from __future__ import annotations

from collections.abc import Mapping

from cib.catalogue.object_kinds import DEFAULTS
from cib.tree.xml import Element, add_element, children, new_element, tag_of
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.attribute_precedence import in_order
from manage.configuration.editing.sections import KIND_OF, RESOURCES

_SETS = {"instance_attributes": "params", "meta_attributes": "meta", "utilization": "utilization"}
"""The JSON key for each type of attribute set."""
_SET_TAGS = {key: tag for tag, key in _SETS.items()}
_WITH_VALUES = ("cluster_property_set", "meta_attributes")
_TAGS = {kind: tag for tag, kind in KIND_OF.items()} | dict.fromkeys(DEFAULTS, "meta_attributes")
_ORDER_KIND = "order-kind"
"""The key for the attribute `kind` of an order constraint, because the key `kind` holds the object's type."""
_LEADING = ("rule", "resource_set", "select", "docker", "podman", "rkt", "network", "storage")


def fields_of(element: Element) -> dict[str, object]:
    """Convert a CIB element to a dictionary for JSON output.

    The dictionary holds the XML attributes, the attribute sets and the IDs of member resources. Other child elements
    are grouped by tag.
    """
    fields: dict[str, object] = dict(element.items())
    if element.tag == "rsc_order" and "kind" in fields:
        fields[_ORDER_KIND] = fields.pop("kind")
    if element.tag in _WITH_VALUES:
        fields["values"] = _pairs([element])
    lists: dict[str, list[object]] = {}
    for child in children(element):
        tag = tag_of(child)
        if tag in _SETS and _is_plain(child):
            if _SETS[tag] not in fields:
                fields[_SETS[tag]] = _pairs(list(filter(_is_plain, in_order(element, tag))))
        elif tag in RESOURCES:
            lists.setdefault("members", []).append(child.get("id"))
        elif tag == "operations":
            lists.setdefault("operations", []).extend(map(fields_of, children(child)))
        elif tag != "nvpair" or element.tag not in _WITH_VALUES:
            lists.setdefault(tag, []).append(fields_of(child))
    return {**fields, **lists}


def _is_plain(attribute_set: Element) -> bool:
    return all(child.tag == "nvpair" for child in children(attribute_set))


def _pairs(sets: list[Element]) -> dict[str, str | None]:
    """Merge attribute sets into one dictionary. If a name occurs in several sets, the first set wins."""
    found: dict[str, str | None] = {}
    for each in sets:
        for pair in each.iterchildren("nvpair"):
            found.setdefault(pair.get("name", ""), pair.get("value"))
    return found


def element_of(kind: str, fields: Mapping[str, object]) -> Element:
    """Build the XML element of a configuration object from its JSON fields.

    Member resources are not added, and missing IDs are not generated. Raises ValueError.
    """
    if kind not in _TAGS:
        hint = did_you_mean(kind, list(_TAGS)) or f"; expected one of {', '.join(_TAGS)}"
        raise ValueError(f"'kind' has the unknown value '{kind}'{hint}")
    return _element(_TAGS[kind], {"kind" if key == _ORDER_KIND else key: value for key, value in fields.items()})


def _element(tag: str, fields: object) -> Element:
    if not isinstance(fields, dict):
        raise ValueError(f"an entry of '{tag}' is not a JSON object")
    element = new_element(tag)
    # The order of keys has no meaning in JSON, so it must not affect the precedence of attribute sets.
    for key in sorted(
        fields, key=lambda key: (key not in _LEADING, key not in _SET_TAGS, key not in ("id", "params"), key)
    ):
        value = fields[key]
        if isinstance(value, dict) and (key in _SET_TAGS or (key == "values" and tag in _WITH_VALUES)):
            holder = element if key == "values" else add_element(element, _SET_TAGS[key])
            for name, given in value.items():
                add_element(holder, "nvpair", {"name": name} | ({} if given is None else {"value": _text(name, given)}))
        elif key in ("params", "meta", "values"):
            raise ValueError(f"'{key}' is not allowed here, or is not a JSON object of names and values")
        elif isinstance(value, list) and key == "operations":
            add_element(element, key).extend([_element("op", each) for each in value])
        elif isinstance(value, list):
            element.extend([_element(key, each) for each in value])
        else:
            element.set(key, _text(key, value))
    return element


def _text(name: str, value: object) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if not isinstance(value, str):
        found = "null" if value is None else "an array" if isinstance(value, list) else "an object"
        raise ValueError(f"'{name}' is {found}, expected a string, a number or a boolean")
    return value
