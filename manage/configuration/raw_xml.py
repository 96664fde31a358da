"""Add raw XML elements to a working copy, for `xml <…>` lines and XML files."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cib.catalogue.object_kinds import DEFAULTS, OBJECTS
from cib.tree.xml import Element, children, clone, descendants, find_by_id, parse_xml, strip_text, tag_of
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.masked_secrets import unmask
from manage.configuration.sections import RESOURCES, kind_with_article, section_for
from manage.language.parsed_objects import RawXml
from manage.language.xml_conversion import read
from manage.language.xml_reading import NotExpressible

if TYPE_CHECKING:
    from manage.configuration.working_copy import WorkingCopy

_KINDS = (*OBJECTS, *DEFAULTS)


def put_raw(copy: WorkingCopy, thing: RawXml, update: bool) -> Element:
    """Add a raw XML element. With `update`, replace any object with the same ID. Raises LanguageError."""
    element = parse_xml(thing.text)
    strip_text(element)
    tag = tag_of(element)
    if tag == "acl_user" and not copy.uses_legacy_acls:
        with suppress(NotExpressible):
            return copy.put(read(element), update)
    if tag not in _KINDS:
        raise LanguageError(
            "xml", f"<{tag}> is not an object of the configuration{did_you_mean(tag, _KINDS)}", word=tag
        )
    if copy.loading is None or copy.loading.unmasks:
        copy.notices += unmask(element, copy.previous_version)
    if tag in ("rsc_defaults", "op_defaults", "fencing-topology"):
        return _put_section(copy, element)
    identifier = element.get("id", "")
    if not identifier:
        raise LanguageError("xml", f"<{tag}> has no id")
    previous = next((e for e in copy.find_all(identifier) if (e.tag == "node") == (tag == "node")), None)
    if previous is not None and not update:
        raise LanguageError("xml", f"the id '{identifier}' is in use by {kind_with_article(previous)}", word=identifier)
    inner = [e.get("id", "") for e in descendants(element) if e.tag in RESOURCES and e is not element]
    if identifier in inner:
        raise LanguageError(
            "xml",
            f"the id '{identifier}' is used by both the outer XML element and a resource inside it",
            word=identifier,
        )
    for name in inner:
        known = next((e for e in copy.find_all(name) if e.tag in RESOURCES), None)
        if known is not None and not (previous is not None and previous in known.iterancestors()):
            copy.document.remove(known)
    if previous is not None:
        copy.document.replace(previous, element)
    else:
        copy.document.insert(section_for(copy.document, tag), element)
    return element


def _put_section(copy: WorkingCopy, element: Element) -> Element:
    section = section_for(copy.document, "", tag_of(element))
    if section.tag == "fencing-topology":
        copy.document.replace(section, element)
        return element
    sets = [clone(child) for child in children(element)]
    for child in sets:
        known = find_by_id(section, child.get("id", ""))
        if known is None:
            copy.document.insert(section, child)
        else:
            copy.document.replace(known, child)
    return sets[-1] if sets else section
