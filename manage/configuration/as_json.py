"""Convert configuration objects to JSON, with attribute sets as plain mappings."""

from __future__ import annotations

import json

from cib.tree.xml import Element, children, tag_of
from manage.configuration.sections import RESOURCES, kind_of
from manage.language.secret_values import shown

_SETS = {
    "instance_attributes": "params",
    "meta_attributes": "meta",
    "utilization": "utilization",
    "cluster_property_set": "values",
}
"""The JSON key for each type of attribute set."""


def json_of(elements: list[Element], obscure: tuple[str, ...]) -> str:
    """Return the objects as a JSON array, masking values whose names match a pattern in `obscure`."""
    return json.dumps([values_of(element, obscure) for element in elements], indent=2)


def values_of(element: Element, obscure: tuple[str, ...]) -> dict[str, object]:
    """Return the JSON value of one configuration object."""
    return {"kind": kind_of(element), **_fields(element, obscure)}


def _fields(element: Element, obscure: tuple[str, ...]) -> dict[str, object]:
    """Convert an element to a dict of its attributes, attribute sets, member IDs and other children by tag."""
    fields: dict[str, object] = {str(name): str(value) for name, value in element.attrib.items()}
    if element.tag in ("cluster_property_set", "meta_attributes"):
        fields["values"] = _pairs(element, obscure)
        return fields
    lists: dict[str, list[object]] = {}
    for child in children(element):
        tag = tag_of(child)
        if tag in _SETS and all(inner.tag == "nvpair" for inner in children(child)):
            known = fields.setdefault(_SETS[tag], {})
            assert isinstance(known, dict)
            # If several sets define a name, use the first.
            known.update({name: value for name, value in _pairs(child, obscure).items() if name not in known})
        elif tag in RESOURCES:
            lists.setdefault("members", []).append(child.get("id"))
        elif tag == "operations":
            lists.setdefault("operations", []).extend(_fields(operation, obscure) for operation in children(child))
        elif not tag.startswith("#"):
            lists.setdefault(tag, []).append(_fields(child, obscure))
    return {**fields, **lists}


def _pairs(element: Element, obscure: tuple[str, ...]) -> dict[str, str | None]:
    found: dict[str, str | None] = {}
    for pair in children(element):
        if pair.tag == "nvpair":
            name = pair.get("name", "")
            value = pair.get("value")
            found[name] = None if value is None else shown(name, value, obscure)
    return found
