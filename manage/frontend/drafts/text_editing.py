"""Renders configuration objects as crm syntax or XML, and loads the edited text."""

from __future__ import annotations

from collections.abc import Iterable

from cib.access.masking import without_secrets
from cib.tree.xml import Element, MalformedXml, parse_xml, to_line, to_text
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.load_files import parse_text
from manage.configuration.editing.load_objects import load_objects, replace_objects
from manage.configuration.editing.object_sort_order import as_loaded
from manage.configuration.editing.sections import objects_in
from manage.configuration.editing.show import in_its_section, select, text_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import RawXml

SOURCE = "text"
"""The source name in syntax errors, as in `text:3`."""


def object_of(copy: WorkingCopy, name: str) -> Element:
    """Return the named object. Raise Failure with a suggestion if it does not exist."""
    element = copy.find(name)
    if element is None:
        near = did_you_mean(name, copy.names())
        raise Failure(exit_codes.NO_SUCH, f"there is no object '{name}' in the configuration{near}")
    return element


def lines_of(copy: WorkingCopy, elements: Iterable[Element]) -> str:
    """Return objects as `crm configure show` prints them, with secrets masked."""
    return text_of(copy, list(elements))


def whole_text(copy: WorkingCopy) -> str:
    """Return the whole configuration in crm syntax."""
    return text_of(copy, select(copy, []))


def xml_of_object(element: Element) -> str:
    """Return an object's XML with secrets masked."""
    return to_text(in_its_section(without_secrets(element), element))


def replace_from_text(copy: WorkingCopy, text: str, instead_of: Iterable[Element] = ()) -> list[str]:
    """Replace the objects `instead_of` with those defined in `text`, and return the new names.

    Raises LanguageError, or Failure with all syntax errors.
    """
    entries = parse_text(text.replace("\r\n", "\n"), SOURCE)
    things = [entry.thing for entry in entries]
    remarks = [entry.remarks for entry in entries]
    replace_objects(copy, list(instead_of), things, remarks)
    return [getattr(thing, "id", "") or getattr(thing, "name", "") for thing in things]


def add_lines(copy: WorkingCopy, text: str) -> None:
    """Add or update the objects defined in `text`. Raises Failure or LanguageError."""
    entries = parse_text(text.replace("\r\n", "\n"), SOURCE)
    load_objects(copy, [each.thing for each in entries], "update", [each.remarks for each in entries])


def replace_from_xml(copy: WorkingCopy, text: str, instead_of: Element | None) -> None:
    """Add an object from XML, or replace `instead_of` with it. Raises LanguageError."""
    thing = _element(text.strip())
    if instead_of is not None:
        replace_objects(copy, [instead_of], [thing])
        return
    with copy.atomic():
        copy.put(thing)


def with_members(elements: Iterable[Element]) -> list[Element]:
    """Return objects together with their members, in dependency order."""
    found = [each for element in elements for each in (element, *objects_in(element))]
    return as_loaded(list(dict.fromkeys(found)))


def _element(text: str) -> RawXml:
    """Parse submitted XML. Raises LanguageError."""
    try:
        element = parse_xml(text)
        line = to_line(element)
        parse_xml(line)  # Reject references to entities of the discarded DTD.
    except MalformedXml as error:
        raise LanguageError("", f"invalid XML: {error}") from None
    return RawXml(line, element.get("id", ""))
