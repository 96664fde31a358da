"""Objects of the configuration as JSON, for scripts: what the XML says, with sets of values as plain mappings."""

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
"""The words of the shell for what the XML calls its sets."""


def json_of(elements: list[Element], obscure: tuple[str, ...]) -> str:
    """A list of objects, one for each element; values whose names match a pattern of `obscure` are masked."""
    return json.dumps([values_of(element, obscure) for element in elements], indent=2)


def values_of(element: Element, obscure: tuple[str, ...]) -> dict[str, object]:
    """One object of that list."""
    return {"kind": kind_of(element), **_fields(element, obscure)}


def _fields(element: Element, obscure: tuple[str, ...]) -> dict[str, object]:
    """Attributes as they are; sets of pairs by name; members by id; all else below it in lists by tag."""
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
            # Where a name stands in several sets the first one counts.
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
