"""Read the JSON that `crm configure show json` exports."""

from __future__ import annotations

import json
import re
from collections import Counter

from cib.catalogue.object_kinds import DEFAULTS
from cib.tree.elements import Tree
from cib.tree.xml import (
    Element,
    MalformedXml,
    add_element,
    ids_in,
    make_comment,
    new_element,
    parse_xml,
    tag_of,
)
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.editing.json_fields import element_of, fields_of
from manage.configuration.editing.sections import CONTAINERS, REQUIRED_SECTIONS, object_id, section_for
from manage.configuration.language.object_types.cluster import DEFAULT_SET_IDS
from manage.configuration.language.xml_building import Context, assign_ids

_ID = re.compile(r'"(?:id|uname)"\s*:\s*"([^"]*)"')
_ORDER_KINDS = ("Mandatory", "Optional", "Serialize")
"""Earlier releases exported these in place of the type `order`."""


def is_json(text: str) -> bool:
    """Return whether a text starts like a JSON array or object."""
    return text.lstrip().startswith(("[", "{"))


def lines_of_ids(text: str) -> dict[str, int]:
    """Return the line on which each ID or node name first occurs in a JSON text."""
    numbered = reversed(list(enumerate(text.split("\n"), 1)))
    return {name: number for number, line in numbered for name in _ID.findall(line)}


def configuration_from_json(text: str, source: str) -> Element:
    """Return the `configuration` element that a JSON text describes. Raises Failure."""
    tree = Tree(new_element("cib"))
    configuration = add_element(tree.root, "configuration")
    configuration.extend(map(new_element, REQUIRED_SECTIONS))
    members: dict[Element, list[str]] = {}
    for number, entry in enumerate(_entries(text, source), 1):
        try:
            fields = dict(entry)
            names = _strings(fields, "members")
            members[_add_object(tree, fields)] = names
        except (ValueError, MalformedXml, RecursionError) as error:
            raise _invalid(text, source, str(entry.get("id", f"number {number}")), str(error)) from None
    context = Context(configuration, ids_in(configuration).__contains__)
    for element in members:
        assign_ids(element, None, element.get("id", ""), context)
    resources = {object_id(each): each for each in members if each.tag in ("primitive", "group")}
    for element, names in members.items():
        for name in names:
            member = resources.pop(name, None)
            if member is None or element.tag not in CONTAINERS or member.tag == element.tag:
                problem = (
                    f"'{name}' cannot be a member: a member must be a resource that is defined in this file "
                    "and is not in another group, clone or bundle"
                )
                raise _invalid(text, source, object_id(element), problem)
            element.append(member)
    tree.root.remove(configuration)
    return configuration


def _invalid(text: str, source: str, name: str, problem: str) -> Failure:
    line = lines_of_ids(text).get(name)
    return Failure(exit_codes.ERROR, f"{source}{f':{line}' if line else ''}: object {name}: {problem}")


def _entries(text: str, source: str) -> list[dict[str, object]]:
    try:
        # Numbers keep their spelling, because a version 1.10 is not 1.1.
        found = json.loads(text, parse_int=str, parse_float=str, parse_constant=str, object_pairs_hook=_unique_keys)
    except json.JSONDecodeError as error:
        raise Failure(exit_codes.ERROR, f"{source}:{error.lineno}:{error.colno}: invalid JSON: {error.msg}") from None
    except (ValueError, RecursionError) as error:
        raise Failure(exit_codes.ERROR, f"{source}: invalid JSON: {error}") from None
    entries = found.get("objects") if isinstance(found, dict) else found
    if not isinstance(entries, list) or not entries or not all(isinstance(each, dict) for each in entries):
        expected = "a non-empty array of objects, as 'crm configure show json' prints it"
        raise Failure(exit_codes.ERROR, f"{source}: expected {expected}")
    return entries


def _unique_keys(pairs: list[tuple[str, object]]) -> dict[str, object]:
    found = dict(pairs)
    if len(found) < len(pairs):
        raise ValueError(
            f"the key '{Counter(key for key, _ in pairs).most_common(1)[0][0]}' occurs twice in one object"
        )
    return found


def _strings(fields: dict[str, object], key: str) -> list[str]:
    """Remove `key` from a parsed JSON object and return its value, an array of strings. The key may be absent."""
    found = fields.pop(key, [])
    if not isinstance(found, list) or not all(isinstance(each, str) for each in found):
        raise ValueError(f"'{key}' must be an array of strings")
    return found


def _add_object(tree: Tree, fields: dict[str, object]) -> Element:
    kind, comments, xml = fields.pop("kind", None), _strings(fields, "comments"), fields.pop("xml", None)
    if not isinstance(kind, str):
        raise ValueError("expected the key 'kind' with the object's type, such as primitive")
    if kind in _ORDER_KINDS:
        fields["kind"], kind = kind, "order"
    element = element_of(kind, fields)
    if xml is not None:
        tag, element = element.tag, parse_xml(str(xml), "xml")
        exact = fields_of(element)
        different = [key for key in fields if fields[key] != exact.get(key)] + [
            key for key in exact if key not in fields
        ]
        if different or tag != element.tag:
            raise ValueError(
                f"the key '{(*different, 'kind')[0]}' does not match the object's XML in the key 'xml': make "
                "the same change in both"
            )
    for place, comment in enumerate(comments):
        element.insert(place, make_comment(comment))
    if kind == "fencing_topology":
        tree.insert(tree.root[0], element)
        return element
    if "id" not in element.attrib and "id-ref" not in element.attrib:
        if not (identifier := DEFAULT_SET_IDS.get(kind) or element.get("uname")):
            raise ValueError("the key 'id' is missing")
        element.set("id", identifier)
    tree.insert(section_for(tree, tag_of(element), kind if kind in DEFAULTS else ""), element)
    return element
