"""Deletes or reverts a single object in a draft."""

from __future__ import annotations

from cib.tree.xml import Element, clone, to_line
from manage.configuration.editing.comments import comment_lines
from manage.configuration.editing.load_objects import replace_objects
from manage.configuration.editing.show import in_its_section
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import ConfigurationObject, RawXml
from manage.configuration.language.xml_conversion import read
from manage.configuration.language.xml_reading import NotExpressible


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
