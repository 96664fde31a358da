"""Deletes or reverts a single object in a draft."""

from __future__ import annotations

from cib.tree.xml import Element, clone, new_element, parent_of, tag_of, to_line
from manage.configuration.comments import comment_lines
from manage.configuration.load_objects import replace_objects
from manage.configuration.working_copy import WorkingCopy
from manage.language.parsed_objects import ConfigurationObject, RawXml
from manage.language.xml_conversion import read
from manage.language.xml_reading import NotExpressible


def remove(copy: WorkingCopy, name: str) -> None:
    """Delete an object and the objects that depend on it. Raises LanguageError."""
    copy.delete([name], force=True)  # The preview shows which resources this stops.


def revert(copy: WorkingCopy, name: str) -> None:
    """Revert an object to its state before the draft. Raises LanguageError."""
    before = WorkingCopy(copy.base)
    old = before.find_all(name)
    if old:
        replace_objects(
            copy, copy.find_all(name), [_thing(each) for each in old], [comment_lines(each) for each in old]
        )
    else:
        remove(copy, name)


def _thing(element: Element) -> ConfigurationObject:
    try:
        return read(element)
    except NotExpressible:
        return RawXml(to_line(in_its_section(clone(element), element)), element.get("id", ""))


def in_its_section(made: Element, model: Element) -> Element:
    """Wrap a new element, `made`, in the same defaults section as the existing element `model`.

    This applies if `model` is an attribute set in `rsc_defaults` or `op_defaults`, because only the section shows what
    the set configures. Otherwise `made` is returned unchanged.
    """
    section = parent_of(model)
    if model.tag != "meta_attributes" or section is None:
        return made
    around = new_element(tag_of(section))
    around.append(made)
    return around
