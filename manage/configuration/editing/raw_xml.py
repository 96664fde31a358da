"""Add raw XML elements to a working copy, for `xml <…>` lines and XML files."""

from __future__ import annotations

from cib.catalogue.object_kinds import DEFAULTS, OBJECTS
from cib.tree.xml import Element, children, clone, descendants, find_by_id, tag_of
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.editable_configuration import EditableConfiguration
from manage.configuration.editing.sections import RESOURCES, kind_with_article, section_for

_KINDS = (*OBJECTS, *DEFAULTS)


def check_object_tag(element: Element) -> None:
    """Raise LanguageError unless the element is a configuration object."""
    tag = tag_of(element)
    if tag not in _KINDS:
        raise LanguageError(
            "xml", f"<{tag}> is not an object of the configuration{did_you_mean(tag, _KINDS)}", word=tag
        )


def put_element(copy: EditableConfiguration, element: Element, update: bool) -> Element:
    """Add a configuration object. With `update`, replace any object with the same ID. Raises LanguageError."""
    tag = tag_of(element)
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


def _put_section(copy: EditableConfiguration, element: Element) -> Element:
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
